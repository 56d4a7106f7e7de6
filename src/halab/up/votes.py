"""Which members of a running cloud count towards its quorums, for commands that are about to take one away."""

from __future__ import annotations

from halab.admission import impact
from halab.components.model.topology import TIE_BREAKERS, Topology
from halab.components.variant import Service
from halab.status import Report


def lost_quorums(topology: Topology, node: str, report: Report) -> list[str]:
    """A line for each cluster or service that would have no quorum without the node."""
    return impact.short_of_votes(topology, node, working(topology, report))


def working(topology: Topology, report: Report) -> dict[str, frozenset[str]]:
    """The nodes whose votes count now, by the name of their cluster or service."""
    online = frozenset(node.name for node in report.nodes if node.cluster == "online")
    voters = {cluster.name: online & {member.name for member in cluster.members} for cluster in topology.clusters}
    for service in (Service.OVN, Service.CEPH):
        voters[service] = report.serving(service)
    for tie_breaker, service in TIE_BREAKERS.items():
        voters[service] = report.serving(service) | report.serving(tie_breaker)
    return voters
