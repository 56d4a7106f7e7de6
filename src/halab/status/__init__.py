"""How a cloud is now: one cheap script per node, and what its answers mean. Pure but for the reading of the script."""

from __future__ import annotations

import csv
import shlex
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from pathlib import Path

from components.cluster import fencing
from components.topology import Node, Topology
from components.variant import ALONE, Membership, Service
from halab.status import crm
from halab.status.limits import limits
from halab.status.model import FenceLine, Health, Member, NodeLine, Reason, Report, ServiceLine, Trouble, VipLine

__all__ = [
    "FenceLine",
    "Health",
    "Member",
    "NodeAnswer",
    "NodeLine",
    "Reason",
    "Report",
    "ServiceLine",
    "Trouble",
    "VipLine",
    "report",
]

_SCRIPT = Path(__file__).with_name("gather.sh")
#: Units by which a service is judged where nothing better tells: no clustering of its own, no proxy in front.
UNITS: Mapping[Service, tuple[str, ...]] = {
    Service.NFS: ("nfs-server",),
    Service.GATEWAY: ("dnsmasq", "nftables"),
    Service.MEMCACHED: ("memcached",),
    Service.HAPROXY: ("haproxy",),
    Service.KEEPALIVED: ("keepalived",),
    Service.REDIS: ("redis-server", "redis-sentinel"),
    Service.GARBD: ("garb",),
    Service.OVN: ("ovn-databases", "ovn-northd", "ovn-controller"),
    Service.COMPUTE: ("nova-compute", "neutron-ovn-metadata-agent", "ovn-controller"),
    Service.VOLUME: ("cinder-volume",),
    Service.BACKUP: ("cinder-backup",),
    Service.EVACUATOR: ("evacuator",),
    Service.SWIFT_STORAGE: ("swift-storage", "swift-upkeep", "swift-rsync"),
    Service.CEILOMETER: ("ceilometer",),
    Service.CEILOMETER_COMPUTE: ("ceilometer-compute",),
}
_WAITS = "waits"


def script(topology: Topology, node: Node) -> str:
    """What to run on the node."""
    values = {
        "MEMBER": "yes" if node.membership is Membership.FULL else "no",
        "SERVICES": " ".join(node.services),
        "UNITS": " ".join(unit for service in node.services for unit in UNITS.get(service, ())),
    }
    exports = "".join(f"export {name}={shlex.quote(value)}\n" for name, value in values.items())
    return exports + _SCRIPT.read_text()


def sections(answer: str) -> dict[str, str]:
    """The script's output by section."""
    found: dict[str, list[str]] = {}
    current: list[str] = []
    for line in answer.splitlines():
        if line.startswith("== "):
            current = found.setdefault(line[3:], [])
        else:
            current.append(line)
    return {name: "\n".join(lines) for name, lines in found.items()}


@dataclass(frozen=True, slots=True)
class NodeAnswer:
    """One node: libvirt's word for its VM; what it said by section, or why it did not."""

    vm: str
    said: Mapping[str, str] = field(default_factory=dict)
    problem: str = ""


def _verdict(healthy: bool, reason: Reason) -> tuple[Health, Reason | None]:
    return (Health.HEALTHY, None) if healthy else (Health.FAILED, reason)


def report(
    topology: Topology, answers: Mapping[str, NodeAnswer], proofs: Mapping[str, float], *, containers: bool = False
) -> Report:
    """What the answers mean. `proofs`: node to the seconds of the last proof of its fencing."""
    states, problems = _clusters(topology, answers)
    return Report(
        stack=topology.stack.name,
        nodes=tuple(_node(topology, node, answers[node.name], states) for node in topology.nodes),
        vips=tuple(_vips(topology, answers)),
        services=tuple(_services(topology, answers, states)),
        fencing=tuple(_fencing(topology, states, proofs)),
        clusters=tuple(_cluster_words(states)),
        problems=problems,
        limits=limits(topology, containers=containers),
        history=tuple(f"{f.operation} failed on {f.node}: {f.reason}" for one in states.values() for f in one.failures),
    )


