"""Scenarios and the catalog on a stand-in cloud: victims, undo and recovery."""

from __future__ import annotations

import json
import random
import re
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from halab import HalabError, Node, RefusedError
from halab.backend.kinds import NodeKind
from halab.components.model.topology import derive
from halab.components.variant import Service, load
from halab.fault import (
    FailedError,
    NotReachedError,
    Scenario,
    StoppedError,
    Workload,
    checkers,
    experiment,
    faults,
    workloads,
)
from halab.fault import scenario as scenarios
from halab.fault.catalog import FAULTS, core, find
from halab.fault.history import Kind
from halab.fault.nodes import shares
from halab.fault.targets import Targets, active_backend, bystander, galera_writer, vip_owner
from halab.stack.connection import undo
from halab.stack.connection.remote import RemoteError
from tests.pure.standins.hypervisor import StandIn
from tests.pure.support.faults import quicken_scenarios, stand_in
from tests.pure.support.policy import changed
from tests.pure.support.stacks import PROJECT, STACKS


@pytest.fixture(autouse=True)
def quick(monkeypatch: pytest.MonkeyPatch) -> None:
    quicken_scenarios(monkeypatch)


@pytest.fixture(params=[*STACKS, "instances"])
def every(request: pytest.FixtureRequest, state: Path) -> StandIn:
    return stand_in(request.param, state)


class Client(Workload):
    interval, timeout = 0.01, 1e4

    def __init__(self) -> None:
        self.error: Exception | None = None
        self.calls: list[str] = []

    def invoke(self, n: int) -> int:
        if self.error:
            raise self.error
        return n

    def final_read(self) -> list[int]:
        self.calls.append("final read")
        return [1]

    def teardown(self) -> None:
        self.calls.append("teardown")


#: test_data_plane.py has these.
WITH_CANARY = ("gateway-off", "migration-source-off", "migration-target-off")


def plan(name: str, cloud: StandIn, seed: int = 1) -> Any:
    return find(name).plan(Targets(cloud), random.Random(seed))


def test_planning_any_fault_changes_nothing_and_names_its_victims_whatever_the_seed(every: StandIn) -> None:
    for entry in FAULTS:
        if not entry.lacking(every.topology) and entry.name not in WITH_CANARY:
            fault = plan(entry.name, every)
            assert fault.nodes
            assert all(node.name in str(fault) for node in fault.nodes), entry.name
            assert str(fault) == str(plan(entry.name, every, seed=2))
    assert every.hypervisor.done == []


def test_every_fault_does_something_and_leaves_every_node_running_and_no_undo_pending(
    every: StandIn, on_host: list[str]
) -> None:
    with Scenario(every) as run:
        for entry in FAULTS:
            if not entry.lacking(every.topology) and entry.name not in WITH_CANARY:
                before = len(every.hypervisor.done) + len(on_host)
                with run.inject(plan(entry.name, every)):
                    assert len(every.hypervisor.done) + len(on_host) > before, entry.name
                assert all(state.runs for state in every.hypervisor.nodes.values()), entry.name
                assert not undo.pending(every.connection.workspace.paths)


def test_goals_name_probes_or_the_recovery(every: StandIn) -> None:
    probes = {"ping", "api", "token", "login", "listing", "database", "message", "rpc", "instance", "peer", "disk"}
    assert {name for entry in FAULTS for name in entry.goals(every.topology)} <= {*probes, "well"}


def test_a_bystander_runs_the_service_and_is_never_the_writer(every: StandIn) -> None:
    for service in (Service.GALERA, Service.RABBITMQ, Service.KEYSTONE):
        victim = bystander(every, service)
        assert service in victim.services
        assert victim not in (galera_writer(every), vip_owner(every))


def test_where_every_member_holds_a_vip_the_writer_is_spared_and_the_victim_s_roles_are_known(cloud: StandIn) -> None:
    addresses = dict(zip(core(cloud.topology), (vip.ip for vip in cloud.topology.vips), strict=False))
    writer = "# pxname,svname,status\ngalera,controller-3,UP\n"
    cloud.hypervisor.answer = lambda node, script: writer if "show stat" in script else f" {addresses[node]}/24"
    targets = Targets(cloud)
    assert targets.bystander(Service.GALERA).name == "controller-2"
    assert targets.roles(cloud.node("controller-3")) == [f"VIP {cloud.topology.vips[2].name}", "database writer"]


