"""Reads a fleet from the services' databases. Pure.

The APIs would need several requests for each compute and each server, and would not show one moment.
"""

from __future__ import annotations

import json
import re
from collections import defaultdict
from collections.abc import Mapping, Sequence
from typing import Any

from halab.access.console import plain
from halab.components.model.topology import Topology, role_of
from halab.components.recipes.observing import WorkerTable
from halab.components.services.registry import declared
from halab.components.variant import Role, Service
from halab.fleet.model import Compute, Fleet, Group, Inventory, Migration, Provider, Server, Worker

_LATELY = "UTC_TIMESTAMP() - INTERVAL 2 MINUTE"
_SPEC = """JSON_EXTRACT(spec, '$."nova_object.data".{}')"""
_EXTRA_SPECS = _SPEC.format('flavor."nova_object.data".extra_specs')
_ENDED = ("completed", "confirmed", "reverted", "cancelled", "error", "failed", "done")
#: The fields and the source of each kind of row about nova. Users' text is hexadecimal, and so stays on its line.
_NOVA_ROWS: Mapping[str, tuple[str, str]] = {
    "node": ("host, uuid", "nova.compute_nodes WHERE deleted = 0"),
    "mapped": ("host", "nova_api.host_mappings"),
    "cell": ("uuid", "nova_api.cell_mappings WHERE disabled"),
    "zone": (
        "host, HEX(value)",
        "nova_api.aggregate_hosts JOIN nova_api.aggregate_metadata USING (aggregate_id) "
        "WHERE `key` = 'availability_zone'",
    ),
    "server": (
        f"uuid, HEX(display_name), host, vm_state, task_state, HEX({_SPEC.format('availability_zone')}), "
        f"HEX({_EXTRA_SPECS})",
        "nova.instances LEFT JOIN nova_api.request_specs ON instance_uuid = uuid WHERE deleted = 0",
    ),
    "member": (
        "instance_uuid, uuid, policy, HEX(rules)",
        "nova_api.instance_group_member JOIN nova_api.instance_group_policy USING (group_id) "
        "JOIN nova_api.instance_groups AS server_groups ON server_groups.id = group_id",
    ),
    "migration": (
        "uuid, instance_uuid, source_compute, dest_compute, status",
        f"nova.migrations WHERE deleted = 0 AND status NOT IN {_ENDED}",
    ),
    # A claim is made before its server is, and released after its server or migration has ended.
    "claimant": (
        "uuid",
        "(SELECT instance_uuid AS uuid FROM nova_api.build_requests "
        f"UNION SELECT uuid FROM nova.instances WHERE deleted_at > {_LATELY} "
        f"UNION SELECT uuid FROM nova.migrations WHERE updated_at > {_LATELY}) AS claimants",
    ),
    "provider": ("id, uuid, HEX(name)", "placement.resource_providers"),
    "inventory": (
        "resource_provider_id, name, total, reserved, allocation_ratio, max_unit",
        "placement.inventories JOIN placement.resource_classes AS classes ON classes.id = resource_class_id",
    ),
    "traits": (
        "resource_provider_id, GROUP_CONCAT(name)",
        "placement.resource_provider_traits JOIN placement.traits ON traits.id = trait_id "
        "GROUP BY resource_provider_id",
    ),
    "allocation": (
        "resource_provider_id, consumer_id, name, used",
        "placement.allocations JOIN placement.resource_classes AS classes ON classes.id = resource_class_id",
    ),
}
_END = "end"
_NODE_NAME = re.compile(r"[a-z-]+-[1-9][0-9]*")

_Rows = Mapping[str, Sequence[Sequence[Any]]]


def query(topology: Topology) -> str:
    """The SQL for `mysql --raw --skip-column-names` on a database member; "" for a cloud without such services."""
    tables = (table for table in declared(WorkerTable) if topology.running(table.service))
    kinds = {str(table.service): (table.fields, table.source) for table in tables}
    if topology.running(Service.NOVA):
        kinds |= _NOVA_ROWS
    statements = [f"SELECT JSON_ARRAY('{kind}', {fields}) FROM {source};" for kind, (fields, source) in kinds.items()]
    if not statements:
        return ""
    return f"START TRANSACTION WITH CONSISTENT SNAPSHOT; {' '.join(statements)} SELECT '{_END}';"


