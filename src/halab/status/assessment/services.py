"""The health of each service, from that of its members."""

from __future__ import annotations

from collections.abc import Mapping

from halab.components.model.topology import TIE_BREAKERS, Topology
from halab.components.own.programs import PROJECTS
from halab.components.variant import SINGLETONS, Service
from halab.components.variant.releases import CORE, DEBIAN
from halab.fleet.model import Fleet
from halab.status.answers import CloudAnswer, NodeAnswer
from halab.status.assessment import crm, proxies, scheduling
from halab.status.assessment.members import Evidence
from halab.status.model import Health, Member, Reason, ServiceLine
from halab.status.polling.script import core_units

#: Clients do not notice that these are gone, until something else fails.
_PRECAUTIONS = (*TIE_BREAKERS, Service.EVACUATOR)
#: Why a member of a service that runs on one node at a time may be waiting for its turn.
_IDLE = (Reason.RESOURCE_STOPPED, Reason.RESOURCE_FAILED, Reason.BANNED, Reason.UNIT_STOPPED)


def service_line(
    topology: Topology,
    service: Service,
    answers: Mapping[str, NodeAnswer],
    states: Mapping[str, crm.ClusterState],
    cloud: CloudAnswer,
    fleet: Fleet | None,
) -> ServiceLine:
    proxy = proxies.proxy(topology, service, answers)
    members = tuple(
        Evidence(topology, service, node, answers, states.get(node.cluster or ""), cloud, proxy, fleet).member()
        for node in topology.running(service)
    )
    health, note = _health(members), ""
    reason = min((one.reason for one in members if one.reason), key=list(Reason).index, default=None)
    if service in SINGLETONS:
        members, health, reason, note = _singleton(members, health, reason)
    elif service is Service.GALERA:
        statuses = [answers[one.node].pairs("galera") for one in members]
        sizes = sorted({one["wsrep_cluster_size"] for one in statuses if one.get("wsrep_cluster_status") == "Primary"})
        note = f"size {' and '.join(sizes)}" if sizes else ""
        if not sizes and health is Health.FAILED and not any(one.reason is Reason.PROCESS_FROZEN for one in members):
            reason, note = Reason.NO_PRIMARY, "no primary component"
    if proxy.queued:
        note = f"{proxy.queued} {'request waits' if proxy.queued == 1 else 'requests wait'} in HAProxy's queue"
        if health is Health.HEALTHY:
            health, reason = Health.DEGRADED, Reason.QUEUE
    advice = None
    if health.serves and (obstacle := scheduling.obstacle(topology, service, fleet, cloud)):
        health, reason, (note, advice) = Health.FAILED, Reason.NOT_BUILDING, obstacle
    if health is Health.HEALTHY and (undecided := cloud.undecided.get(service)):
        health, reason, note = undecided.health, undecided.reason, undecided.text
    if endpoint := cloud.endpoints.get(service):
        health, reason, note = Health.FAILED, endpoint.reason, endpoint.text
    if service in _PRECAUTIONS and not health.serves:
        health = Health.DEGRADED
    how = "Pacemaker" if topology.managed(service) else "systemd"
    return ServiceLine(
        service, how, members, note, health, reason, proxy.queued, _releases(service, members, answers), advice
    )


def _releases(
    service: Service, members: tuple[Member, ...], answers: Mapping[str, NodeAnswer]
) -> dict[str, tuple[str, ...]]:
    """A node whose units run different releases is listed under each. The other projects have only Debian's."""
    if service.partition("-")[0] in PROJECTS - CORE.keys():
        serving = tuple(member.node for member in members if member.health.serves)
        return {DEBIAN.name: serving} if serving else {}
    nodes: dict[str, dict[str, None]] = {}
    for member in members:
        builds = answers[member.node].pairs("builds")
        for unit in builds.keys() & core_units(service):
            release = DEBIAN.name if builds[unit] == "debian" else builds[unit].partition("-")[0]
            nodes.setdefault(release, {})[member.node] = None
    return {release: tuple(nodes[release]) for release in sorted(nodes)}


def _health(members: tuple[Member, ...]) -> Health:
    """A service also fails if one of its workers runs on none of the members that answer."""
    if all(one.health is Health.HEALTHY for one in members):
        return Health.HEALTHY
    lacking = {one.unit for one in members if one.health.serves}
    if "" in lacking or len(lacking) > 1:
        return Health.DEGRADED
    return Health.UNKNOWN if any(one.health is Health.UNKNOWN for one in members) else Health.FAILED


def _singleton(
    members: tuple[Member, ...], health: Health, reason: Reason | None
) -> tuple[tuple[Member, ...], Health, Reason | None, str]:
    """A service that runs on one node at a time: the other members are healthy while they wait."""
    busy = [one for one in members if one.health.serves or (one.unit and one.reason not in _IDLE)]
    if not busy:
        return members, health, reason, ""
    members = tuple(Member(one.node, "waits") if one.reason in _IDLE and one not in busy else one for one in members)
    if len(busy) > 1:
        return members, Health.FAILED, Reason.ACTIVE_TWICE, f"runs on {' and '.join(one.node for one in busy)} at once"
    reason = busy[0].reason or next((one.reason for one in members if one.reason), None)
    return members, Health.DEGRADED if reason and busy[0].health.serves else busy[0].health, reason, ""
