"""`halab node` and the options of `fault watch`, on a hypervisor that only takes notes."""

from __future__ import annotations

import random
from pathlib import Path

import pytest

from halab.cli.app import run
from halab.errors import HalabError, RefusedError
from halab.fault import verbs as module
from halab.fault import watch
from halab.fault.scenario import prepare
from halab.fault.targets import Targets
from halab.fault.verbs import Verbs
from halab.stack.connection import undo
from halab.stack.connection.remote import ScriptResult
from tests.backends import backend_of
from tests.pure.standins.hypervisor import StandIn


def do(cloud: StandIn, verb: str, *sides: str) -> list[str]:
    """With a new object, as each command has. Returns what it printed."""
    lines: list[str] = []
    getattr(Verbs(cloud, lines.append), verb)(*([cloud.node(name) for name in side.split()] for side in sides))
    return lines


def test_a_cluster_leaves_fenced_nodes_off_until_the_last_one_is_powered_on(cloud: StandIn) -> None:
    for verb, node in (
        ("off", "controller-1"),
        ("off", "controller-2"),
        ("on", "controller-2"),
        ("on", "controller-1"),
    ):
        do(cloud, verb, node)
    assert cloud.hypervisor.done == [
        *("controller-2: fence_to_off", "off controller-1", "controller-3: fence_to_off", "off controller-2"),
        *("on controller-2", "controller-2: fence_to_reboot", "on controller-1"),
    ]
    assert not undo.pending(cloud.workspace.paths)


def test_the_user_s_own_fencing_action_is_back_after_the_last_power_on(cloud: StandIn) -> None:
    former = iter(("reboot\n", "off\n"))
    cloud.hypervisor.answer = lambda node, script: next(former) if script.endswith("\nfence_to_off") else None
    for verb, nodes in (("off", "controller-1"), ("off", "controller-2"), ("on", "controller-1 controller-2")):
        do(cloud, verb, nodes)
    assert "controller-3: fence_to_reboot reboot" in cloud.hypervisor.done


def test_a_cluster_that_was_all_off_reboots_fenced_nodes_again_once_it_runs(cloud: StandIn) -> None:
    for verb in ("off", "on"):
        do(cloud, verb, "controller-1 controller-2 controller-3")
    assert cloud.hypervisor.done[-2:] == ["on controller-3", "controller-1: fence_to_reboot"]


@pytest.mark.parametrize(
    ("statuses", "undone"),
    [((102, 102, 102), False), ((102, 0, 0), True), ((124, 102, 102), True)],
    ids=["no Pacemaker", "one without Pacemaker", "one timed out"],
)
def test_a_power_on_waits_for_the_cluster_only_if_the_power_off_may_have_changed_it(
    cloud: StandIn, monkeypatch: pytest.MonkeyPatch, statuses: tuple[int, ...], undone: bool
) -> None:
    answers = iter(statuses)

    async def execute(_node: str, _script: str, **_options: object) -> ScriptResult:
        return ScriptResult(next(answers), "", "")

    with monkeypatch.context() as patch:
        patch.setattr(cloud.hypervisor, "execute", execute)
        do(cloud, "off", "compute-1")
    do(cloud, "on", "compute-1")
    assert ("controller-1: fence_to_reboot" in cloud.hypervisor.done) == undone
    assert not undo.pending(cloud.workspace.paths)


def test_a_join_removes_only_the_cuts_of_its_node(cloud: StandIn, on_host: list[str]) -> None:
    do(cloud, "cut", "controller-1", "controller-2 controller-3")
    assert do(cloud, "join", "controller-2 compute-1") == [
        "controller-2 is connected again",
        "compute-1 was not cut off",
    ]
    cuts = {node["name"]: node["cut_from"] for node in Verbs(cloud, print).states() if node["cut_from"]}
    assert cuts == {"controller-1": ["controller-3"], "controller-3": ["controller-1"]}
    assert sum("ebtables-nft -X" in command for command in on_host) == 1


