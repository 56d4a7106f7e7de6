"""What `halab.Cloud` makes of its arguments, and which clouds it takes down. The build itself is replaced."""

from __future__ import annotations

import asyncio
import os
import shutil
import signal
import subprocess
import sys
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any
from unittest.mock import Mock

import pytest

import halab
from halab import Cloud, HalabError, RefusedError, children, engines
from halab.admission import admission
from halab.backend.kinds import NodeKind
from halab.cli import app
from halab.embedded.engine.events import Failure, Summary
from halab.screen.progress import Callback, Reporter
from halab.stack import hypervisors
from halab.stack.connection import Connection
from halab.stack.keys import Keys
from halab.stack.workspace import Workspace
from halab.status import command as status
from halab.up import down, up
from halab.up.options import UpOptions
from halab.up.report import Accepted, Built
from tests.backends import backend_of

ROOT = Path(__file__).parents[2]
#: libvirt's own mock of a hypervisor.
URI = "test:///default"


@dataclass
class Host:
    """`outcome`: what the next build raises or reports. `built`: the workspace of each `up`."""

    project: Path
    state: Path
    outcome: BaseException | Summary = field(default_factory=lambda: Summary({}, (), (), 0.0))
    built: list[Workspace] = field(default_factory=list)

    def up(self, *arguments: Any, **options: Any) -> Cloud:
        return Cloud.up(*arguments, project=self.project, state=self.state, **options)

    def build(
        self, workspace: Workspace, _: UpOptions, reporter: Reporter, first: Callable[[], None]
    ) -> halab.UpResult:
        with admission.admitted(
            workspace, backend_of(workspace, URI, NodeKind.KVM), "embedded", overcommit=True, first=first
        ):
            Keys.create(workspace.stack, workspace.state)
            self.built.append(workspace)
            reporter.warn("two\nlines", "note: ")
            if isinstance(self.outcome, BaseException):
                raise self.outcome
            ok, built = self.outcome.ok, Built(self.outcome, None, None)
            return halab.UpResult(workspace.stack, ok, "is not healthy", 0.0, {}, "embedded", built, Accepted(ok))

    @property
    def running(self) -> list[str]:
        return sorted(record.parent.name for record in self.state.glob("stacks/*/halab.json"))


@pytest.fixture
def host(tmp_path: Path, state: Path, monkeypatch: pytest.MonkeyPatch) -> Host:
    (tmp_path / "stacks").mkdir()
    shutil.copy(ROOT / "stacks" / "Pulumi.collapsed.yaml", tmp_path / "stacks" / "Pulumi.mine.yaml")
    found = Host(tmp_path, state)
    monkeypatch.setattr(up, "run", found.build)
    monkeypatch.setattr(admission, "refuse", lambda *arguments, **options: [])
    monkeypatch.setattr(admission.tags, "write", lambda workspace: None)
    monkeypatch.setattr(hypervisors, "SOCKETS", ())
    monkeypatch.setattr(down, "_backend_of", backend_of)
    monkeypatch.setattr("halab.access.logs.connected", lambda workspace, work: {"controller-1": "its journal"})
    return found


@pytest.mark.parametrize(("stack", "variant"), [("mine", "collapsed"), ("keepalived", "keepalived"), ("trial", None)])
def test_a_stack_is_the_project_s_an_architecture_or_an_example(host: Host, stack: str, variant: str | None) -> None:
    with host.up(stack) as cloud:
        assert (cloud.name, host.running) == (stack, [stack])
        assert variant in (None, cloud.topology.stack.variant)


def test_a_name_and_settings_reach_the_engine_and_later_commands_but_not_the_project(host: Host) -> None:
    before = {path: path.read_bytes() for path in host.project.rglob("*.yaml")}
    with host.up("mine", name="other", set={"timers.token": 3000, "roles.compute.count": 2}) as cloud:
        assert cloud.node("compute-2").role == "compute"
        assert engines.config.needed(host.built[0].file)["config"]["halab:stack"]["timers"] == {"token": 3000}
        assert Workspace.load(host.project, "other", host.state).topology == cloud.topology
    assert {path: path.read_bytes() for path in host.project.rglob("*") if path.is_file()} == before


