"""A running cloud and a snapshot of the last release go through today's `up` and `restore`."""

import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from halab import children
from halab.project import ROOT
from tests.lab.cli import LIMIT, Cli
from tests.lab.cloud import described, shipped
from tests.lab.isolated import UP
from tests.released import RELEASES

pytestmark = [pytest.mark.long("pulumi"), pytest.mark.timeout(LIMIT)]
WRITE = "mysql -e 'CREATE DATABASE {0}'; touch /srv/halab-shared/glance/{0}"
READ = "mysql -N -e 'SHOW DATABASES LIKE \"kept%\"'; cd /srv/halab-shared/glance; ls -d kept*"


@pytest.fixture(scope="module")
def stack(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cli]:
    release = tmp_path_factory.mktemp("release")
    archive = subprocess.run(["git", "archive", list(RELEASES)[-1]], cwd=ROOT, capture_output=True, check=True)
    subprocess.run(["tar", "-x", "-C", release], input=archive.stdout, check=True)
    with described("collapsed", shipped("collapsed")) as cloud:
        (release / "stacks/Pulumi.collapsed.yaml").write_text(cloud.workspace.file.read_text())
        run_released(release, cloud, *UP)
        run_released(release, cloud, "ssh", "controller-1", "--", WRITE.format("kept_before"))
        run_released(release, cloud, "snapshot", "save", "old")
        run_released(release, cloud, "ssh", "controller-1", "--", WRITE.format("kept_after"))
        yield cloud


def run_released(release: Path, stack: Cli, *arguments: str) -> None:
    environment = stack.environment | {"HALAB_PROJECT": str(release)}
    command = children.ask([release / "halab", *arguments], env=environment, timeout=LIMIT)
    assert command.returncode == 0, command.stdout[-4000:] + command.stderr[-4000:]


def goes_through_up_with_its_nodes(stack: Cli) -> None:
    before = stack.containers()
    stack.run(*UP)
    assert stack.containers() == before


def test_the_running_cloud_keeps_its_nodes_and_its_data(stack: Cli) -> None:
    goes_through_up_with_its_nodes(stack)
    assert stack.ssh("controller-1", READ).split() == ["kept_after", "kept_before"] * 2


def test_the_snapshot_returns_with_its_data_and_keeps_its_nodes(stack: Cli) -> None:
    stack.run("snapshot", "restore", "old")
    goes_through_up_with_its_nodes(stack)
    assert stack.ssh("controller-1", READ).split() == ["kept_before"] * 2
