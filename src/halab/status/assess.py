"""From the answers of one poll to a report."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import replace

from halab.backend.kinds import NodeKind
from halab.components.model.topology import Topology
from halab.status.answers import CloudAnswer, NodeAnswer
from halab.status.assessment import (
    clusters,
    instances,
    network,
    neutron,
    next_loss,
    proxies,
    scheduling,
    services,
    stuck,
)
from halab.status.assessment.members import frozen_units
from halab.status.limits import limits
from halab.status.model import Reason, Report, Trouble


def report(
    topology: Topology,
    answers: Mapping[str, NodeAnswer],
    proofs: Mapping[str, float],
    cloud: CloudAnswer | None = None,
    *,
    kind: NodeKind = NodeKind.KVM,
) -> Report:
    """`proofs`: node to the seconds of the last proof of its fencing."""
    states, cloud = clusters.states(topology, answers), cloud or CloudAnswer()
    known = [(cluster, states.get(cluster.name)) for cluster in topology.clusters]
    settings = (trouble for cluster, state in known for trouble in clusters.problems(topology, cluster, state))
    fleet = scheduling.fleet_of(topology, answers)
    networks = neutron.records(topology, answers)
    return Report(
        stack=topology.stack.name,
        nodes=tuple(
            replace(
                clusters.node_line(one, answers[one.name], states.get(one.cluster or "")),
                host=topology.placement.get(one.name, ""),
            )
            for one in topology.nodes
        ),
        vips=tuple(proxies.vip_line(vip, answers, cloud) for vip in topology.vips),
        services=tuple(
            services.service_line(topology, service, answers, states, cloud, fleet)
            for service in topology.stack.services
            if topology.running(service)
        ),
        fencing=tuple(line for one, state in known for line in clusters.fence_lines(topology, one, state, proofs)),
        clusters=tuple(f"{name}: quorum, coordinator {state.dc}" for name, state in states.items() if state.quorum),
        problems=(
            *settings,
            *_bad_links(answers),
            *_frozen(topology, answers),
            *cloud.stranded,
            *instances.lost_kvm(topology, answers),
            *network.paths(topology, answers),
            *neutron.troubles(topology, answers, networks),
            *next_loss.thin_queues(topology, answers),
            *scheduling.troubles(topology, answers, fleet),
            *(trouble for cluster, state in known for trouble in next_loss.troubles(topology, cluster, state, answers)),
        ),
        limits=limits(topology, kind),
        history=tuple(line for state in states.values() for line in clusters.history(state)),
        virtualization=tuple(instances.virtualization(topology, answers)),
        stuck=stuck.resources(answers.values()),
        full=(*scheduling.full(topology, fleet, cloud), *neutron.full(networks)),
    )


def _bad_links(answers: Mapping[str, NodeAnswer]) -> Iterator[Trouble]:
    for node, answer in answers.items():
        if why := answer.said.get("link", "").strip():
            yield Trouble(f"{node} keeps out of its clusters: {why}", Reason.LINK_BAD, node)


def _frozen(topology: Topology, answers: Mapping[str, NodeAnswer]) -> Iterator[Trouble]:
    """Hung processes that belong to no service of the stack, such as corosync or libvirtd."""
    for node in topology.nodes:
        answer = answers[node.name]
        named = {unit for service in node.services for unit in frozen_units(service, answer)}
        for unit in sorted(answer.pairs("frozen").keys() - named):
            yield Trouble(f"{node.name}: {unit} hangs: a signal stopped it", Reason.PROCESS_FROZEN, node.name, unit)