def test_without_root_a_cut_only_sets_the_links_down(
    cloud: StandIn, on_host: list[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("os.geteuid", lambda: 1000)
    assert "without root" in do(cloud, "cut", "gateway-1")[0]
    do(cloud, "join", "gateway-1")
    assert (cloud.hypervisor.done, on_host) == (["link down gateway-1", "link up gateway-1"], [])


def test_a_thaw_tells_that_the_node_was_fenced(cloud: StandIn) -> None:
    do(cloud, "freeze", "controller-1")
    cloud.hypervisor.fence("controller-1")
    assert do(cloud, "thaw", "controller-1") == ["controller-1 was fenced or restarted meanwhile, and is running"]


def test_up_undoes_a_stored_verb_but_the_start_of_a_scenario_does_not(cloud: StandIn) -> None:
    (folder := cloud.workspace.paths.keys / "undo/held").mkdir(parents=True)
    (folder / "frozen.gateway-1.json").write_text(
        '{"version": 1, "steps": [{"action": "resume", "node": "gateway-1"}]}'
    )
    cloud.node("gateway-1").pause()
    prepare(cloud)
    assert not cloud.node("gateway-1").power_state().runs
    undo.replay(cloud.connection)
    assert cloud.node("gateway-1").power_state().runs
    assert not undo.pending(cloud.workspace.paths)


def test_discarding_removes_the_host_s_filters_and_touches_no_node(
    cloud: StandIn, on_host: list[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(undo, "running", lambda workspace: backend_of(workspace, "qemu:///system"))
    do(cloud, "cut", "controller-1", "controller-2")
    do(cloud, "off", "gateway-1")
    undo.discard(cloud.workspace)
    assert "ebtables-nft -X" in on_host[-1]
    assert (cloud.hypervisor.done, undo.pending(cloud.workspace.paths)) == (["off gateway-1"], False)


@pytest.mark.parametrize("verb", ["reboot", "freeze", "cut"])
def test_no_node_is_changed_if_one_of_them_is_off(cloud: StandIn, verb: str) -> None:
    do(cloud, "off", "gateway-1")
    with pytest.raises(RefusedError, match=r"gateway-1: it is shut off; first run \./halab node on gateway-1"):
        do(cloud, verb, "storage-1 gateway-1")
    assert cloud.hypervisor.done == ["off gateway-1"]


def test_a_reboot_fails_if_the_node_keeps_its_boot(cloud: StandIn, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(module, "_BOOT", 0)
    with pytest.raises(HalabError, match="for gateway-1 to boot; saw: it has not shut down"):
        do(cloud, "reboot", "gateway-1")


def test_a_watch_has_its_goals_and_suspects_the_nodes_that_its_command_names(cloud: StandIn) -> None:
    goals = watch.goals(["token=0.5", "healthy=60"], cloud.topology)
    entry = watch.watched(["sh", "-c", "./halab node off controller-1; echo controller-22"], "mine", goals)
    assert entry.goals(cloud.topology) == {"token": 0.5, "well": 60}
    assert entry.plan(Targets(cloud), random.Random()).suspects == (cloud.node("controller-1"),)


@pytest.mark.parametrize(
    ("line", "message"),
    [
        ("node off controler-1", "did you mean controller-1"),
        ("node off controller-1", "not up"),
        ("node cut controller-1 --from controller-1", "only one side"),
        ("fault watch --goal tokn=5 -- true", "did you mean token"),
        ("fault watch --goal server=5 -- true", "must be one of"),
        ("fault watch --goal token=nan -- true", "a number of seconds"),
        ("fault watch --goal token=1 --goal token=2 -- true", "already has a goal"),
        ("fault watch --name ../x -- true", "a name of a-z"),
        ("fault watch --name freeze -- true", "has that name"),
    ],
)
def test_bad_input_is_refused_in_one_line_and_creates_nothing(
    line: str, message: str, state: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setenv("HALAB_STATE", str(state))
    assert run(line.split()) == 2
    (error,) = capsys.readouterr().err.splitlines()
    assert message in error
    assert list(state.iterdir()) == []
