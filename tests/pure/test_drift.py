"""From a node's answer to differences, and from those to a repair."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace
from pathlib import Path
from types import SimpleNamespace
from typing import Any
from xml.etree import ElementTree as ET

import pytest

from halab.components.cluster import cib
from halab.components.cluster.files import cib_merge
from halab.components.model.topology import Topology, derive
from halab.components.plan import managed, plan
from halab.components.recipes.steps import StepGraph
from halab.components.variant import load
from halab.errors import HalabError, RefusedError
from halab.screen.progress import Callback
from halab.stack.connection.remote import ScriptResult
from halab.status.drift import Drift, command, compare, facts
from halab.status.drift.facts import Facts, Permissions, Reader, Unit
from halab.status.model import Reason, Report, Trouble
from halab.up import repair, repair_plan

PROJECT = Path(__file__).parents[2]
COLLAPSED, KEEPALIVED = (derive(load(PROJECT, name)) for name in ("collapsed", "keepalived"))
NO_STEPS = StepGraph(())
ROOT = Permissions("root", "root", "0644")
RUNS = Unit("enabled", running=True, on_demand=False, wants=frozenset(), needs=frozenset())
STOPPED = replace(RUNS, running=False)
EMPTY = Facts(frozenset({"a step"}), {}, frozenset(), (), {}, frozenset(), {}, (), {}, {}, {}, "")
CONTROLLERS = ("controller-1", "controller-2", "controller-3")


def configuration(**properties: str) -> str:
    cluster = COLLAPSED.clusters[0]
    live = cib_merge.configuration(ET.fromstring(cib.initial(COLLAPSED, cluster)))
    cib_merge.push(live, None, cib.configuration(COLLAPSED, cluster, managed(COLLAPSED)))
    for name, value in properties.items():
        ET.SubElement(
            live.findall(".//cluster_property_set")[0], "nvpair", id=name, name=name.replace("_", "-"), value=value
        )
    return ET.tostring(live, encoding="unicode")


def answers(topology: Topology, said: Mapping[str, Facts | str]) -> dict[str, Facts | str]:
    return {node.name: replace(EMPTY, cib=configuration()) for node in topology.nodes} | dict(said)


def drift(topology: Topology, said: Mapping[str, Facts | str]) -> Drift:
    return compare.drift(topology, NO_STEPS, answers(topology, said))


def lines(topology: Topology = KEEPALIVED, **changes: Any) -> list[str]:
    found = drift(topology, {"controller-1": replace(EMPTY, **changes)})
    return [str(one).removeprefix("controller-1: ") for one in found.differences]


def edited(*paths: str, **changes: Any) -> Facts:
    files = dict.fromkeys(paths, ROOT)
    return replace(EMPTY, placed=files, found=files, changed=frozenset(paths), **changes)


def test_the_stored_answer_of_an_untouched_node_shows_no_drift_and_an_edit_of_it_does() -> None:
    answer = (Path(__file__).parent / "fixtures" / "drift-1.txt").read_text()
    said = facts.read(answer)
    assert said is not None
    assert repair_plan.readers(said, "/etc/dnsmasq.conf") == {"dnsmasq.service": "restart"}
    assert drift(COLLAPSED, {"gateway-1": said}).clean
    said = facts.read(answer.replace("ActiveState=active", "ActiveState=failed"))
    assert said is not None
    assert [one.subject for one in drift(COLLAPSED, {"gateway-1": said}).differences] == sorted(said.started) != []


def test_an_answer_that_was_cut_short_is_no_answer() -> None:
    assert facts.read("== record\nfinished machine.ready@controller-1\n== permissions\n") is None


@pytest.mark.parametrize(
    ("unit", "found"),
    [
        (RUNS, []),
        (STOPPED, ["a.service is stopped"]),
        (replace(STOPPED, on_demand=True), []),
        (replace(RUNS, installed="disabled"), ["a.service is disabled"]),
        (replace(STOPPED, installed="disabled"), ["a.service is stopped and disabled"]),
        (replace(STOPPED, installed="masked-runtime"), ["a.service is masked and stopped"]),
    ],
)
def test_a_unit_that_a_step_started_has_one_line_for_its_state(unit: Unit, found: list[str]) -> None:
    assert lines(started=frozenset({"a.service"}), units={"a.service": unit}) == found


def test_a_mask_in_place_of_a_units_file_is_one_line_and_the_repair_brings_the_file_back() -> None:
    masked = {"a.service": replace(RUNS, installed="masked")}
    said = edited("/etc/systemd/system/a.service", units=masked, started=frozenset(masked))
    differences = list(drift(KEEPALIVED, {"controller-1": said}).differences)
    assert [str(one) for one in differences] == ["controller-1: a.service is masked"]
    values = repair_plan.put_back(said, differences, ())
    assert (values["FILES"], values["ENABLE"]) == ("/etc/systemd/system/a.service:root:root:0644", "a.service")


@pytest.mark.parametrize(("api_runs", "found"), [(True, ["worker.service is stopped"]), (False, [])])
def test_a_worker_has_to_run_while_its_api_does(api_runs: bool, found: list[str]) -> None:
    api = replace(RUNS, installed="disabled", running=api_runs, wants=frozenset({"worker.service"}))
    files = {"/etc/systemd/system/worker.service": ROOT}
    units = {"keystone.service": api, "worker.service": STOPPED}
    assert lines(COLLAPSED, units=units, placed=files, found=files) == found


def test_a_unit_that_stopped_with_another_has_no_line_of_its_own() -> None:
    units = {"corosync.service": STOPPED, "pacemaker.service": replace(STOPPED, needs=frozenset({"corosync.service"}))}
    assert lines(started=frozenset(units), units=units) == ["corosync.service is stopped"]


@pytest.mark.parametrize(
    ("installed", "found"),
    [("disabled", []), ("masked", ["is masked"]), ("enabled", ["is enabled, although Pacemaker starts it"])],
)
def test_whether_a_unit_of_pacemakers_runs_is_no_drift(installed: str, found: list[str]) -> None:
    units = {"haproxy.service": replace(STOPPED, installed=installed)}
    assert lines(COLLAPSED, units=units) == [f"haproxy.service {one}" for one in found]


def test_the_files_that_redis_rewrites_are_no_drift() -> None:
    paths = ("/etc/redis/redis.conf", "/etc/redis/sentinel.conf")
    assert drift(KEEPALIVED, {"controller-1": edited(*paths), "controller-2": replace(edited(*paths), found={})}).clean


def test_each_package_that_differs_from_the_image_is_named_with_replace() -> None:
    said = replace(EMPTY, image={"a": "1", "b": "1", "c": "1"}, packages={"a": "1", "b": "2", "d": "1"})
    found = drift(KEEPALIVED, {"compute-1": said})
    assert [str(one) for one in found.differences] == [
        "compute-1: package b is 2, the image has 1",
        "compute-1: package c is not installed, the image has 1",
        "compute-1: package d is 1, the image has none",
    ]
    assert command.commands(KEEPALIVED, found) == ["./halab replace compute-1 --stack keepalived"]


@pytest.mark.parametrize(("stopped", "way"), [(2, "up --repair"), (3, "recover")])
def test_a_database_that_is_stopped_everywhere_needs_recover(stopped: int, way: str) -> None:
    said = replace(EMPTY, started=frozenset({"mariadb.service"}), units={"mariadb.service": STOPPED})
    found = drift(KEEPALIVED, dict.fromkeys(CONTROLLERS[:stopped], said))
    assert command.commands(KEEPALIVED, found) == [f"./halab {way} --stack keepalived"]


def test_silent_nodes_and_their_cluster_are_unknown_and_not_free_of_drift() -> None:
    found = drift(COLLAPSED, dict.fromkeys(CONTROLLERS, "VM is shut off"))
    assert [one.where for one in found.unknown] == [*CONTROLLERS, f"cluster {COLLAPSED.clusters[0].name}"]
    assert command.verdict("collapsed", found) == "collapsed: drift is unknown"
    assert command.document(COLLAPSED, found)["ok"] is False


def test_the_cloud_of_an_older_release_is_unknown_until_an_up() -> None:
    older = replace(EMPTY, finished=frozenset(), cib="<configuration/>")
    found = compare.drift(COLLAPSED, plan(COLLAPSED), {node.name: older for node in COLLAPSED.nodes})
    assert (found.differences, len(found.unknown)) == ((), len(COLLAPSED.nodes) + 1)
    assert command.commands(COLLAPSED, found) == ["./halab up --stack collapsed"]


def test_a_reader_reloads_where_it_can_and_restarts_for_its_own_unit_file() -> None:
    files = frozenset({"/etc/haproxy/haproxy.cfg"})
    readers = tuple(Reader("haproxy.service", how, files) for how in ("reload", "restart"))
    said = replace(EMPTY, readers=readers, units={"mariadb.service": RUNS})
    assert repair_plan.readers(said, "/etc/haproxy/haproxy.cfg") == {"haproxy.service": "reload"}
    assert repair_plan.readers(said, "/etc/systemd/system/haproxy.service.d/x.conf") == {"haproxy.service": "restart"}
    assert repair_plan.readers(said, "/etc/mysql/mariadb.conf.d/99-halab.cnf") == {"mariadb.service": "restart"}
    assert repair_plan.readers(said, "/etc/hosts") == {}


@dataclass
class Nodes:
    """Nodes on which every action works. `sick`: what status finds, given the actions so far."""

    said: dict[str, Facts | str]
    sick: Callable[[list[str]], list[str]] = lambda done: []
    done: list[str] = field(default_factory=list)
    reason: Reason = Reason.REQUEST_FAILED

    async def execute(self, node: str, script: str, timeout: float) -> ScriptResult:
        action = script.split()[2]
        self.done.append(f"{action} {node}")
        if action in ("put_back", "renew"):
            stale = {"memcached.service": "restart"} if action == "put_back" else {}
            self.said[node] = replace(EMPTY, stale=stale, cib=configuration())
        return ScriptResult(0, "", "")

    def repair(self, monkeypatch: pytest.MonkeyPatch) -> repair.Repaired:
        async def ask(*_: object) -> dict[str, Facts | str]:
            return answers(COLLAPSED, self.said)

        async def health(*_: object) -> tuple[dict[str, Any], Report]:
            troubles = tuple(Trouble(f"{node} is sick", self.reason, node) for node in self.sick(self.done))
            return {}, Report("collapsed", (), (), (), (), (), troubles)

        async def settled(*_: object, wait: bool = False) -> Report:
            return (await health())[1]

        monkeypatch.setattr(repair.drift, "ask", ask)
        monkeypatch.setattr(repair.status, "ask", health)
        monkeypatch.setattr(repair.pacing, "patience", lambda *_: -1.0)
        monkeypatch.setattr(repair.waiting, "look", settled)
        monkeypatch.setattr(repair.failures, "clear_history", settled)
        monkeypatch.setattr(repair.failures, "retry", settled)
        workspace: Any = SimpleNamespace(topology=COLLAPSED, plan=NO_STEPS, stack="collapsed", note=lambda **_: None)
        connection: Any = SimpleNamespace(workspace=workspace, topology=COLLAPSED, remote=self)
        return asyncio.run(repair.Repair(connection, Callback(None)).run(0))


def everywhere() -> dict[str, Facts | str]:
    return dict.fromkeys(
        CONTROLLERS,
        edited(
            "/etc/memcached.conf", units={"memcached.service": replace(RUNS, installed="disabled")}, cib=configuration()
        ),
    )


def test_restarts_begin_with_the_node_that_is_not_healthy(monkeypatch: pytest.MonkeyPatch) -> None:
    nodes = Nodes(everywhere(), lambda done: [] if "renew controller-3" in done else ["controller-3"])
    repaired = nodes.repair(monkeypatch)
    assert nodes.done[3:] == ["renew controller-3", "renew controller-1", "renew controller-2"]
    assert (len(repaired.undone), repaired.ok) == (3, True)


def test_a_compute_that_nova_has_disabled_is_enabled_before_the_repair_waits_for_it(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    nodes = Nodes(everywhere(), lambda done: ["compute-1"], reason=Reason.WORKER_PAUSED)

    async def readmit(control: object, names: list[str], *, automatic: bool) -> None:
        nodes.done.append(f"enable {names} {automatic}")

    monkeypatch.setattr(repair.moving, "readmit", readmit)
    monkeypatch.setattr(repair, "Control", lambda *_: None)
    nodes.repair(monkeypatch)
    assert nodes.done[-1] == "enable ['compute-1'] True"


def test_no_second_node_is_restarted_while_the_first_is_not_healthy_again(monkeypatch: pytest.MonkeyPatch) -> None:
    nodes = Nodes(everywhere(), lambda done: ["controller-1"] * ("renew controller-1" in done))
    with pytest.raises(HalabError, match="controller-1 is sick; no other node was restarted"):
        nodes.repair(monkeypatch)
    assert nodes.done[3:] == ["renew controller-1"]
    nodes.sick = lambda done: []
    assert nodes.repair(monkeypatch).ok
    assert nodes.done[4:] == ["renew controller-2", "renew controller-3"]


def test_a_member_of_a_quorum_is_not_restarted_while_the_others_cannot_keep_it(monkeypatch: pytest.MonkeyPatch) -> None:
    said = replace(EMPTY, stale={"mariadb.service": "restart"})
    nodes = Nodes({"controller-1": said}, lambda done: ["controller-2"])
    with pytest.raises(HalabError, match=r"controller-1 was not restarted: .* a quorum is 2"):
        nodes.repair(monkeypatch)
    assert nodes.done == []


def test_a_repair_that_did_not_undo_an_edit_does_not_claim_to(monkeypatch: pytest.MonkeyPatch) -> None:
    nodes = Nodes({"controller-1": replace(EMPTY, cib=configuration(stop_all_resources="true"))})
    repaired = nodes.repair(monkeypatch)
    assert (nodes.done, repaired.undone, repaired.ok) == (["cib controller-1"], (), False)


def test_a_repair_refuses_during_maintenance_mode(monkeypatch: pytest.MonkeyPatch) -> None:
    nodes = Nodes(everywhere() | {"controller-1": replace(EMPTY, cib=configuration(maintenance_mode="true"))})
    with pytest.raises(RefusedError, match="pcs property set maintenance-mode=false"):
        nodes.repair(monkeypatch)
    assert nodes.done == []
