"""What the previews of very large clouds cost. The aims are about 2.5 times what a Xeon at 2.0 GHz needs."""

from pathlib import Path

import pytest

from tests.engine.support.previews import preview, with_large_stacks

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
