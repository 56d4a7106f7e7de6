"""The health of the nodes, of their Pacemaker clusters and of fencing."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping

from halab.components.cluster import fencing
from halab.components.model.topology import Cluster, Node, Topology
from halab.components.variant import Membership
from halab.debug import ignoring
from halab.status.answers import UNREACHABLE, NodeAnswer
from halab.status.assessment import crm
from halab.status.model import FenceLine, Health, NodeLine, Reason, Trouble

_HELD = {"standby": Reason.STANDBY, "maintenance": Reason.MAINTENANCE}


def _view(answer: NodeAnswer) -> crm.ClusterState | None:
    with ignoring(ValueError):
        state = crm.parse(answer.said.get("crm", ""))
        # Without a cluster, crm_mon prints XML that has only its error.
        return state if state.nodes else None
    return None


def states(topology: Topology, answers: Mapping[str, NodeAnswer]) -> dict[str, crm.ClusterState]:
    """Each cluster as one of its members sees it: one with quorum, if any."""
    found = {}
    for cluster in topology.clusters:
        seen = [state for member in cluster.members if (state := _view(answers[member.name]))]
        if seen:
            found[cluster.name] = next((state for state in seen if state.quorum), seen[0])
    return found


def node_line(node: Node, answer: NodeAnswer, state: crm.ClusterState | None) -> NodeLine:
    """`state`: its cluster's, if that is known."""
    known = {one.name: one.health for one in state.nodes} if state else {}
    cluster = "" if node.cluster is None else known.get(node.name, "unknown")
    # Pacemaker also shows a remote node in maintenance while its connection resource is unmanaged, for any reason.
    inherited = state is not None and any(one.id == node.name and not one.managed for one in state.resources)
    up = answer.said.get("up", "").strip()
    failed = tuple(answer.pairs("failed"))
    health, reason = Health.DEGRADED, None
    if answer.silence:
        health, reason = Health.UNKNOWN if answer.silence in UNREACHABLE else Health.FAILED, answer.silence
    elif answer.timed_out("crm"):
        cluster, health, reason = "unknown", Health.UNKNOWN, Reason.CLUSTER_TIMEOUT
    elif node.membership is Membership.FULL and _view(answer) is None:
        cluster, reason = "stopped", Reason.CLUSTER_STOPPED
    elif cluster not in ("", "online") and not (cluster == "maintenance" and inherited):
        health, reason = Health.DEGRADED if state else Health.UNKNOWN, _HELD.get(cluster, Reason.NODE_OFFLINE)
    elif failed:
        reason = Reason.UNIT_FAILED
    return NodeLine(
        name=node.name,
        vm=answer.vm,
        cluster=cluster,
        up=int(up) if up.isdigit() else None,
        failed_units=failed,
        problem=answer.problem,
        health=health if reason else Health.HEALTHY,
        reason=reason,
    )


def own_resources(topology: Topology, cluster: Cluster) -> frozenset[str]:
    """The ids of halab's primitives. The user's own resources do not count for the cloud's health."""
    members = {node.name for node in cluster.members}
    vips = (vip.resource for vip in topology.vips if set(vip.nodes) <= members)
    services = (service for node in cluster.members for service in node.services if topology.managed(service))
    devices = (device.id for device in fencing.devices(topology, cluster))
    return frozenset((*devices, *vips, *services, *(node.name for node in cluster.remotes)))


def problems(topology: Topology, cluster: Cluster, state: crm.ClusterState | None) -> Iterator[Trouble]:
    """The settings and states of a cluster that keep it from supervising halab's resources."""
    name, first = f"cluster {cluster.name}", cluster.members[0].name
    if state is None:
        yield Trouble(f"{name}: no member reports its state", Reason.NO_QUORUM, first, cluster.name)
        return
    node = state.dc or first
    if not state.quorum:
        yield Trouble(f"{name}: no quorum", Reason.NO_QUORUM, node, cluster.name)
    if not state.fencing:
        yield Trouble(f"{name}: fencing is off (stonith-enabled=false)", Reason.FENCING_OFF, node, cluster.name)
    elif not _started(state, (device.id for device in fencing.devices(topology, cluster))):
        yield Trouble(f"{name}: its fence devices are not started", Reason.RESOURCE_STOPPED, node, cluster.name)
    if state.stopped:
        yield Trouble(f"{name}: stop-all-resources=true", Reason.DISABLED, node, cluster.name)
    if state.maintenance:
        text = f"{name}: nothing is supervised (maintenance-mode=true)"
        yield Trouble(text, Reason.MAINTENANCE, node, cluster.name)
        return
    own, found = own_resources(topology, cluster), dict[str, Trouble]()
    in_maintenance = {one.name for one in state.nodes if one.health == "maintenance"}
    for one in state.resources:
        id_ = one.clone or one.id
        if one.id not in own or in_maintenance & set(one.nodes):
            continue
        if one.disabled:
            found[id_] = Trouble(f"{id_} is disabled (target-role=Stopped)", Reason.DISABLED, node, id_)
        elif not one.managed:
            setting = "maintenance=true" if one.maintenance else "is-managed=false"
            found[id_] = Trouble(f"{id_} is not managed ({setting})", Reason.UNMANAGED, node, id_)
    yield from found.values()
    if missing := sorted(own - {one.id for one in state.resources}):
        yield Trouble(f"{name} lacks the resources {', '.join(missing)}", Reason.RESOURCE_MISSING, node, cluster.name)


def history(state: crm.ClusterState) -> Iterator[str]:
    """The failures that Pacemaker remembers."""
    for one in state.failures:
        yield f"{one.operation} failed on {one.node}{f' at {one.time}' if one.time else ''}: {one.reason}"


def own_failures(topology: Topology, cluster: Cluster, state: crm.ClusterState) -> list[tuple[str, str]]:
    """Resource and node of the failure records of halab's resources."""
    own = own_resources(topology, cluster)
    return sorted({(one.resource, one.node) for one in state.failures if one.resource in own})


def outdated(topology: Topology, cluster: Cluster, state: crm.ClusterState) -> list[tuple[str, str]]:
    """The `own_failures` of resources that run again, there or in its place."""

    def runs_again(resource: str, node: str) -> bool:
        instances = [one for one in state.resources if one.id == resource]
        running = [one for one in instances if one.nodes and not one.failed]
        return bool(running) and (running == instances or any(node in one.nodes for one in running))

    return [record for record in own_failures(topology, cluster, state) if runs_again(*record)]


def _started(state: crm.ClusterState, devices: Iterable[str]) -> bool:
    return all(len(state.where(device)) == 1 for device in devices)


def fence_lines(
    topology: Topology, cluster: Cluster, state: crm.ClusterState | None, proofs: Mapping[str, float]
) -> Iterator[FenceLine]:
    for node, levels in fencing.levels(topology, cluster).items():
        devices = [device for ids in levels.values() for device in ids]
        started = state is not None and _started(state, devices)
        verdict: tuple[Health, Reason | None, str] = (Health.HEALTHY, None, "started")
        if state is None:
            verdict = (Health.UNKNOWN, Reason.NOT_CHECKED, "unknown")
        elif not state.fencing:
            verdict = (Health.FAILED, Reason.FENCING_OFF, "off")
        elif not started:
            verdict = (Health.FAILED, Reason.RESOURCE_STOPPED, "not started")
        yield FenceLine(node, len(devices), started, proofs.get(node), *verdict)
