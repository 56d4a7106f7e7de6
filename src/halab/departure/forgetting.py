"""Removes the records of former nodes from nova, placement, neutron, OVN and the services with workers."""

from __future__ import annotations

import shlex
from collections.abc import Callable

from halab.components.recipes.observing import WorkerTable
from halab.components.services.openstack import NEUTRON, NOVA, PLACEMENT
from halab.components.services.registry import declared
from halab.components.variant import Service
from halab.departure.control import Control
from halab.errors import HalabError
from halab.fleet.model import Fleet, Provider
from halab.fleet.placing import Placing
from halab.host.waiting import Wait
from halab.screen.text import listed

#: Seconds for the evacuation of a former node's servers.
_EVACUATION = 900.0
_SOUTHBOUND = "ovn-sbctl --timeout=30 --no-leader-only"
_CHASSIS = "".join(
    f"{_SOUTHBOUND} --bare --columns=name list {table} || exit\n" for table in ("Chassis", "Chassis_Private")
)


async def forget(control: Control, is_gone: Callable[[str], bool], *, evacuate: bool) -> None:
    """Forget every host for which `is_gone` holds. Its services must have stopped.

    Nova keeps a compute that has servers. With `evacuate` those are first rebuilt elsewhere, so it must be off.
    """
    fleet = await control.fleet()
    if evacuate and any(is_gone(server.host) for server in fleet.servers):
        fleet = await _evacuate(control, fleet, is_gone)
    chassis = await _chassis(control)
    hosts = {*(worker.host for worker in fleet.workers), *(provider.host for provider in fleet.providers), *chassis}
    for host in sorted(filter(is_gone, hosts)):
        if servers := fleet.on(host):
            control.say(f"nova keeps {host}, because it has {listed(map(str, servers))} there")
            continue
        services = await _forget_workers(control, fleet, host)
        if any(provider.host == host for provider in fleet.providers):
            await _forget_providers(control, host)
            services.append("placement")
        if host in chassis:
            await _forget_chassis(control, host)
            services += ["neutron", "OVN"]
        control.say(f"{host} is forgotten by {listed(services)}")


async def _chassis(control: Control) -> set[str]:
    if not control.topology.running(Service.OVN):
        return set()
    return set((await control.run_on(Service.OVN, _CHASSIS)).split())


async def _forget_workers(control: Control, fleet: Fleet, host: str) -> list[str]:
    """Returns the services that had any."""
    workers = [worker for worker in fleet.workers if worker.host == host]
    for migration in fleet.migrations:
        if host in (migration.source, migration.target):  # It can never end, and nova would keep the compute for it.
            await control.sql(f"UPDATE nova.migrations SET status = 'error' WHERE uuid = '{migration.id}'")
    for worker in workers:
        if worker.service == "nova":
            await control.request(NOVA, "DELETE", f"/os-services/{worker.id}", or_status=404)
    services = list(dict.fromkeys(worker.service for worker in workers))
    for table in declared(WorkerTable):
        if table.removal and table.service in services:
            await control.sql(table.removal.format(host))
    return services


async def _forget_providers(control: Control, host: str) -> None:
    """Nova deletes a compute's provider, but gives up silently if a failed migration has left an allocation there."""
    for provider in (await control.fleet()).providers:
        if provider.host == host:
            for consumer in provider.allocations:
                await _release(control, provider, consumer)
            await control.request(PLACEMENT, "DELETE", f"/resource_providers/{provider.id}", or_status=404)


async def _release(control: Control, provider: Provider, consumer: str) -> None:
    """The consumer keeps what it has of other providers."""
    record = await control.request(PLACEMENT, "GET", f"/allocations/{consumer}")
    if record["allocations"].pop(provider.id, None):
        await control.request(PLACEMENT, "PUT", f"/allocations/{consumer}", record)


async def _forget_chassis(control: Control, host: str) -> None:
    """Neutron deletes a chassis with its agent, and gives its routers to the other gateways."""
    for agent in (await control.request(NEUTRON, "GET", f"/agents?host={host}"))["agents"]:
        await control.request(NEUTRON, "DELETE", f"/agents/{agent['id']}", or_status=404)
    await control.run_on(Service.OVN, f"{_SOUTHBOUND} --if-exists chassis-del {shlex.quote(host)}")
    await control.sql(f"DELETE FROM neutron.ovn_hash_ring WHERE hostname = '{host}'")


async def _evacuate(control: Control, fleet: Fleet, is_gone: Callable[[str], bool]) -> Fleet:
    """Rebuild the servers of former nodes from their shared disks. Returns the fleet afterwards."""
    gone = [name for name in fleet.computes if is_gone(name)]
    placing = Placing(fleet, control.topology)
    asked = []
    for name in gone:
        await control.set_service(fleet.computes[name].worker, forced_down=True)
        for server in placing.on(name):
            try:
                if server.task == "deleting":  # Nova deletes it without its compute, now that this is down.
                    await control.request(NOVA, "DELETE", f"/servers/{server.id}", or_status=404)
                    continue
                if obstacle := placing.move(server, gone).obstacle:
                    raise HalabError(obstacle)
                if server.task:  # It will never end, and nova evacuates no server that has a task.
                    await control.act(server.id, "os-resetState", {"state": "error"})
                await control.act(server.id, "evacuate", {})
                asked.append(server)
            except HalabError as error:
                control.say(f"{server} is not evacuated from {name}: {error}")
    wait = Wait("the evacuations", control.patience(_EVACUATION), interval=1.0)
    while True:
        fleet = await control.fleet()
        current = [now for server in asked if (now := fleet.server(server.id))]
        if not any(server.task for server in current) or not await wait.again_async():
            break
    for server in current:
        outcome = "was not evacuated from" if is_gone(server.host) else "was evacuated to"
        control.say(f"{server} {outcome} {server.host}, and is {server.state}")
    return fleet