def test_settings_hold_until_an_up_without_them(host: Host) -> None:
    def computes() -> int:
        return sum(node.role == "compute" for node in Workspace.load(host.project, "mine", host.state).topology.nodes)

    host.up("mine", set={"roles.compute.count": 2}).update()
    assert computes() == 2
    host.up("mine")
    assert computes() == 1


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ({"stack": "mien"}, "did you mean mine"),
        ({"stack": "../x", "name": "x"}, r"'\.\./x'"),
        ({"name": "No Name"}, "'No Name'"),
        ({"name": "mine"}, "name: 'mine': the project has a stack of that name"),
        ({"set": {"timers.tokn": 3000}}, r"^collapsed: timers\.tokn: .*did you mean token"),
        ({"set": {"roles.compute.count": -1}}, r"roles\.compute\.count: -1"),
        ({"set": {"variant.x": 1}}, r"set: variant\.x: 1: "),
        ({"set": {"timers.token": object()}}, r"set: timers\.token: "),
        ({"engine": "other"}, "engine: 'other'"),
        ({"parallel": 0}, "parallel: 0"),
    ],
)
def test_bad_input_is_refused_and_nothing_is_created(host: Host, arguments: dict[str, Any], message: str) -> None:
    with pytest.raises(RefusedError, match=message):
        host.up(**arguments)
    assert not list(host.state.glob("*"))


def test_a_state_folder_too_deep_for_sockets_and_a_cloud_that_is_down_are_refused(host: Host) -> None:
    with pytest.raises(RefusedError, match="too long for a socket"):
        Cloud.up(state=host.state / ("x" * 100))
    with pytest.raises(RefusedError, match="not up"):
        Cloud.attach("mine", project=host.project, state=host.state)


def test_the_end_of_a_block_only_takes_down_a_cloud_that_it_created(host: Host) -> None:
    with host.up("mine"):
        pass
    assert host.running == []
    with host.up("mine", keep=True):
        pass
    with host.up("mine"), Cloud.attach("mine", project=host.project, state=host.state):
        pass
    assert host.running == ["mine"]


@pytest.mark.parametrize(
    ("outcome", "raised"),
    [
        (Summary({}, (), (Failure("", "no luck"),), 0.0), halab.UpError),
        (Summary({}, (), (), 0.0, cancelled=True), KeyboardInterrupt),
        (KeyboardInterrupt(), KeyboardInterrupt),
        (FileNotFoundError(2, "gone"), HalabError),
    ],
)
def test_a_failed_start_removes_a_new_cloud_but_no_kept_or_older_one(
    host: Host, outcome: BaseException | Summary, raised: type[BaseException]
) -> None:
    host.outcome = outcome
    for keep, left in ((False, []), (True, ["mine"]), (False, ["mine"])):
        with pytest.raises(raised):
            host.up("mine", keep=keep)
        assert host.running == left


def test_a_block_takes_down_a_cloud_that_it_started_again_but_not_somebody_else_s_successor(host: Host) -> None:
    with host.up("mine") as cloud:
        cloud.down()
        cloud.update()
    assert host.running == []
    with host.up("mine") as cloud:
        Cloud(host.built[0]).down()
        host.up("mine")
    assert host.running == ["mine"]


def test_a_failed_start_names_its_cause_and_saves_the_nodes_logs(host: Host) -> None:
    host.outcome = Summary({}, (), (Failure("", "no luck"),), 0.0)
    with pytest.raises(halab.UpError, match="the program: no luck") as caught:
        host.up("mine")
    folder = Path(caught.value.__notes__[0].removeprefix("the logs are in ").partition(";")[0])
    assert (folder / "nodes" / "controller-1.log").read_text() == "its journal\n"


def test_a_start_that_finds_the_stack_locked_leaves_it_alone(host: Host) -> None:
    workspace = Workspace.load(host.project, "mine", host.state)
    with admission.admitted(workspace, backend_of(workspace, URI, NodeKind.KVM), "embedded", overcommit=True):
        with pytest.raises(RefusedError, match="locked"):
            host.up("mine")
        assert host.running == ["mine"]


