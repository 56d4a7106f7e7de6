"""Whether nova and cinder would place a new server and volume, and whether a lost compute's servers could be placed."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping
from dataclasses import replace

from halab.components.model.topology import Node, Topology
from halab.components.services import cinder_volume, cloud
from halab.components.variant import Service
from halab.fleet import records
from halab.fleet.model import Compute, Fleet, Provider
from halab.fleet.placing import MEMORY, VCPU, Placing, lacking, unavailable
from halab.screen.text import counted, listed
from halab.status.answers import CloudAnswer, NodeAnswer
from halab.status.assessment.daemons import restart
from halab.status.assessment.network import registered_chassis
from halab.status.model import REPAIR, Advice, Health, Member, Reason, Trouble

_SMALLEST = Counter({VCPU: cloud.SIZE["vcpus"], MEMORY: cloud.SIZE["ram"], "DISK_GB": cloud.SIZE["disk"]})
_DISABLED_TRAIT = "COMPUTE_STATUS_DISABLED"
_CLIENT = "env -- openstack"


def fleet_of(topology: Topology, answers: Mapping[str, NodeAnswer]) -> Fleet | None:
    """As the first database member has it that is in step with the others."""
    for node in topology.running(Service.GALERA):
        answer = answers[node.name]
        is_synced = answer.pairs("galera").get("wsrep_local_state_comment") == "Synced"
        if is_synced and (fleet := records.parse(answer.said.get("fleet", ""))):
            return fleet
    return None


def switched_off(topology: Topology, unit: str, node: Node, fleet: Fleet | None) -> Member | None:
    """The finding for a worker that its service gives no work, although it runs."""
    host = f"{topology.stack.cloud}@{cinder_volume.backend(topology)}" if unit == Service.VOLUME else node.name
    workers = fleet.workers if fleet else ()
    worker = next((worker for worker in workers if (worker.binary, worker.host) == (unit, host)), None)
    if worker is None:
        return None
    setting = f"{_CLIENT} {'compute' if worker.service == 'nova' else 'volume'} service set"
    if worker.forced_down:
        advice = Advice(f"{setting} --up {host} {unit}", "ends that, once it has cleaned up after its evacuations")
        return Member(node.name, f"{unit} is forced down in nova", Health.FAILED, Reason.FORCED_DOWN, unit, advice)
    if worker.disabled is None:
        return None
    state = f"{unit} is disabled in {worker.service}" + (f": {worker.disabled[:120]}" if worker.disabled else "")
    if worker.is_paused:
        advice = Advice(REPAIR, "enables it again")
        return Member(node.name, state, Health.FAILED, Reason.WORKER_PAUSED, unit, advice)
    advice = Advice(f"{setting} --enable {host} {unit}", "enables it, when your work is done")
    return Member(node.name, state, Health.FAILED, Reason.WORKER_DISABLED, unit, advice)


def unplaceable(topology: Topology, node: Node, fleet: Fleet | None, cloud_answer: CloudAnswer) -> Member | None:
    """Why a compute that runs and is enabled would get no server, unless users' own servers have filled it."""
    compute = fleet.computes.get(node.name) if fleet else None
    if fleet is None or compute is None:
        return None
    offered = cloud_answer.deciders.candidates
    if compute.provider and compute.mapped and offered is not None and compute.provider.id in offered:
        return None
    if (cause := _why_not_offered(topology, node, compute, fleet)) is None:
        return None
    return Member(node.name, cause[0], Health.FAILED, Reason.NOT_BUILDING, str(Service.COMPUTE), cause[1])


def _why_not_offered(topology: Topology, node: Node, compute: Compute, fleet: Fleet) -> tuple[str, Advice] | None:
    provider = compute.provider
    report_again = restart(node, Service.COMPUTE, "makes it report to placement at once; the instances keep running")
    if provider is None:
        if namesake := next((other for other in fleet.providers if other.host == node.name), None):
            command = f"{_CLIENT} resource provider show --allocations {namesake.id}"
            return "placement has another provider under its name", Advice(command, "shows it, to delete or rename it")
        return "placement has no resource provider for it", report_again
    if not compute.mapped:
        command = f"ssh {topology.running(Service.NOVA)[0].name} -- nova-manage cell_v2 discover_hosts --by-service"
        return "it is mapped to no cell of nova", Advice(command, "maps it again")
    if _DISABLED_TRAIT in provider.traits:
        return f"placement has it as disabled ({_DISABLED_TRAIT}), although nova does not", report_again
    if resource := lacking(provider, Counter(), _SMALLEST):
        return f"its inventory in placement has no {resource} for the smallest server", report_again
    leaked = sorted(_leaked(provider, fleet), key=lambda name: (-provider.allocations[name].get(MEMORY, 0), name))
    owned = sum((Counter(held) for name, held in provider.allocations.items() if name not in leaked), Counter[str]())
    if lacking(provider, provider.used, _SMALLEST) and not lacking(provider, owned, _SMALLEST):
        advice = Advice(f"{_CLIENT} resource provider allocation delete {leaked[0]}", "frees the largest of them")
        return f"placement has it filled with {counted(len(leaked), 'allocation')} of no server", advice
    return None