def test_a_target_that_no_single_node_fills_is_an_error(cloud: StandIn) -> None:
    with pytest.raises(RefusedError, match=r"service: 'nova': collapsed has a VIP for .*keystone"):
        vip_owner(cloud, "nova")
    cloud.hypervisor.answer = lambda node, script: ""
    with pytest.raises(HalabError, match="the VIP of galera is held by no node"):
        vip_owner(cloud)


def test_the_active_backend_has_the_clients_or_else_is_no_backup() -> None:
    head = "# pxname,svname,scur,status,act,bck,\n"
    rows = "galera,FRONTEND,9,OPEN,,,\ngalera,controller-1,0,UP,1,0,\ngalera,controller-2,4,UP,0,1,\n"
    assert active_backend(head + rows + "galera,BACKEND,9,UP,1,1,\n", "galera") == "controller-2"
    assert active_backend(head + "galera,b,0,UP,0,1,\ngalera,a,0,UP,1,0,\n", "galera") == "a"
    assert active_backend(head + "galera,a,3,DOWN,1,0,\n", "galera") == active_backend("", "galera") == ""


@pytest.mark.parametrize("name", STACKS)
def test_corosync_is_killed_only_where_it_runs(name: str) -> None:
    assert bool(find("corosync-kill").lacking(derive(load(PROJECT, name)))) is (name in ("keepalived", "endpoint"))


def test_all_nodes_go_off_and_come_on_in_the_order_of_the_seed(cloud: StandIn) -> None:
    orders = {plan("all-off", cloud, seed).nodes for seed in (*range(6), *range(6))}
    assert 1 < len(orders) <= 6
    with Scenario(cloud) as run, run.inject(fault := plan("all-off", cloud)):
        pass
    assert cloud.hypervisor.done == [f"{change} {node}" for change in ("off", "on") for node in fault.nodes]


def test_a_vip_is_moved_by_the_software_that_manages_it(every: StandIn) -> None:
    with Scenario(every) as run, run.inject(plan("vip-move", every)):
        pass
    owner, vip = vip_owner(every), every.topology.vip(Service.GALERA)
    by_keepalived = [f"{owner}: stop_unit keepalived", f"{owner}: start_unit keepalived"]
    by_pacemaker = [f"{vip.nodes[1]}: ban {vip.resource} {owner}", f"{vip.nodes[1]}: unban"]
    assert every.hypervisor.done == (by_keepalived if every.topology.running(Service.KEEPALIVED) else by_pacemaker)


@pytest.mark.parametrize("one_way", [False, True])
def test_a_partition_drops_frames_between_its_sides_only(cloud: StandIn, on_host: list[str], one_way: bool) -> None:
    first, second, _ = (cloud.topology.node(name) for name in core(cloud.topology))
    with (
        Scenario(cloud) as run,
        run.inject(faults.Partition(cloud.node(first.name), [cloud.node(second.name)], one_way=one_way)),
    ):
        rules = [line.split(maxsplit=2)[2] for line in on_host[0].splitlines() if line.endswith("DROP")]
    pairs = [(first, second)] if one_way else [(first, second), (second, first)]
    assert rules == [
        f"{'-p ! ARP ' * one_way}-s {sender.nics[0].mac} {target} -j DROP"
        for sender, receiver in pairs
        for target in (f"-d {receiver.nics[0].mac}", f"-o port-{receiver.name}")
    ]
    assert "ebtables-nft -X halab-" in on_host[1]


@pytest.mark.parametrize(
    ("make", "message"),
    [
        (lambda node: faults.PowerOff([]), r"nodes: \[\]: one or more nodes"),
        (lambda node: faults.Pause("controller-1"), "nodes: 'controller-1': one or more nodes"),
        (lambda node: faults.Partition(node, node), "other: controller-1: a node can be on only one side"),
        (lambda node: faults.Netem(node, loss=10), "loss: 10: a fraction from 0 to 1"),
        (lambda node: faults.Netem(node, delay=100), "delay: 100: seconds from 0 to 60"),
        (lambda node: faults.Kill(node), "exactly one of them"),
    ],
)
def test_a_fault_with_bad_arguments_is_refused(cloud: StandIn, make: Callable[[Node], object], message: str) -> None:
    with pytest.raises(RefusedError, match=message):
        make(cloud.node("controller-1"))


def test_containers_refuse_a_full_disk_before_anything_is_done(cloud: StandIn) -> None:
    cloud.hypervisor.kind = NodeKind.CONTAINERS
    with (
        Scenario(cloud) as run,
        pytest.raises(RefusedError, match="FillDisk needs VMs"),
        run.inject(faults.FillDisk(cloud.nodes[0])),
    ):
        pass
    assert cloud.hypervisor.done == []


