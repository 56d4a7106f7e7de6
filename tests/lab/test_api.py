"""The Python API on clouds of its own: two at once in one process, a fork, a replaced node, and starts that fail."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path

import pytest

import halab
from halab import children
from halab.admission import admission
from halab.backend.hypervisor import Hypervisor
from halab.project import ROOT

pytestmark = [
    pytest.mark.long("api"),
    pytest.mark.timeout(1200),
    pytest.mark.skipif(os.geteuid() != 0, reason="the embedded hypervisor needs root"),
]
EMBEDDED = {"hypervisor.uri": "embedded"}
QUICK: halab.UpArguments = {"fence_proof": False, "overcommit": True}


@pytest.fixture(scope="module")
def folder() -> Iterator[Path]:
    with tempfile.TemporaryDirectory(prefix="hl", dir="/var/tmp") as name:
        yield Path(name)


def process() -> tuple[object, ...]:
    """What the API must leave as it is."""
    signals = [signal.getsignal(number) for number in (signal.SIGINT, signal.SIGTERM)]
    return os.readlink("/proc/thread-self/ns/net"), os.getcwd(), signals, os.environ.get("HALAB_STATE")


def databases(cloud: halab.Cloud, node: str | None = None) -> set[str]:
    return {name for (name,) in cloud.sql("SHOW DATABASES LIKE 'api%'", node)}


@pytest.fixture(scope="module")
def cloud(folder: Path) -> Iterator[halab.Cloud]:
    """It is built beside a twin with the same name and addresses, which the fixture checks and takes down."""
    before = process()
    with ExitStack() as clouds, ThreadPoolExecutor(2) as pool:
        starts = [
            pool.submit(halab.Cloud.up, name="twin", set=EMBEDDED, state=folder / state, until=until, **QUICK)
            for state, until in (("a", ()), ("b", ("galera.ready",)))
        ]
        started = [clouds.enter_context(start.result()) for start in starts if not start.exception()]
        first, second = (start.result() for start in starts)
        assert first.nodes == second.nodes
        list(pool.map(lambda n: started[n].sql(f"CREATE DATABASE api{n}", "controller-1"), (0, 1)))
        assert [databases(twin, "controller-1") for twin in started] == [{"api0"}, {"api1"}]
        second.down()
        assert process() == before
        yield first


def test_a_cloud_outlives_its_twin_in_another_state_folder(cloud: halab.Cloud, folder: Path) -> None:
    assert Hypervisor("twin", folder / "b").leftovers() == []
    assert cloud.status().healthy


def test_a_fork_has_the_snapshot_s_data_and_leaves_nothing_in_the_project(cloud: halab.Cloud, folder: Path) -> None:
    saved = cloud.snapshot("one").snapshot
    cloud.sql("CREATE DATABASE api2")
    with cloud.fork("forked", "one", overcommit=True) as fork:
        assert (databases(fork), databases(cloud)) == ({"api0"}, {"api0", "api2"})
        assert not (ROOT / "stacks" / "Pulumi.forked.yaml").exists()
    assert not (folder / "a" / "stacks" / "forked").exists()
    assert saved in cloud.snapshots()
    cloud.delete_snapshot("one")
    assert saved not in cloud.snapshots()


def test_the_process_of_a_fault_replaces_a_node_and_keeps_using_it(cloud: halab.Cloud) -> None:
    node = cloud.node("controller-2")
    node.run("touch /root/old")
    with admission.under_fault(cloud.connection.workspace), ThreadPoolExecutor(1) as pool:
        assert pool.submit(cloud.replace, node, verify=False).result().changed
    assert node.run("test -e /root/old", check=False).status == 1
    assert "api0" in databases(cloud, node.name)


def test_a_handle_survives_another_process_s_restore_and_down(cloud: halab.Cloud, folder: Path) -> None:
    def command(*words: str) -> None:
        environment = children.environment(HALAB_STATE=str(folder / "a"), **children.modules())
        subprocess.run([sys.executable, "-m", "halab", *words, "--stack", "twin"], env=environment, check=True)

    identity = cloud.openstack().identity
    identity.create_project(name="lost")
    command("snapshot", "restore", "golden", "--overcommit")
    assert databases(cloud) == set()
    assert identity.find_project("lost") is None
    command("down")
    with pytest.raises(halab.RefusedError, match="not up"):
        cloud.status()


def test_a_start_that_fails_leaves_only_its_logs(folder: Path) -> None:
    project, state = folder / "project", folder / "c"
    (project / "stacks").mkdir(parents=True)
    (project / "halab").symlink_to(ROOT / "halab")
    (project / "Pulumi.yaml").write_text((ROOT / "Pulumi.yaml").read_text().replace("name: halab", "name: theirs", 1))
    failing = 'from pulumi_command import local\nlocal.Command("fails", create="exit 7")\n'
    (project / "__main__.py").write_text((ROOT / "__main__.py").read_text() + failing)
    with pytest.raises(halab.UpError, match=r"fails: .*7"):
        halab.Cloud.up(set=EMBEDDED, project=project, state=state, **QUICK)
    assert Hypervisor("collapsed", state).leftovers() == []
    assert not list(state.glob("pulumi/.pulumi/stacks/*/*.json"))
    assert "systemd" in (state / "log" / "collapsed.failed" / "nodes" / "controller-1.log").read_text()


def test_a_start_that_is_interrupted_leaves_nothing(folder: Path) -> None:
    def interrupt(progress: halab.Progress) -> None:
        if progress.text.startswith("[ 20/"):
            os.kill(os.getpid(), signal.SIGINT)

    with pytest.raises(KeyboardInterrupt):
        halab.Cloud.up(set=EMBEDDED, state=folder / "c", progress=interrupt, **QUICK)
    assert Hypervisor("collapsed", folder / "c").leftovers() == []
    assert not (folder / "c" / "stacks" / "collapsed").exists()