def parse(output: str) -> Fleet | None:
    """None for an answer that is not complete."""
    *lines, last = output.strip().splitlines() or [""]
    if last != _END:
        return None
    rows: dict[str, list[list[Any]]] = defaultdict(list)
    for line in lines:
        kind, *fields = json.loads(line)
        rows[kind].append(fields)
    services = (str(table.service) for table in declared(WorkerTable))
    workers = tuple(_worker(service, *row) for service in services for row in rows[service])
    providers = _providers(rows)
    migrations = tuple(Migration(*(field or "" for field in row)) for row in rows["migration"])
    servers = _servers(rows, providers)
    consumers = {*(server.id for server in servers), *(migration.id for migration in migrations)}
    consumers |= {claimant for (claimant,) in rows["claimant"]}
    return Fleet(
        computes=_computes(rows, workers, providers),
        servers=servers,
        migrations=migrations,
        workers=workers,
        providers=providers,
        leaked=frozenset(consumer for provider in providers for consumer in provider.allocations) - consumers,
        disabled_cells=tuple(cell for (cell,) in rows["cell"]),
    )


def is_former_node(topology: Topology, host: str) -> bool:
    """Whether it is named like a node, and the stack has no such node. A user's own workers have other names."""
    is_named_like_one = bool(_NODE_NAME.fullmatch(host)) and role_of(host) in set(Role)
    return is_named_like_one and all(node.name != host for node in topology.nodes)


def _text(hexadecimal: str | None) -> str:
    return bytes.fromhex(hexadecimal or "").decode(errors="replace")


def _printable(hexadecimal: str | None) -> str:
    return " ".join(plain(_text(hexadecimal)).split())


def _worker(
    service: str, id_: object, host: str, binary: str, disabled: int, reason: str, forced_down: int, silence: int | None
) -> Worker:
    why_disabled = _printable(reason) if disabled else None
    return Worker(service, str(id_), host, binary, why_disabled, bool(forced_down), silence)


def _providers(rows: _Rows) -> tuple[Provider, ...]:
    inventories: dict[int, dict[str, Inventory]] = defaultdict(dict)
    for provider, name, *amounts in rows["inventory"]:
        inventories[provider][name] = Inventory(*amounts)
    allocations: dict[int, dict[str, dict[str, int]]] = defaultdict(dict)
    for provider, consumer, name, used in rows["allocation"]:
        allocations[provider].setdefault(consumer, {})[name] = used
    traits = {provider: frozenset(names.split(",")) for provider, names in rows["traits"]}
    return tuple(
        Provider(uuid, _printable(name), inventories[number], traits.get(number, frozenset()), allocations[number])
        for number, uuid, name in rows["provider"]
    )


def _computes(rows: _Rows, workers: Sequence[Worker], providers: Sequence[Provider]) -> dict[str, Compute]:
    by_id = {provider.id: provider for provider in providers}
    by_host = {host: by_id.get(uuid) for host, uuid in rows["node"]}
    zones = {host: _printable(zone) for host, zone in rows["zone"]}
    mapped = {host for (host,) in rows["mapped"]}
    return {
        worker.host: Compute(worker, by_host.get(worker.host), zones.get(worker.host, "nova"), worker.host in mapped)
        for worker in sorted(workers, key=lambda worker: (len(worker.host), worker.host))
        if worker.binary == Service.COMPUTE
    }


def _servers(rows: _Rows, providers: Sequence[Provider]) -> tuple[Server, ...]:
    claims = {
        consumer: (provider.host, resources)
        for provider in providers
        for consumer, resources in provider.allocations.items()
    }
    groups = {
        server: Group(group, policy, int(json.loads(_text(rules) or "{}").get("max_server_per_host", 1)))
        for server, group, policy, rules in rows["member"]
    }
    servers = []
    for uuid, name, host, state, task, zone, extra_specs in rows["server"]:
        claimed_host, needs = claims.get(uuid, ("", {}))
        specs = json.loads(_text(extra_specs) or "{}") or {}
        required = (key for key, value in specs.items() if key.startswith("trait:") and value == "required")
        servers.append(
            Server(
                id=uuid,
                name=_printable(name),
                # A new server has its claim before it has its host.
                host=host or (claimed_host if state == "building" else ""),
                state=state or "",
                task=task or ("scheduling" if state == "building" else ""),
                needs=needs,
                zone=json.loads(_text(zone) or "null") or "",
                traits=frozenset(key.removeprefix("trait:") for key in required),
                group=groups.get(uuid),
            )
        )
    return tuple(servers)