def test_the_process_of_a_fault_may_change_the_stack(host: Host) -> None:
    cloud = host.up("mine")
    with admission.under_fault(host.built[0]):
        assert cloud.update().ok


def test_progress_comes_line_by_line_and_nothing_is_printed(host: Host, capfd: pytest.CaptureFixture[str]) -> None:
    lines: list[halab.Progress] = []
    host.up("mine", progress=lines.append).down()
    Callback(lines.append).console.print("a [bold]table[/bold]")
    assert [(line.text, line.level) for line in lines] == [
        ("note: two", "warning"),
        ("lines", "warning"),
        ("a table", "info"),
    ]
    assert capfd.readouterr() == ("", "")


def test_a_handle_follows_another_handle_s_changes_and_outlives_its_down(host: Host) -> None:
    with host.up("mine") as cloud:
        first = cloud.connection
        host.up("mine", set={"roles.compute.count": 2})
        assert (cloud.node("compute-2").name, cloud.connection) == ("compute-2", first)
        Cloud(host.built[0]).down()
        with pytest.raises(RefusedError, match="not up"):
            cloud.status()
        host.up("mine")
        assert cloud.connection.keys.secrets.seed != first.keys.secrets.seed


def test_powering_off_pausing_and_cutting_a_link_count_as_disruptions_and_their_repairs_do_not(host: Host) -> None:
    with host.up("mine") as cloud:
        cloud.connection.power = Mock()
        node = cloud.node("storage-1")
        for disrupt in (node.power_off, node.pause, lambda: node.set_link(up=False)):
            disrupt()
        assert cloud.disruptions == 3
        for repair in (node.power_on, node.resume, lambda: node.set_link(up=True)):
            repair()
        assert (cloud.disruptions, cloud.injections) == (3, 0)


def test_a_closed_connection_ends_its_requests_with_an_error(host: Host) -> None:
    host.up("mine")
    connection, waiting = Connection(host.built[0]), threading.Event()

    async def forever() -> None:
        waiting.set()
        await asyncio.Event().wait()

    with ThreadPoolExecutor(1) as pool:
        request = pool.submit(connection.wait, forever())
        waiting.wait()
        connection.close()
        assert isinstance(request.exception(), HalabError)


def test_the_program_is_told_the_handle_s_state_folder(host: Host, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("HALAB_STATE", "/var/tmp/another")
    host.up("mine")
    assert engines.environment(backend_of(host.built[0], URI))["HALAB_STATE"] == str(host.state)


def test_signal_handlers_are_only_set_on_the_main_thread() -> None:
    def handled() -> bool:
        with children.handling(print, signal.SIGINT):
            return signal.getsignal(signal.SIGINT) is print

    with ThreadPoolExecutor(1) as pool:
        assert (handled(), pool.submit(handled).result()) == (True, False)
    assert signal.getsignal(signal.SIGINT) is not print


def test_importing_all_of_the_api_leaves_the_environment_as_it_was() -> None:
    program = (
        "import os; before = dict(os.environ); from halab import *; import halab.up.up; assert os.environ == before"
    )
    environment = {name: value for name, value in os.environ.items() if not name.startswith("GRPC_")}
    done = subprocess.run([sys.executable, "-c", program], env=environment | children.modules(), capture_output=True)
    assert (done.returncode, done.stderr) == (0, b"")


def test_a_refused_login_is_not_remembered_after_a_restore(host: Host) -> None:
    host.up("mine")
    before, seed = status._identity(host.built[0]), host.built[0].paths.keys / "seed.json"
    assert status._identity(host.built[0]) == before
    os.utime(seed, (0, 1))  # a restore writes it
    assert status._identity(host.built[0]) != before


def test_the_command_line_removes_the_snapshot_of_a_stack_that_has_no_file(
    host: Host, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("HALAB_STATE", str(host.state))
    (folder := host.state / "snapshots" / "demo" / "one").mkdir(parents=True)
    (folder / "manifest.json").write_text("{}")
    assert [app.run(["snapshot", "rm", "one", "--stack", "demo"]) for _ in range(2)] == [0, 2]
    assert not folder.exists()