def _clusters(
    topology: Topology, answers: Mapping[str, NodeAnswer]
) -> tuple[dict[str, crm.ClusterState], tuple[Trouble, ...]]:
    """Each cluster as one of its members sees it: one with quorum, if any; and what is wrong with them."""
    states: dict[str, crm.ClusterState] = {}
    problems: list[Trouble] = []
    for cluster in topology.clusters:
        seen = []
        for member in cluster.members:
            try:
                seen.append(crm.parse(answers[member.name].said.get("crm", "")))
            except ValueError:
                continue
        if not seen:
            problems.append(Trouble(f"cluster {cluster.name}: no member answers for it", Reason.CLUSTER_STOPPED))
            continue
        states[cluster.name] = state = next((one for one in seen if one.quorum), seen[0])
        if not state.quorum:
            problems.append(Trouble(f"cluster {cluster.name}: no quorum", Reason.NO_QUORUM))
        if state.maintenance:
            problems.append(Trouble(f"cluster {cluster.name}: in maintenance mode", Reason.MAINTENANCE))
    return states, tuple(problems)


def _cluster_words(states: Mapping[str, crm.ClusterState]) -> Iterator[str]:
    return (f"{name}: quorum, coordinator {state.dc}" for name, state in states.items() if state.quorum)


def _node(topology: Topology, node: Node, answer: NodeAnswer, states: Mapping[str, crm.ClusterState]) -> NodeLine:
    cluster = ""
    if node.cluster is not None:
        known = states.get(node.cluster)
        cluster = next((n.health for n in known.nodes if n.name == node.name), "unknown") if known else "unknown"
    up = answer.said.get("up", "").strip()
    failed = tuple(answer.said.get("failed", "").split())
    fine = not answer.problem and not failed and cluster in ("", "online")
    health, reason = _verdict(fine, Reason.NODE_OFFLINE if answer.vm == "running" else Reason.NODE_OFF)
    return NodeLine(
        name=node.name,
        vm=answer.vm,
        cluster=cluster,
        up=int(up) if up.isdigit() else None,
        failed_units=failed,
        problem=answer.problem,
        health=health,
        reason=reason,
    )


def _vips(topology: Topology, answers: Mapping[str, NodeAnswer]) -> Iterator[VipLine]:
    """Owners by the addresses that nodes really have, whoever manages them."""
    for vip in topology.vips:
        owners = [n for n, answer in answers.items() if str(vip.ip) in answer.said.get("addresses", "").split()]
        yield VipLine(
            vip.name,
            str(vip.ip),
            tuple(owners),
            *_verdict(len(owners) == 1, Reason.VIP_UNHELD),
            f"{len(owners)} holders",
        )


def _services(
    topology: Topology, answers: Mapping[str, NodeAnswer], states: Mapping[str, crm.ClusterState]
) -> Iterator[ServiceLine]:
    backends = _backends(topology, answers)
    for service in Service:
        nodes = topology.running(service)
        if not nodes:
            continue
        how = "Pacemaker" if topology.managed(service) else "systemd"
        members = tuple(_member(topology, service, node, answers[node.name], states, backends) for node in nodes)
        note = _note(service, answers, nodes)
        members = _waiting(members) if service in ALONE else members
        reason = next((one.reason for one in members if one.reason), None)
        health = Health.DEGRADED if any(one.health.serves for one in members) else Health.FAILED
        yield ServiceLine(service, how, members, note, health if reason else Health.HEALTHY, reason)


def _waiting(members: tuple[Member, ...]) -> tuple[Member, ...]:
    """The members of a service that is at work on one node: the others are well as they wait."""
    if not any(member.health.serves for member in members):
        return members
    return tuple(one if one.reason in (None, Reason.NODE_UNREACHABLE) else Member(one.node, _WAITS) for one in members)


