"""Whether the clusters and the workers' queues would survive the loss of any one member."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from halab.components.cluster import fencing
from halab.components.model.topology import Cluster, Topology
from halab.components.variant import Service
from halab.debug import ignoring
from halab.screen.text import counted, listed
from halab.status.answers import NodeAnswer
from halab.status.assessment import crm
from halab.status.assessment.clusters import own_resources
from halab.status.model import Advice, Reason, Trouble
from halab.status.polling import calls

#: The fewest replicas with which a quorum queue survives the loss of one.
_REPLICAS = 3


def troubles(
    topology: Topology, cluster: Cluster, state: crm.ClusterState | None, answers: Mapping[str, NodeAnswer]
) -> Iterator[Trouble]:
    yield from _fence_daemons(topology, cluster, answers)
    members = {member.name for member in cluster.members}
    # Where a member is missing or nothing is supervised, the cloud is degraded for that.
    if state and not state.maintenance and all(node.health == "online" for node in state.nodes if node.name in members):
        for member in cluster.members:
            with ignoring(ValueError):
                after = crm.parse(answers[member.name].said.get("after loss", ""))
                yield from _without_successor(topology, cluster, member.name, state, after)


def thin_queues(topology: Topology, answers: Mapping[str, NodeAnswer]) -> Iterator[Trouble]:
    """The workers' queues that would lose their majority with one broker."""
    brokers = topology.voters(Service.RABBITMQ)
    listings = {broker.name: answers[broker.name].said.get("replicas") for broker in brokers}
    if len(brokers) < _REPLICAS or not all(listings.values()):
        return
    for account in calls.ACCOUNTS:
        for callee in calls.callees(topology, account, lambda node, unit: True):
            queue = f"queue '{callee.queue}' in vhost '{account.host}'"
            holders = [name for name, listing in listings.items() if queue in (listing or "")]
            if 0 < len(holders) < _REPLICAS:
                lacking = next(name for name in listings if name not in holders)
                advice = Advice(
                    f"ssh {lacking} -- rabbitmq-queues grow rabbit@{lacking} all", "adds the replicas there"
                )
                replicas = counted(len(holders), "replica")
                text = f"if {holders[0]} were lost, RabbitMQ's {queue} would stop: it has {replicas}"
                yield Trouble(text, Reason.NO_SUCCESSOR, lacking, Service.RABBITMQ, advice)
                break


def _fence_daemons(topology: Topology, cluster: Cluster, answers: Mapping[str, NodeAnswer]) -> Iterator[Trouble]:
    for device in fencing.devices(topology, cluster):
        listings = {member.name: answers[member.name].said.get(f"fence {device.id}") for member in cluster.members}
        silent = [name for name, listing in listings.items() if listing is not None and not listing.strip()]
        if silent:
            daemon = f"the fence daemon{f' of {device.host.name}' if device.host else ''}"
            text = f"cluster {cluster.name}: {listed(silent)} could fence no node: {daemon} does not answer"
            advice = Advice("up --repair", "starts the daemon, and restores the members' key")
            yield Trouble(text, Reason.FENCE_UNREACHABLE, silent[0], device.id, advice)


def _without_successor(
    topology: Topology, cluster: Cluster, lost: str, now: crm.ClusterState, after: crm.ClusterState
) -> Iterator[Trouble]:
    if not after.nodes:
        return
    # A remote node's connection is barred from a member for some seconds after each failure there.
    retried = {failure.resource for failure in now.failures} & {node.name for node in cluster.remotes}
    for resource in sorted(own_resources(topology, cluster) - retried):
        others = _possible_nodes(topology, cluster, resource) - {lost}
        instances = [instance for instance in now.resources if instance.id == resource]
        if not others or not now.where(resource) or after.where(resource) or not all(one.managed for one in instances):
            continue
        names = {resource, *(instance.clone for instance in instances)}
        bans = sorted({ban.constraint for ban in now.bans if ban.resource in names and ban.node in others})
        text = f"if {lost} were lost, {resource} would run nowhere"
        if bans:
            advice = Advice(
                f"ssh {lost} -- pcs constraint delete {' '.join(bans)}", "lifts the bans, if they are forgotten"
            )
            yield Trouble(f"{text}: it is banned by {listed(bans)}", Reason.BANNED, lost, resource, advice)
        else:
            command = f"ssh {lost} -- 'crm_resource --constraints --resource {resource}; crm_mon -1 --failcounts'"
            advice = Advice(command, "shows the constraints and the failures that keep it from the other members")
            yield Trouble(text, Reason.NO_SUCCESSOR, lost, resource, advice)


def _possible_nodes(topology: Topology, cluster: Cluster, resource: str) -> set[str]:
    """The members on which the stack lets it run."""
    for vip in topology.vips:
        if vip.resource == resource:
            return set(vip.nodes)
    with_service = {member.name for member in cluster.members if resource in member.services}
    return with_service or {member.name for member in cluster.members}
