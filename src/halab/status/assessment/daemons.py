"""What the daemons of a member have answered to daemons.sh, and to calls over RPC."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from halab.components.model.topology import Node, Topology
from halab.components.variant import Service
from halab.status.answers import CloudAnswer, NodeAnswer
from halab.status.model import REPAIR, Advice, Health, Member, Reason

_EXPORTS = {Service.VOLUME: "/var/lib/cinder/mnt", Service.BACKUP: "/var/lib/cinder/backup"}
_LIBVIRT_SOCKETS = "libvirtd.socket libvirtd-tls.socket"


def restart(node: Node, unit: str, why: str = "makes it connect again") -> Advice:
    return Advice(f"ssh {node.name} -- systemctl restart {unit}", why)


def failed(node: Node, unit: str, asked: str, line: str | None, advice: Advice | None = None) -> Member | None:
    """The finding for a line of `answer` in daemons.sh, if the daemon has given none. `asked` names the daemon."""
    if line == "timeout":
        return Member(node.name, f"{asked} does not answer in time", Health.UNKNOWN, Reason.TIMEOUT, unit, advice)
    if line is None or not line.startswith("error:"):
        return None
    state = f"{asked} does not answer: {line.removeprefix('error:').strip().removeprefix('error: ')[:120]}"
    return Member(node.name, state, Health.FAILED, Reason.REQUEST_FAILED, unit, advice)


def findings(
    topology: Topology, service: Service, node: Node, answers: Mapping[str, NodeAnswer], cloud: CloudAnswer
) -> Iterator[Member | None]:
    """Causes come before their effects. The service's units run."""
    answer = answers[node.name]
    if service is Service.COMPUTE:
        yield from _libvirt(node, answer)
    elif service is Service.NOVA:
        yield failed(node, "nova-metadata", "nova-metadata", answer.pairs("metadata").get("nova-metadata"))
    elif service is Service.KEEPALIVED:
        yield _vrrp(topology, node, answer)
    elif service is Service.GARBD:
        yield _arbitrator(topology, node, answers)
    elif service.facts.answers:
        yield _own(service, node, answer)
    elif service in _EXPORTS:
        yield _exports(service, node, answer)
    for unit in service.units:
        reply = cloud.calls.get((unit, node.name))
        shared = cloud.calls.get((unit, ""))
        for outcome in (reply, shared):
            if outcome and outcome.reason:
                advice = restart(node, unit, "makes it declare its queues and read them again")
                yield Member(node.name, f"{unit} {outcome.text}", outcome.health, outcome.reason, unit, advice)


def _libvirt(node: Node, answer: NodeAnswer) -> Iterator[Member | None]:
    said = answer.pairs("libvirt")
    start = Advice(REPAIR, "starts libvirt if it is stopped, and then nova takes the compute back")
    is_hung = said.get("libvirtd") == "timeout"
    advice = restart(node, "libvirtd", "the instances keep running") if is_hung else start
    yield failed(node, "libvirtd", "libvirt", said.get("libvirtd"), advice)
    advice = Advice(
        f"ssh {node.name} -- 'systemctl stop libvirtd; systemctl start {_LIBVIRT_SOCKETS} libvirtd'",
        "opens the port again; the instances keep running",
    )
    yield failed(node, "libvirtd", "libvirt's port for live migrations", said.get("migration"), advice)


def _vrrp(topology: Topology, node: Node, answer: NodeAnswer) -> Member | None:
    if "vrrp" not in answer.said:
        return None
    states = answer.pairs("vrrp")
    for vip in topology.vips:
        state = states.get(vip.name, "absent")
        if node.name in vip.nodes and state not in ("MASTER", "BACKUP"):
            text = f"it would not take the VIP {vip.name}: its VRRP instance is {state}"
            advice = Advice(f"logs {node.name} --unit keepalived", "shows the check or the interface that has failed")
            return Member(node.name, text, Health.FAILED, Reason.NO_SUCCESSOR, "keepalived", advice)
    return None


def _arbitrator(topology: Topology, node: Node, answers: Mapping[str, NodeAnswer]) -> Member | None:
    """Among the addresses of a component's members, that of an arbitrator is empty."""
    views = [answers[member.name].pairs("galera") for member in topology.running(Service.GALERA)]
    components = [view["wsrep_incoming_addresses"].split(",") for view in views if "wsrep_incoming_addresses" in view]
    if not components or any("" in addresses for addresses in components):
        return None
    state = "it runs, but has no vote: no database member counts it"
    return Member(node.name, state, Health.FAILED, Reason.NOT_SYNCED, "garb")


def _own(service: Service, node: Node, answer: NodeAnswer) -> Member | None:
    said = answer.said.get(service, "works").strip()
    if said == "works":
        return None
    advice = Advice(f"logs {node.name} --unit {service}", "shows what it has tried")
    return Member(node.name, said or "refuses requests", Health.FAILED, Reason.REQUEST_FAILED, str(service), advice)


def _exports(service: Service, node: Node, answer: NodeAnswer) -> Member | None:
    section = f"exports {_EXPORTS[service]}"
    if answer.timed_out(section):
        return Member(node.name, "its export does not answer", Health.UNKNOWN, Reason.TIMEOUT, str(service))
    for folder in answer.said.get(section, "").split():
        why = "shows the mount's options and the folder's owner, which must be cinder"
        advice = Advice(f"ssh {node.name} -- 'findmnt {folder}; ls -ld {folder}'", why)
        return Member(
            node.name, f"cannot write to {folder}", Health.FAILED, Reason.STORE_READ_ONLY, str(service), advice
        )
    return None
