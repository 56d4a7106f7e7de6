"""What the previews of very large clouds and an unchanged up cost.

The aims are about 2.5 times what a Xeon at 2.0 GHz needs. A preview's time grows faster than the cloud, because
Pulumi's SDK searches all earlier resources for each dependency.
"""

from pathlib import Path

import pytest

from tests.engine.support.previews import preview, preview_by_the_pulumi_cli, with_large_stacks
from tests.engine.support.unchanged_up import unchanged_up

pytestmark = [pytest.mark.long("previews"), pytest.mark.timeout(900)]


@pytest.mark.parametrize(
    ("stack", "nodes", "seconds", "mib"),
    [
        ("per-service", 55, 45, 250),
        ("large", 117, 45, 280),
        ("computes-100", 117, 120, 420),
        ("ten-hosts", 300, 330, 720),
        ("computes-488", 505, 560, 1100),
    ],
)
def test_a_preview_stays_within_its_time_and_memory(
    stack: str, nodes: int, seconds: int, mib: int, tmp_path: Path
) -> None:
    cost = preview(with_large_stacks(tmp_path / "project"), stack, nodes, tmp_path / "state")
    assert cost.seconds < seconds
    assert cost.mib < mib


def test_the_pulumi_cli_previews_a_hundred_computes_within_its_time(tmp_path: Path) -> None:
    project = with_large_stacks(tmp_path / "project")
    assert preview_by_the_pulumi_cli(project, tmp_path / "state", tmp_path).seconds < 80


def test_an_unchanged_up_of_200_resources_stays_within_its_time(tmp_path: Path) -> None:
    assert unchanged_up(tmp_path / "lab").seconds < 6