def three_faults(cloud: StandIn) -> Any:
    first, second, third = map(cloud.node, core(cloud.topology))
    return faults.Hang(first, "haproxy") + faults.LinkDown(second) + faults.Pause(third)


UNDONE = ["resume controller-3", "link up controller-2", "controller-1: continue_unit haproxy"]


@pytest.mark.parametrize("error", [KeyboardInterrupt, AssertionError])
def test_composed_faults_are_undone_in_reverse_however_the_block_ends(
    cloud: StandIn, error: type[BaseException]
) -> None:
    client = Client()
    with pytest.raises(error), Scenario(cloud, {"client": client}) as run, run.inject(three_faults(cloud)):
        raise error
    assert cloud.hypervisor.done[3:] == UNDONE
    assert (client.calls, cloud.injections) == (["teardown"], 1)
    assert [event.kind for event in run.history.events] == ["baseline", "inject", "undo"]


def test_an_injection_that_fails_half_way_is_undone(cloud: StandIn) -> None:
    def refuse(node: str) -> None:
        raise HalabError("libvirt does not answer")

    cloud.hypervisor.pause = refuse
    with pytest.raises(HalabError, match="libvirt"), Scenario(cloud) as run, run.inject(three_faults(cloud)):
        pytest.fail("the block must not run")
    assert cloud.hypervisor.done[2:] == UNDONE[1:]


def test_the_links_of_a_node_that_was_fenced_meanwhile_are_left_alone(cloud: StandIn) -> None:
    node = cloud.node("controller-2")
    with Scenario(cloud) as run, run.inject(faults.LinkDown(node)):
        with pytest.raises(HalabError, match="waited 1 s for controller-2 to be fenced; it is running"):
            run.wait_fenced(node, timeout=1)
        cloud.hypervisor.fence(node.name)
        run.wait_fenced(node, timeout=1e4)
    assert cloud.hypervisor.done == ["link down controller-2"]
    assert list(run.history.fenced) == [node.name]


def test_a_killed_run_s_faults_are_undone_by_the_next_scenario_but_a_running_one_s_are_not(cloud: StandIn) -> None:
    with Scenario(cloud) as run, run.inject(three_faults(cloud)):
        assert undo.replay(cloud.connection) == []
        (journal,) = cloud.connection.workspace.paths.keys.glob("undo/*.json")
        left, states = journal.read_text(), cloud.hypervisor.vms()
    journal.write_text(left)
    cloud.hypervisor.nodes, cloud.hypervisor.done = states, []
    with Scenario(cloud):
        assert cloud.hypervisor.done == UNDONE
    assert list(journal.parent.iterdir()) == []


def test_a_step_that_cannot_be_undone_stays_in_the_journal_and_stops_no_other(
    cloud: StandIn, monkeypatch: pytest.MonkeyPatch
) -> None:
    def silent(node: str, script: str) -> None:
        if script == "lift":
            raise RemoteError(node, "no answer")

    monkeypatch.setattr(undo, "_TIMEOUT", 0.0)
    first, second, _ = map(cloud.node, core(cloud.topology))
    fault, cloud.hypervisor.answer = faults.Pause(first) + faults.Script(second, "ban", undo="lift"), silent
    message = r"a fault on controller-2 was not undone: .* run \./halab up"
    with pytest.raises(HalabError, match=message), Scenario(cloud) as run, run.inject(fault):
        pass
    assert cloud.hypervisor.done[-1] == "resume controller-1"
    cloud.hypervisor.answer = lambda node, script: None
    assert undo.replay(cloud.connection) == ["undid an interrupted fault: cleaned up on controller-2"]
    assert cloud.hypervisor.done[-1] == "controller-2: lift"


def test_a_journal_of_format_1_is_replayed_and_a_persistent_step_waits_for_its_node(cloud: StandIn) -> None:
    journal = cloud.connection.workspace.paths.keys / "undo" / "1-a.json"
    journal.parent.mkdir()
    step = '{"action": "persistent", "node": "controller-1", "script": "lift", "run": ""}'
    journal.write_text(f'{{"version": 1, "steps": [{step}]}}')
    cloud.hypervisor.off("controller-1")
    assert "was not undone: the node is off" in undo.replay(cloud.connection)[0]
    cloud.hypervisor.on("controller-1")
    undo.replay(cloud.connection)
    assert (cloud.hypervisor.done[-1], journal.exists()) == ("controller-1: lift", False)


