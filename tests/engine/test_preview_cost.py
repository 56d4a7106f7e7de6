"""What a preview of a large cloud costs.

The limits of processor time are about 2.5 times what a Xeon at 2.0 GHz needs, so they catch only a gross regression.
That time grows faster than the cloud, because Pulumi's SDK searches all earlier resources for each dependency.
"""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.engine.cli import build, home
from tests.engine.notes import NOTES
from tests.engine.support.previews import preview, run, with_large_stacks

pytestmark = [pytest.mark.early(6), pytest.mark.thorough]


@pytest.fixture(scope="module")
def project(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return with_large_stacks(tmp_path_factory.mktemp("project"))


@pytest.mark.timeout(900)
def test_a_preview_of_a_large_cloud_stays_within_its_time_and_memory(project: Path, state: Path) -> None:
    cost = preview(project, "large", 117, state)
    assert cost.seconds < 45
    assert cost.mib < 280


@pytest.mark.skipif(bool(build.reason()), reason=build.reason())
@pytest.mark.timeout(1800)
def test_the_pulumi_cli_previews_a_hundred_computes_where_it_keeps_no_checkpoints(
    project: Path, state: Path, tmp_path: Path
) -> None:
    environment = {
        "PULUMI_HOME": str(home.make(tmp_path / "pulumi")),
        "PULUMI_BACKEND_URL": f"file://{tmp_path}",
        "PULUMI_CONFIG_PASSPHRASE": "correct horse",
        "PULUMI_SKIP_UPDATE_CHECK": "true",
        "PULUMI_SKIP_CHECKPOINTS": "true",
        "HALAB_STATE": str(state),
        "HALAB_LIBVIRT_URI": "qemu:///system",
        "HALAB_DOMAIN_TYPE": "qemu",
        NOTES: str(tmp_path / "notes"),
    }
    pulumi = f"{environment['PULUMI_HOME']}/bin/pulumi"
    run(project, [pulumi, "stack", "init", "large", "--non-interactive"], environment)
    run(project, [pulumi, "config", "set", "overcommit", "true", "-s", "large"], environment)
    said, cost = run(project, [pulumi, "preview", "-s", "large", "--non-interactive"], environment)
    print(f"large under the Pulumi CLI: {cost}")
    assert "to create" in said
    assert cost.seconds < 80
    assert cost.mib < 400
