"""The memory of a large cloud's preview. The benchmark `previews` has its processor time."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.engine.cli import build
from tests.engine.support.previews import preview, preview_by_the_pulumi_cli, with_large_stacks

pytestmark = [pytest.mark.early(6), pytest.mark.thorough]


@pytest.fixture(scope="module")
def project(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return with_large_stacks(tmp_path_factory.mktemp("project"))


@pytest.mark.timeout(900)
def test_a_preview_of_a_large_cloud_stays_within_its_memory(project: Path, state: Path) -> None:
    assert preview(project, "large", 117, state).mib < 280


@pytest.mark.skipif(bool(build.reason()), reason=build.reason())
@pytest.mark.timeout(1800)
def test_the_pulumi_cli_previews_a_hundred_computes_where_it_keeps_no_checkpoints(
    project: Path, state: Path, tmp_path: Path
) -> None:
    assert preview_by_the_pulumi_cli(project, state, tmp_path).mib < 400