def _member(
    topology: Topology,
    service: Service,
    node: Node,
    answer: NodeAnswer,
    states: Mapping[str, crm.ClusterState],
    backends: Mapping[tuple[str, str], str],
) -> Member:
    if answer.problem:
        return Member(node.name, "unknown", Health.UNKNOWN, Reason.NODE_UNREACHABLE)
    if service is Service.GALERA:
        said = dict(line.split("\t", 1) for line in answer.said.get("galera", "").splitlines() if "\t" in line)
        state = said.get("wsrep_local_state_comment", "not answering")
        if said and said.get("wsrep_cluster_status") != "Primary":
            state += f", {said.get('wsrep_cluster_status', 'no')} component"
        wanted = str(len(topology.voters(Service.GALERA)))
        if state == "Synced" and (size := said.get("wsrep_cluster_size")) != wanted:
            return Member(node.name, f"{size} of {wanted} members", Health.DEGRADED, Reason.MEMBERS_MISSING)
        return Member(node.name, state, *_verdict(state == "Synced", Reason.NOT_SYNCED))
    if service in (Service.RABBITMQ, Service.TIEBREAKER):
        lines = answer.said.get("rabbitmq", "").splitlines()
        peers = sum(line.startswith("peer ") for line in lines)
        wanted_peers = len(topology.voters(Service.RABBITMQ)) - 1
        if "listens" not in lines:
            return Member(node.name, "not listening", Health.FAILED, Reason.REQUEST_FAILED)
        if wanted_peers <= 2 * peers < 2 * wanted_peers:
            return Member(node.name, f"{peers} of {wanted_peers} peers", Health.DEGRADED, Reason.MEMBERS_MISSING)
        return Member(
            node.name, f"{peers} of {wanted_peers} peers", *_verdict(peers == wanted_peers, Reason.MEMBERS_MISSING)
        )
    if service is Service.NFS and "shared" in answer.said:
        return Member(node.name, "a shared folder")
    if (service, node.name) in backends:
        state = backends[service, node.name]
        return Member(node.name, state, *_verdict(state == "UP", Reason.NOT_IN_PROXY))
    if topology.managed(service) and node.cluster is not None and node.cluster in states:
        started = node.name in states[node.cluster].where(service)
        return Member(node.name, "started" if started else "stopped", *_verdict(started, Reason.RESOURCE_STOPPED))
    units = dict(line.split(" ", 1) for line in answer.said.get("units", "").splitlines() if " " in line)
    bad = [f"{unit} {units.get(unit, 'unknown')}" for unit in UNITS.get(service, ()) if units.get(unit) != "active"]
    if service not in UNITS:
        return Member(node.name, "not behind a proxy that answers", Health.UNKNOWN, Reason.NOT_IN_PROXY)
    return Member(node.name, ", ".join(bad) or "active", *_verdict(not bad, Reason.UNIT_STOPPED))


def _backends(topology: Topology, answers: Mapping[str, NodeAnswer]) -> dict[tuple[str, str], str]:
    """(service, node) to HAProxy's word, from the node that holds the service's VIP, for services that tell no more."""
    found: dict[tuple[str, str], str] = {}
    for vip in topology.vips:
        for answer in answers.values():
            if str(vip.ip) not in answer.said.get("addresses", "").split():
                continue
            for row in csv.DictReader(answer.said.get("haproxy", "").lstrip("# ").splitlines()):
                name, server = row.get("pxname") or "", row.get("svname") or ""
                if name in vip.services and server not in ("FRONTEND", "BACKEND"):
                    found[name, server] = row.get("status") or "unknown"
    return found


def _note(service: Service, answers: Mapping[str, NodeAnswer], nodes: tuple[Node, ...]) -> str:
    if service is not Service.GALERA:
        return ""
    sizes = set()
    for node in nodes:
        for line in answers[node.name].said.get("galera", "").splitlines():
            name, _, value = line.partition("\t")
            if name == "wsrep_cluster_size":
                sizes.add(value)
    return f"size {' and '.join(sorted(sizes))}" if sizes else "no cluster"


def _fencing(
    topology: Topology, states: Mapping[str, crm.ClusterState], proofs: Mapping[str, float]
) -> Iterator[FenceLine]:
    for cluster in topology.clusters:
        state = states.get(cluster.name)
        if state is None:
            continue
        devices = [one for one in state.resources if one.agent.startswith("stonith:")]
        started = bool(devices) and all(len(one.nodes) == 1 for one in devices)
        for node in fencing.targets(topology, cluster):
            yield FenceLine(
                node.name, len(devices), started, proofs.get(node.name), *_verdict(started, Reason.RESOURCE_STOPPED)
            )