def test_no_scenario_starts_on_an_unhealthy_cloud(cloud: StandIn) -> None:
    cloud.troubles = lambda: ("no quorum",)
    with pytest.raises(HalabError, match=r"not healthy: no quorum; no fault was injected; run \./halab recover"):
        Scenario(cloud).__enter__()


@pytest.mark.parametrize("error", [FailedError("status 503"), StoppedError("the password was refused")])
def test_no_scenario_starts_while_a_probe_fails(
    cloud: StandIn, error: Exception, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(scenarios, "_FIRST_ANSWER", 40.0)
    client = Client()
    client.error = error
    with pytest.raises(HalabError, match=f"saw: client: {error}; no fault was injected"):
        Scenario(cloud, {"client": client}).__enter__()
    assert client.calls == ["teardown"]


def test_a_missing_baseline_does_not_blame_a_rare_probe_that_has_answered(
    cloud: StandIn, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(scenarios, "_FIRST_ANSWER", 10.0)
    answered, silent, over = Client(), Client(), threading.Event()
    answered.interval = silent.interval = silent.timeout = 1e4
    answered.fast_interval = silent.fast_interval = None
    silent.invoke = lambda n: over.wait(30)
    try:
        with pytest.raises(HalabError, match="saw: silent: no answer; no fault was injected"):
            Scenario(cloud, {"answered": answered, "silent": silent}).__enter__()
    finally:
        over.set()


def test_misuse_of_a_scenario_is_refused(cloud: StandIn) -> None:
    with pytest.raises(RefusedError, match="workloads: 'sql': a Workload is needed"):
        Scenario(cloud, {"sql": Client})
    with Scenario(cloud) as run, pytest.raises(RefusedError, match="after the scenario's `with` block"):
        run.check(checkers.recovered)
    with pytest.raises(RefusedError, match="not running"), run.inject(three_faults(cloud)):
        pass
    with pytest.raises(RefusedError, match="only once"), run:
        pass


def test_a_final_read_that_fails_makes_its_checker_s_verdict_unknown(cloud: StandIn) -> None:
    client = Client()
    client.final_read = lambda: 1 / 0
    with Scenario(cloud, {"client": client}) as run:
        pass
    assert repr(run.check(checkers.delivered_once("client"))) == (
        "unknown: delivered_once('client'): the final read of client failed: division by zero"
    )


def test_a_scenario_that_is_cancelled_from_another_thread_undoes_its_fault(cloud: StandIn) -> None:
    cancel = threading.Event()
    with pytest.raises(HalabError, match="cancelled"), Scenario(cloud, cancel=cancel) as run:  # noqa: PT012, SIM117
        with run.inject(three_faults(cloud)):
            threading.Thread(target=cancel.set).start()
            run.sleep(1e4)
    assert cloud.hypervisor.done[3:] == UNDONE


@contextmanager
def injected(cloud: StandIn, client: Client | None = None) -> Iterator[Scenario]:
    with Scenario(cloud, {"client": client or Client()}) as run:
        with run.inject(faults.Kill(cloud.node("controller-1"), "haproxy")):
            pass
        yield run


def test_the_end_of_an_outage_is_reported_with_its_own_time_while_the_fault_still_lasts(cloud: StandIn) -> None:
    client, told = Client(), []
    with Scenario(cloud, {"client": client}, progress=told.append) as run, run.inject(faults.Pause(cloud.nodes[0])):
        client.error = TimeoutError()
        assert run.wait(lambda: run.history["client"].unknown, 1e4)
        client.error = None
        assert run.wait(lambda: told[-1].kind is Kind.STEADY, 1e4)
    client_track = run.history["client"]
    first_answer = min(answer.end for answer in client_track.ok if answer.start > client_track.unknown[-1].start)
    assert [event.at for event in run.history.of(Kind.STEADY)] == [pytest.approx(first_answer, abs=0.001)]


@pytest.mark.parametrize(("error", "kept"), [(AssertionError, True), (KeyboardInterrupt, False)])
def test_a_scenario_that_fails_keeps_the_nodes_logs_unless_it_was_interrupted(
    cloud: StandIn, error: type[BaseException], kept: bool
) -> None:
    with pytest.raises(error), Scenario(cloud) as run:  # noqa: PT012
        cloud.node("storage-1").power_off()
        raise error
    assert (run.history.logs and run.history.logs.unread) == ({"storage-1": "storage-1 is shut off"} if kept else None)


@pytest.mark.parametrize(("former", "undo"), [("", "fence_to_reboot"), ("reboot\n", "fence_to_reboot reboot")])
def test_keeping_a_node_off_leaves_the_user_s_fencing_action_as_it_was(cloud: StandIn, former: str, undo: str) -> None:
    cloud.hypervisor.answer = lambda node, script: former if script.endswith("\nfencing_action") else None
    with Scenario(cloud) as run, run.inject(faults.PowerOff(cloud.node("controller-1"), stay_off=True)):
        pass
    assert f"controller-2: {undo}" in cloud.hypervisor.done


def test_a_healthy_cloud_has_recovered_only_when_it_has_had_time_to_notice(cloud: StandIn) -> None:
    with injected(cloud) as run:
        assert run.wait_recovered(1e4)
    assert run.history.of(Kind.RECOVERED)[0].at - run.history.injected >= 2.2
    assert run.check(checkers.recovered).ok


@pytest.mark.parametrize("restarts", [False, True], ids=["shutdown", "boot"])
def test_no_health_check_competes_with_a_victim_s_shutdown_or_boot(
    cloud: StandIn, monkeypatch: pytest.MonkeyPatch, restarts: bool
) -> None:
    monkeypatch.setattr(scenarios, "_BOOT", 3.0)
    node = cloud.node("controller-1")
    with Scenario(cloud) as run:
        with run.inject(faults.PowerOff(node) if restarts else faults.Reboot(node)):
            pass
        if restarts:
            run.wait_fenced(node, 1e4)
        assert run.wait_recovered(1e4)
    assert run.history.of(Kind.HEALTHY)[0].at - run.history.injected > 2.9


def test_a_fault_after_a_reboot_does_not_pause_the_health_checks(
    cloud: StandIn, monkeypatch: pytest.MonkeyPatch
) -> None:
    node = cloud.node("controller-1")
    with Scenario(cloud) as run:
        with run.inject(faults.Reboot(node)):
            monkeypatch.setattr(scenarios, "_BOOT", 1e6)
        with run.inject(faults.Kill(node, "haproxy")):
            run.wait_recovered(600)
    assert run.history.of(Kind.HEALTHY)[0].at < 600


STARTING = "keystone.service loaded activating auto-restart keystone\n"


def test_no_health_check_runs_while_a_victim_starts_a_service(cloud: StandIn, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(scenarios, "_START", 1e6)
    answers, left_at_checks = [STARTING] * 3, []
    with injected(cloud) as run:
        cloud.hypervisor.answer = lambda node, script: answers.pop() if answers and "activating" in script else None
        cloud.troubles = lambda: left_at_checks.append(len(answers)) or ()
        assert run.wait_recovered(1e4)
    assert set(left_at_checks) == {0}
    texts = [event.text for event in run.history.of(Kind.HEALTHY, Kind.UNHEALTHY)]
    assert texts == ["controller-1 is starting keystone", "the cloud is healthy"]


@pytest.mark.parametrize("answers", [True, False], ids=["never starts", "does not answer"])
def test_a_victim_cannot_postpone_the_health_checks_for_ever(
    cloud: StandIn, monkeypatch: pytest.MonkeyPatch, answers: bool
) -> None:
    monkeypatch.setattr(scenarios, "_START", 3.0 if answers else 1e6)

    def answer(node: str, script: str) -> str | None:
        if "activating" not in script:
            return None
        if answers:
            return STARTING
        raise RemoteError(node, "no answer within 5 s")

    found = [("no quorum",)]
    with injected(cloud) as run:
        cloud.hypervisor.answer, cloud.troubles = answer, lambda: found.pop() if found else ()
        run.wait_recovered(600)
    assert run.history.of(Kind.UNHEALTHY)[-1].text == "no quorum"


def test_the_events_tell_each_change_of_health_once_and_outlast_a_failed_check(cloud: StandIn) -> None:
    found: list[Any] = [("galera: Joining",), ("galera: Joining",), HalabError("libvirt does not answer")]

    def troubles() -> tuple[str, ...]:
        if found and isinstance(found[0], Exception):
            raise found.pop()
        return found.pop(0) if found else ()

    with injected(cloud) as run:
        cloud.troubles = troubles
        run.wait_recovered(1e4)
    texts = [event.text for event in run.history.of(Kind.HEALTHY, Kind.UNHEALTHY)]
    assert texts == ["galera: Joining", "libvirt does not answer", "the cloud is healthy"]


@pytest.mark.parametrize("cause", ["no quorum", "client: status 503"])
def test_a_cloud_that_does_not_recover_fails_with_what_was_seen(cloud: StandIn, cause: str) -> None:
    with injected(cloud, client := Client()) as run:
        if cause == "no quorum":
            cloud.troubles = lambda: (cause,)
            run.wait(lambda: not run.failing(), 1e4)
            run.failing = list
        else:
            client.error = FailedError("status 503")
            run.wait(lambda: run.history["client"].failed, 1e4)
        assert not run.wait_recovered(10)
    assert f"fail: recovered: waited 10 s for a healthy cloud; saw: {cause}" in repr(run.check(checkers.recovered))


def test_a_refused_login_fails_the_run_without_waiting_for_the_timeout(cloud: StandIn) -> None:
    with injected(cloud, client := Client()) as run:
        client.error = StoppedError("the password was refused")
        run.wait_recovered(1e4)
    assert repr(run.check(checkers.recovered)) == "fail: recovered: client: the password was refused"


@pytest.mark.parametrize("fenced", [False, True], ids=["rebooted", "fenced"])
def test_a_scenario_outlasts_a_slow_reboot_and_tells_it_from_fencing(cloud: StandIn, fenced: bool) -> None:
    fencing = (
        'fencing <fence_event action="reboot" target="controller-1" status="success" completed="2026-12-26 08:00:00Z"/>'
    )
    answers = [*["boot a\nclock 2\nstopping yes"] * 30, f"boot b\nclock 3\n{fencing * fenced}"]

    def boot(node: str, script: str) -> str | None:
        if node != "controller-1" or "boot_id" not in script:
            return None
        return answers.pop(0) if len(answers) > 1 else answers[0]

    with Scenario(cloud) as run:
        with run.inject(faults.Reboot(cloud.node("controller-1"))):
            cloud.hypervisor.answer = boot
        assert run.wait_recovered(1e4)
    assert len(answers) == 1
    assert run.check(checkers.nobody_fenced).ok is not fenced


def played(cloud: StandIn, name: str, timeout: float = 1e4, progress: Any = None, **changes: float) -> Scenario:
    with Scenario(cloud, {"client": Client()}, progress=progress) as run:
        experiment.play(run, replace(find(name), **changes), plan(name, cloud), timeout)
    return run


@pytest.mark.parametrize(
    ("name", "action"), [("vip-owner-off", "controller-1 powered on"), ("all-off", "./halab recover")]
)
def test_without_pacemaker_an_operator_repairs(state: Path, name: str, action: str) -> None:
    run = played(stand_in("keepalived", state), name)
    assert [event.text for event in run.history.of(Kind.OPERATOR)] == [action]
    assert run.check(checkers.recovered).ok


def test_a_node_that_a_cluster_should_have_fenced_fails_the_run_and_is_powered_on(cloud: StandIn) -> None:
    run = played(cloud, "vip-owner-off", timeout=3)
    assert repr(run.check(checkers.recovered)) == "fail: recovered: waited 3 s for the fencing of controller-1"
    assert cloud.hypervisor.done == ["off controller-1", "on controller-1"]


def test_a_node_that_is_to_stay_off_is_fenced_to_off_for_as_long(cloud: StandIn) -> None:
    played(cloud, "vip-owner-lost", lasts=0.1)
    expected = ["controller-2: fence_to_off", "off controller-1", "on controller-1", "controller-2: fence_to_reboot"]
    assert cloud.hypervisor.done == expected


def test_fencing_works_again_while_the_compute_is_still_cut_off(state: Path) -> None:
    cloud = stand_in("instances", state)

    def fence(node: str, script: str) -> None:
        if script.splitlines()[-1].startswith("start_devices"):
            cloud.hypervisor.fence("compute-2")

    cloud.hypervisor.answer = fence
    run = played(cloud, "fencing-broken", without_fencing=0.1)
    assert cloud.hypervisor.done == [
        "controller-1: stop_devices fence-a",
        "link down compute-2",
        "controller-1: start_devices fence-a",
    ]
    assert (list(run.history.fenced), run.history.of(Kind.OPERATOR)) == (["compute-2"], ())


def test_a_lone_member_stops_the_fence_devices_of_its_compute(state: Path) -> None:
    cloud = StandIn(changed("Pulumi.collapsed.yaml", trial=True, roles__controller__count=1), state)
    with Scenario(cloud) as run, run.inject(faults.DisableFencing(cloud.node("compute-1"))):
        assert cloud.hypervisor.done == ["controller-1: stop_devices fence-a"]


def test_a_fault_that_would_do_something_else_than_was_confirmed_is_not_injected(cloud: StandIn) -> None:
    options = experiment.Options(restore="", confirmed="controller-9 powered off")
    with pytest.raises(RefusedError, match=r"no fault was injected: .* not 'controller-1 powered off'"):
        next(experiment.run(cloud, [find("vip-owner-off")], options, print))
    assert cloud.hypervisor.done == []


def test_a_compute_that_does_not_answer_runs_the_canary_until_it_was_off(state: Path) -> None:
    cloud, counts = stand_in("instances", state), {"compute-1": "1", "compute-2": "\n"}

    def answer(node: str, script: str) -> str:
        if not counts[node]:
            raise RemoteError(node, "no answer")
        return counts[node]

    cloud.hypervisor.answer = answer
    hosts = workloads.CanaryHosts(workloads.Canary("the-id", "172.20.1.130"))
    hosts.setup(cloud)
    assert hosts.invoke(1) == ["compute-1"]
    counts.update({"compute-1": "", "compute-2": "1"})
    assert hosts.invoke(2) == ["compute-1", "compute-2"]
    for change in (cloud.hypervisor.off, cloud.hypervisor.on):
        change("compute-1")
        assert hosts.invoke(3) == ["compute-2"]


def test_the_canary_is_still_looked_for_after_a_compute_was_removed(
    state: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    cloud = stand_in("instances", state)
    cloud.hypervisor.answer = lambda node, script: "1"
    hosts = workloads.CanaryHosts(workloads.Canary("the-id", "172.20.1.130"))
    hosts.setup(cloud)
    assert hosts.invoke(1) == ["compute-1", "compute-2"]
    remaining = {name: power for name, power in cloud.connection.power.vms().items() if name != "compute-2"}
    monkeypatch.setattr(cloud.connection.power, "vms", lambda: remaining)
    assert hosts.invoke(2) == ["compute-1"]


def restart(run: Scenario, cloud: StandIn, node: str) -> None:
    cloud.hypervisor.fence(node)
    assert run.wait(lambda: (node, False) in cloud.hypervisor.shares, 600)


@pytest.fixture
def containers(cloud: StandIn) -> StandIn:
    cloud.hypervisor.kind = NodeKind.CONTAINERS
    return cloud


def test_a_booting_container_yields_the_processors_until_the_first_health_check(containers: StandIn) -> None:
    with Scenario(containers) as run:
        restart(run, containers, "controller-2")
        assert undo.pending(containers.workspace.paths), "or a killed scenario would leave the node slow"
        assert run.wait_recovered()
        assert containers.hypervisor.shares == [("controller-2", False), ("controller-2", True)]
        assert not undo.pending(containers.workspace.paths)


def test_a_scenario_that_fails_gives_a_booting_container_its_share_back(containers: StandIn) -> None:
    with suppress(ZeroDivisionError), Scenario(containers) as run:
        restart(run, containers, "controller-2")
        raise ZeroDivisionError
    assert containers.hypervisor.shares[-1] == ("controller-2", True)


def test_a_container_gets_its_share_back_in_a_scenario_that_never_checks_its_health(
    containers: StandIn, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(shares, "_LONGEST", 0.05)
    with Scenario(containers) as run:
        restart(run, containers, "controller-2")
        assert run.wait(lambda: containers.hypervisor.shares[-1] == ("controller-2", True), 600)


def test_a_booting_vm_keeps_its_share(cloud: StandIn) -> None:
    with Scenario(cloud) as run:
        cloud.hypervisor.fence("controller-2")
        assert run.wait(lambda: run.restarted("controller-2"), 600)
    assert cloud.hypervisor.shares == []


class Journals:
    """What the nodes of a stand-in have logged, for those who follow a journal and for the last collection."""

    def __init__(self, cloud: StandIn) -> None:
        self._lines: dict[str, list[str]] = {}
        self.silent: set[str] = set()
        cloud.hypervisor.answer = self._answer

    def log(self, node: str, message: str, program: str = "halab-events") -> None:
        stamp = str(int(time.time() * 1e6))
        fields = {"__REALTIME_TIMESTAMP": stamp, "__MONOTONIC_TIMESTAMP": stamp, "_BOOT_ID": "b"}
        entry = json.dumps(fields | {"SYSLOG_IDENTIFIER": program, "MESSAGE": message})
        self._lines.setdefault(node, []).append(f"journal {entry}\n")

    def _answer(self, node: str, script: str) -> str | None:
        if script.endswith("\nend\n"):
            return "".join(self._lines.get(node, ())) + "complete yes\n"
        if not script.endswith("\nfollow\n"):
            return None
        time.sleep(0.005)
        if node in self.silent:
            raise RemoteError(node, "no answer")
        skipped = sum(map(int, re.findall(r"SEEN=b=(\d+)", script)))
        return "".join(self._lines.get(node, [])[skipped:])


JOINER, SYNCED = "WSREP: Shifting PRIMARY -> JOINER (TO: 7)", "WSREP: Shifting JOINED -> SYNCED (TO: 7)"


def test_an_awaited_event_names_its_node_also_if_that_node_had_to_boot_first(cloud: StandIn) -> None:
    journals = Journals(cloud)
    journals.silent.add("controller-3")
    with Scenario(cloud) as run:
        journals.log("controller-3", JOINER)
        threading.Timer(0.1, journals.silent.clear).start()
        event = run.wait_event("galera-joiner", timeout=1000)
        with run.inject(faults.Kill(cloud.node(event.node), "mariadbd")):
            pass
    assert (event.node, event.kind) == ("controller-3", "galera-joiner")
    assert [moment.node for moment in run.history.of(Kind.MOMENT)] == ["controller-3"]
    assert run.check(checkers.nobody_fenced).ok


def test_an_event_of_another_subject_or_of_another_program_is_not_the_awaited_one(cloud: StandIn) -> None:
    journals = Journals(cloud)
    with Scenario(cloud) as run:
        journals.log("controller-1", "Peer compute-1 was terminated", "pacemaker-controld")
        journals.log("controller-1", "Peer controller-2 was terminated", "an-impostor")
        journals.log("controller-3", "Peer controller-2 was terminated", "pacemaker-controld")
        event = run.wait_event("fenced", subject="controller-2", timeout=1000)
    assert (event.node, event.subject) == ("controller-3", "controller-2")


def test_a_scenario_whose_event_never_comes_is_not_reached_even_if_the_test_goes_on(cloud: StandIn) -> None:
    Journals(cloud)
    with (
        Scenario(cloud) as run,
        pytest.raises(NotReachedError, match="not reached: waited 2 s for galera-donor on any"),
    ):
        run.wait_event("galera-donor", timeout=2)
    report = run.check(checkers.nobody_fenced)
    assert (report.ok, report.state, report.verdicts[0].name) == (False, "unknown", "not reached")


@pytest.mark.parametrize(("synced_on", "reached"), [("controller-3", False), ("controller-1", True)])
def test_a_fault_that_lands_after_its_phase_has_ended_is_not_reached(
    cloud: StandIn, synced_on: str, reached: bool
) -> None:
    journals = Journals(cloud)
    with Scenario(cloud) as run:
        journals.log("controller-3", JOINER)
        run.wait_event("galera-joiner", timeout=1000)
        journals.log(synced_on, SYNCED)
        with run.inject(faults.Kill(cloud.node("controller-3"), "mariadbd")):
            pass
    report = run.check(checkers.nobody_fenced)
    assert report.ok is reached
    assert ("galera-joiner on controller-3 ended after" in str(report)) is not reached


def test_an_unknown_event_is_refused_with_those_that_there_are(cloud: StandIn) -> None:
    with pytest.raises(RefusedError, match=r"kind: 'sst': no such event; there are .*galera-joiner"):
        Scenario(cloud).wait_event("sst")


def test_faults_at_once_do_not_wait_for_each_other_and_are_all_undone_if_one_fails(cloud: StandIn) -> None:
    nodes = [cloud.node(name) for name in core(cloud.topology)]
    all_begun = threading.Barrier(len(nodes), timeout=30)

    def answer(node: str, script: str) -> None:
        if script.endswith("signal_process STOP mariadbd"):
            all_begun.wait()
            if node == nodes[0].name:
                raise RemoteError(node, "no answer")

    cloud.hypervisor.answer = answer
    hangs = faults.Together([faults.Hang(node, process="mariadbd") for node in nodes], at_once=True)
    with Scenario(cloud) as run, pytest.raises(RemoteError), run.inject(hangs):
        pass
    assert sum(line.endswith("continue_process mariadbd") for line in cloud.hypervisor.done) == len(nodes)