def _leaked(provider: Provider, fleet: Fleet) -> set[str]:
    return provider.allocations.keys() & fleet.leaked


def obstacle(
    topology: Topology, service: Service, fleet: Fleet | None, cloud_answer: CloudAnswer
) -> tuple[str, Advice] | None:
    """Why the service as a whole would build nothing, although its members work."""
    if service is Service.NOVA and fleet and fleet.disabled_cells:
        command = f"ssh {topology.running(service)[0].name} -- nova-manage cell_v2 update_cell --enable --cell_uuid"
        cell = fleet.disabled_cells[0]
        return f"its cell {cell} is disabled", Advice(f"{command} {cell}", "then restart the units nova-scheduler")
    if service is not Service.VOLUME:
        return None
    pools, default_type = cloud_answer.deciders.pools, cloud_answer.deciders.default_type
    list_pools = Advice(f"{_CLIENT} volume backend pool list --long", "shows what the scheduler knows")
    show_type = Advice(f"{_CLIENT} volume type list --long", "shows the types and their properties")
    if isinstance(default_type, str):
        return f"cinder has no default volume type ({default_type})", show_type
    if pools is None:
        return None
    usable = [pool for pool in pools.values() if pool.get("backend_state") != "down"]
    if not usable:
        return "cinder's scheduler knows no pool that is up", list_pools
    backend = (default_type or {}).get("volume_backend_name")
    if backend and not backend.startswith("<") and all(pool.get("volume_backend_name") != backend for pool in usable):
        return f"the default volume type asks for the backend {backend[:60]!r}, which no pool has", show_type
    return None


def full(topology: Topology, fleet: Fleet | None, cloud_answer: CloudAnswer) -> Iterator[str]:
    """What users' own servers and volumes have used up."""
    taking = [compute for compute in fleet.computes.values() if not unavailable(compute)] if fleet else []
    is_leaking = fleet is not None and any(_leaked(compute.provider, fleet) for compute in taking if compute.provider)
    if (
        taking
        and not is_leaking
        and all(compute.provider and lacking(compute.provider, compute.provider.used, _SMALLEST) for compute in taking)
    ):
        yield "no compute has room for another server"
    if fleet and len(taking) == len(fleet.computes) > 1:
        yield from _without_refuge(topology, fleet)
    pools = cloud_answer.deciders.pools or {}
    free = [pool.get("free_capacity_gb") for pool in pools.values()]
    if free and all(isinstance(gibibytes, int | float) and gibibytes < 1 for gibibytes in free):
        yield "no pool of cinder has room for another volume"


def _without_refuge(topology: Topology, fleet: Fleet) -> Iterator[str]:
    for name in fleet.computes:
        if not fleet.on(name):
            continue
        placing = Placing(fleet, topology)
        if stuck := [move for server in placing.on(name) if (move := placing.move(server)).obstacle]:
            yield f"if {name} were lost, {counted(len(stuck), 'server')} would have nowhere to go: {stuck[0].obstacle}"


def troubles(topology: Topology, answers: Mapping[str, NodeAnswer], fleet: Fleet | None) -> Iterator[Trouble]:
    """The nodes that are gone, and the servers that a compute which is out of service leaves without a refuge."""
    if fleet is None:
        return
    yield from _former_nodes(topology, answers, fleet)
    computes = {name: compute for name, compute in fleet.computes.items() if not records.is_former_node(topology, name)}
    if any(compute.worker.disabled is not None for compute in computes.values()):
        for line in _without_refuge(topology, replace(fleet, computes=computes)):
            yield Trouble(line, Reason.NO_SUCCESSOR, subject=str(Service.COMPUTE))


def _former_nodes(topology: Topology, answers: Mapping[str, NodeAnswer], fleet: Fleet) -> Iterator[Trouble]:
    lists: dict[str, list[str]] = {}
    known = [(worker.host, worker.service) for worker in fleet.workers]
    known += [(provider.host, "placement") for provider in fleet.providers]
    known += [(name, "OVN") for name in registered_chassis(topology, answers)]
    for host, service in dict.fromkeys(known):
        if records.is_former_node(topology, host):
            lists.setdefault(host, []).append(service)
    for host, services in sorted(lists.items()):
        servers = f", with {counted(len(fleet.on(host)), 'server')}" if fleet.on(host) else ""
        yield Trouble(
            f"{host} is no node of the stack, but is still known to {listed(services)}{servers}", Reason.FORMER_NODE
        )
