"""The rendered CIB of every cluster of every stack, judged by Pacemaker's own crm_verify and crm_simulate."""

from __future__ import annotations

import re
import subprocess
from collections.abc import Callable
from pathlib import Path
from xml.etree import ElementTree as ET

import pytest

from halab.components.cluster import cib, corosync, fencing
from halab.components.model.topology import Cluster, Topology, derive
from halab.components.plan import managed, plan
from halab.components.variant import Role, Service, Variant, load
from tests.pure.support.scale import example
from tests.recipe.support.cib import (
    PROJECT,
    SIMULATE,
    VERIFY,
    clusters,
    every_cluster,
    live,
    needs_pacemaker,
    sized,
)


def clusters_where(wanted: Callable[[Topology, Cluster], object]) -> pytest.MarkDecorator:
    return pytest.mark.parametrize(("topology", "cluster"), list(clusters(wanted)))


def placed(root: ET.Element, tmp_path: Path) -> dict[str, list[str]]:
    """Where the scheduler would start each resource; clone instances under their primitive's name."""
    file = tmp_path / "live.xml"
    file.write_text(ET.tostring(root, encoding="unicode"))
    done = subprocess.run([str(SIMULATE), "--run", "--xml-file", file], capture_output=True, text=True, check=True)
    found: dict[str, list[str]] = {}
    for line in done.stdout.splitlines():
        if match := re.match(r"\s+\* Start\s+(\S+?)(?::\d+)?\s+\( +(\S+?) +\)", line):
            found.setdefault(match[1], []).append(match[2])
    return found


@needs_pacemaker
@every_cluster
def test_crm_verify_has_nothing_to_say(topology: Topology, cluster: Cluster, tmp_path: Path) -> None:
    file = tmp_path / "cib.xml"
    file.write_text(ET.tostring(live(topology, cluster), encoding="unicode"))
    done = subprocess.run([str(VERIFY), "--xml-file", file, "-VV"], capture_output=True, text=True, check=False)
    said = [line for line in (done.stdout + done.stderr).splitlines() if "info" not in line and "notice" not in line]
    assert (done.returncode, said) == (0, [])


@needs_pacemaker
def test_crm_verify_would_have_something_to_say(tmp_path: Path) -> None:
    topology = derive(load(PROJECT, "collapsed"))
    root = live(topology, topology.clusters[0])
    constraint = root.find(".//rsc_colocation")
    assert constraint is not None
    constraint.set("with-rsc", "nobody")
    file = tmp_path / "cib.xml"
    file.write_text(ET.tostring(root, encoding="unicode"))
    assert subprocess.run([str(VERIFY), "--xml-file", file], capture_output=True, check=False).returncode != 0


@needs_pacemaker
@every_cluster
def test_every_resource_starts_at_once_and_where_it_belongs(
    topology: Topology, cluster: Cluster, tmp_path: Path
) -> None:
    starts = placed(live(topology, cluster), tmp_path)
    members = {node.name for node in cluster.members}
    for resource in managed(topology):
        homes = {node.name for node in cluster.members if resource.service in node.services}
        started = starts.get(resource.service, [])
        # One that is at work on a single node may be anywhere.
        assert len(started) == min(len(homes), int(resource.meta.get("clone-max", len(homes))))
        assert set(started) <= homes
    for vip in topology.vips:
        if set(vip.nodes) <= members:
            (owner,) = starts[vip.resource]
            assert owner in starts["haproxy"]
            assert vip.prefers in (None, owner)
    for device in fencing.devices(topology, cluster):
        assert set(starts[device.id]) <= members
    for node in cluster.remotes:
        assert set(starts[node.name]) <= members


@clusters_where(lambda topology, cluster: len(cluster.members) > 1 or cluster.remotes)
def test_every_node_of_a_cluster_can_be_fenced(topology: Topology, cluster: Cluster) -> None:
    root = ET.fromstring(cib.document(topology, cluster, managed(topology)))
    levels = {level.get("target"): (level.get("devices") or "").split(",") for level in root.iter("fencing-level")}
    devices = {p.get("id"): p for p in root.iter("primitive") if p.get("class") == "stonith"}
    members = cluster.members if len(cluster.members) > 1 else ()  # one that is alone has nobody to turn it on again
    for node in (*members, *cluster.remotes):
        assert levels[node.name] == [one.id for one in fencing.devices(topology, cluster) if node in one.nodes]
        for device in levels[node.name]:
            maps = devices[device].find(".//nvpair[@name='pcmk_host_map']")
            assert maps is not None
            assert dict(pair.split(":") for pair in (maps.get("value") or "").split(";"))[node.name] == node.domain


def test_every_vm_of_a_stack_can_be_fenced_by_one_cluster() -> None:
    for name in Variant:
        topology = derive(load(PROJECT, name))
        if topology.clusters:
            targets = [node.name for cluster in topology.clusters for node in fencing.targets(topology, cluster)]
            assert sorted(targets) == sorted(node.name for node in topology.nodes)


def promotable(topology: Topology, cluster: Cluster) -> list[ET.Element]:
    root = ET.fromstring(cib.document(topology, cluster, managed(topology)))
    return root.findall(".//clone/meta_attributes/nvpair[@name='promotable']/../..")


@clusters_where(promotable)
def test_no_promotable_resource_has_a_monitor_without_a_role(topology: Topology, cluster: Cluster) -> None:
    for clone in promotable(topology, cluster):
        roles = {op.get("role") for op in clone.iter("op") if op.get("name") == "monitor"}
        assert roles == {"Promoted", "Unpromoted"}


@every_cluster
def test_every_element_has_an_id_of_its_own(topology: Topology, cluster: Cluster) -> None:
    root = ET.fromstring(cib.document(topology, cluster, managed(topology)))
    ids = [element.get("id") for element in root.iter() if element.get("id")]
    assert len(ids) == len(set(ids))


def test_the_document_does_not_grow_with_computes_times_resources() -> None:
    def constraints(computes: int) -> int:
        topology = derive(sized(load(PROJECT, "collapsed"), compute=computes))
        document = ET.fromstring(cib.document(topology, topology.clusters[0], managed(topology)))
        return len(document.findall("configuration/constraints/*"))

    assert constraints(1) == constraints(100)


def test_another_controller_changes_no_other_nodes_id() -> None:
    stack = load(PROJECT, "collapsed")
    few, many = derive(stack), derive(sized(stack, controller=5))
    ids = {node.name: corosync.nodeid(node) for node in many.nodes}
    assert len(set(ids.values())) == len(ids)
    assert all(ids[node.name] == corosync.nodeid(node) for node in few.nodes if node.role is Role.CONTROLLER)


@pytest.mark.parametrize(
    "topology", [derive(load(PROJECT, "cloned")), example("instances")], ids=["cloned", "instances"]
)
def test_what_waits_for_the_database_does_not_keep_the_cluster_from_bringing_it_up(topology: Topology) -> None:
    """Pacemaker plans nothing new until every start that it began has returned."""
    units = {Path(file.path).name: file.content for step in plan(topology).steps for file in step.files}
    waiting = [
        one
        for one in managed(topology)
        if "await_schema" in units.get(one.parameters.get("unit", ""), "")
        and not (one.ordering == "Mandatory" and {Service.GALERA, Service.KEYSTONE} & set(one.after))
    ]
    assert all(one.parameters.get("block") == "no" for one in waiting), waiting
    assert bool(waiting) is bool(topology.running(Service.VOLUME))
