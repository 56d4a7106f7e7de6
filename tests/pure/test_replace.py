"""Whether a node can go now: who of each cluster works, as `halab status` sees it."""

from __future__ import annotations

import json
from dataclasses import replace
from pathlib import Path

import pytest

from halab.admission import impact
from halab.backend.hypervisor import Fence
from halab.cli import app
from halab.components.cluster import fencing
from halab.components.model.topology import Topology, derive
from halab.components.variant import Service, load
from halab.components.variant.loading import described
from halab.embedded.engine.events import Summary
from halab.errors import RefusedError
from halab.screen.progress import Callback
from halab.stack.workspace import Workspace
from halab.status import Health, Member, NodeLine, Reason, Report, ServiceLine, waiting
from halab.up import holdings
from halab.up.options import UpOptions
from halab.up.replace import refusals, run, scope
from halab.up.report import Accepted, Built, UpResult
from halab.up.votes import working

ROOT = Path(__file__).parents[2]
NAMES = ("controller-1", "controller-2", "controller-3")


@pytest.fixture
def topology() -> Topology:
    return derive(load(ROOT, "collapsed"))


def report(dead: str = "") -> Report:
    """Three controllers, of which one may be off: the other members of galera and rabbitmq are then degraded."""
    nodes = tuple(NodeLine(name, "running", "OFFLINE" if name == dead else "online", 100, (), "") for name in NAMES)
    alive = Health.DEGRADED if dead else Health.HEALTHY
    members = tuple(Member(name, "", Health.FAILED if name == dead else alive) for name in NAMES)
    services = tuple(ServiceLine(service, "Pacemaker", members, "", alive) for service in ("galera", "rabbitmq"))
    nodes = tuple(replace(one, reason=Reason.NODE_OFF) if one.name == dead else one for one in nodes)
    return Report("collapsed", nodes, (), services, (), (), ())


def test_a_healthy_cloud_can_do_without_any_one_controller(topology: Topology) -> None:
    for name in NAMES:
        assert refusals(topology, topology.node(name), report()) == []


def test_the_dead_one_can_be_replaced_and_no_other(topology: Topology) -> None:
    seen = report("controller-2")
    assert working(topology, seen)["galera"] == {"controller-1", "controller-3"}
    assert refusals(topology, topology.node("controller-2"), seen) == []
    refused = refusals(topology, topology.node("controller-1"), seen)
    assert [line.partition(":")[0] for line in refused[:3]] == ["Pacemaker cluster core", "galera", "rabbitmq"]
    assert refused[-1].startswith("repair the cloud first: ./halab up")


def test_a_member_that_still_takes_its_state_has_no_vote_to_give(topology: Topology) -> None:
    healthy = report()
    joining = tuple(
        replace(one, health=Health.FAILED) if one.node == "controller-3" else one for one in healthy.services[0].members
    )
    seen = replace(healthy, services=(replace(healthy.services[0], members=joining), healthy.services[1]))
    assert impact.short_of_votes(topology, "controller-1", working(topology, seen)) == [
        "galera: without controller-1, only 1 of 3 members would be healthy (controller-2), and a quorum is 2"
    ]


def test_the_only_storage_is_not_replaced_and_the_option_that_overrides_is_named(
    topology: Topology, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(waiting, "health", lambda workspace: report())
    monkeypatch.setattr(holdings, "tell", lambda *arguments: holdings.Holdings())
    workspace = Workspace(ROOT, topology, tmp_path)
    with pytest.raises(RefusedError, match=r"storage-1 alone holds the images of glance.*\n.*storage-1 --discard-data"):
        run(workspace, "storage-1", UpOptions(), Callback(None), False, lambda: True)


def test_a_member_of_ovn_is_not_replaced_while_another_is_down() -> None:
    topology = derive(described("instances", (ROOT / "stacks/examples/Pulumi.instances.yaml").read_bytes(), ""))
    first, second, _ = (node.name for node in topology.running(Service.OVN))
    lines = impact.short_of_votes(topology, first, {Service.OVN: frozenset({first, second})})
    assert f"ovn: without {first}, only 1 of 3 members would be healthy ({second}), and a quorum is 2" in lines


def test_nothing_changes_but_the_node_and_the_steps_that_name_it(topology: Topology, tmp_path: Path) -> None:
    workspace = Workspace(ROOT, topology, tmp_path)
    targets = set(scope(workspace, topology.node("controller-2")))
    assert {"controller-2-root", "controller-2-domain", "galera.configure@controller-2"} <= targets
    assert "rabbitmq.member@controller-3" in targets
    assert not [name for name in targets if name.endswith("@controller-1") and "push" not in name]


def test_the_fence_daemon_of_an_older_cloud_takes_the_new_port_with_its_cluster(
    topology: Topology, tmp_path: Path
) -> None:
    workspace, node = Workspace(ROOT, topology, tmp_path), topology.node("controller-2")
    workspace.paths.fence.mkdir(parents=True)
    for port in (1229, fencing.port(topology)):
        Fence(workspace.paths).config_file.write_text(f'\t\tport = "{port}";\n')
        assert ("fencing" in scope(workspace, node)) is (port == 1229)


@pytest.mark.parametrize(("failure", "code", "documents"), [("", 0, 3), ("refused", 2, 1), ("failed", 1, 2)])
def test_several_nodes_give_one_document_and_the_first_failure_ends_the_command(
    failure: str, code: int, documents: int, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    tried = []

    def replace_node(workspace: Workspace, name: str, *rest: object) -> UpResult:
        tried.append(name)
        ok = not failure or name != "controller-2"
        if not ok and failure == "refused":
            raise RefusedError("no quorum")
        return UpResult(
            "collapsed", ok, "", 1.0, {}, "embedded", Built(Summary({}, (), (), 1.0), None, None), Accepted(ok)
        )

    monkeypatch.setattr("halab.up.replace.run", replace_node)
    assert app.run(["replace", *NAMES, "--yes", "--json"]) == code
    out, err = capsys.readouterr()
    assert tried == list(NAMES[: 2 if failure else 3])
    assert (json.loads(out)["ok"], len(json.loads(out)["results"])) == (not failure, documents)
    assert ("to continue: ./halab replace controller-2 controller-3" in err) is bool(failure)
