"""Boots an instance, reaches it through a floating IP and attaches a volume, then removes all of it."""

from __future__ import annotations

import asyncio
import secrets as random
from collections.abc import Awaitable, Sequence
from typing import Any

from halab import debug
from halab.components.services import cloud, gateway, nova_novncproxy, openstack, provider
from halab.components.variant import Service
from halab.verify import subjects, volumes
from halab.verify.checks.vnc import screen
from halab.verify.client import Refused, User, until
from halab.verify.context import Context, script
from halab.verify.report import Finding, all_of, cleaned_up

#: Seconds. An instance on an emulated compute is emulated twice: it takes minutes to boot.
_BOOT, _TASK = 1800.0, 600.0
_PING = 'ping -q -c 3 -i 0.2 -W 10 -I "$source" "$address" | grep transmitted || true\n'
_NOVA, _NEUTRON, _CINDER, _GLANCE = openstack.NOVA, openstack.NEUTRON, openstack.CINDER, openstack.GLANCE


async def boot(user: User, name: str, **values: Any) -> tuple[str, str]:
    """Create a server on a new network, and return its id and floating IP. `values` go to nova's API.

    The router is created while the server spawns, because each takes minutes under emulation.
    """
    network = (await user.create(_NEUTRON, "network", name=name))["id"]
    subnet = (await user.create(_NEUTRON, "subnet", network_id=network, ip_version=4, cidr="10.0.0.0/24"))["id"]
    group = (await user.create(_NEUTRON, "security_group", name=name))["id"]
    port = (await user.create(_NEUTRON, "port", network_id=network, security_groups=[group]))["id"]
    image, flavor = await asyncio.gather(
        user.id_of(_GLANCE, "image", cloud.GUEST), user.id_of(_NOVA, "flavor", cloud.GUEST)
    )
    wanted = {"imageRef": image, "flavorRef": flavor, "networks": [{"port": port}]}
    server = await user.create(_NOVA, "server", name=name, **wanted | values)
    outer = await user.id_of(_NEUTRON, "network", cloud.OUTER)
    router = (await user.create(_NEUTRON, "router", name=name, external_gateway_info={"network_id": outer}))["id"]
    interface = {"subnet_id": subnet}
    await user.request_json(_NEUTRON, "PUT", f"/routers/{router}/add_router_interface", interface)
    user.undo.append((_NEUTRON, "PUT", f"/routers/{router}/remove_router_interface", interface))
    floating = await user.create(_NEUTRON, "floatingip", floating_network_id=outer, port_id=port)
    rule = {"security_group_id": group, "direction": "ingress", "ethertype": "IPv4"}
    rules = [{**rule, "protocol": protocol} for protocol in ("icmp", "tcp")]
    await user.request_json(_NEUTRON, "POST", "/security-group-rules", {"security_group_rules": rules})
    return str(server["id"]), str(floating["floating_ip_address"])


async def says(context: Context, address: str, path: str) -> str:
    """The instance's HTTP response to an outside client, or "" if there is none yet."""
    try:
        answer = await context.http("GET", address, 80, path)
    except OSError:
        debug.handled()
        return ""
    return answer.body.decode().strip() if answer.status == 200 else ""


async def answering(user: User, server: str, address: str) -> str:
    """Wait until a new server answers, and return its boot id. Raises Refused."""
    await user.wait_for_status(_NOVA, "server", server, "ACTIVE", _BOOT)
    return await _boot_id(user.context, address)


async def _boot_id(context: Context, address: str) -> str:
    return await until(lambda: says(context, address, "/boot-id"), f"an HTTP answer from {address}", _BOOT)


async def _reached(user: User, name: str, address: str, booted: Awaitable[str]) -> Finding:
    """Check that an active server answers through its floating IP, and reads its metadata."""
    context, outside = user.context, provider.gateway(user.context.topology)
    boot_id = await booted
    ping = await context.run(outside.name, script(_PING, source=str(outside.nics[1].ip), address=address))
    known = await until(lambda: says(context, address, "/name"), "the instance to read its metadata", _TASK)
    evidence = f"{address}: boot id {boot_id}, named {known}; pinged: {ping.strip()}"
    check = "nova: an instance boots and answers through its floating IP"
    return Finding(check, known == name and " 0% packet loss" in ping, evidence)


async def new_volume(user: User) -> str:
    """Ask for a volume of 1 GiB, and return its id."""
    return str((await user.create(_CINDER, "volume", size=1))["id"])


async def attach_volume(user: User, server: str, made: str) -> None:
    await user.wait_for_status(_CINDER, "volume", made, "available", _TASK)
    attachments = f"/servers/{server}/os-volume_attachments"
    await user.request_json(_NOVA, "POST", attachments, {"volumeAttachment": {"volumeId": made}})
    user.undo.append((_NOVA, "DELETE", f"{attachments}/{made}", None))
    await user.wait_for_status(_CINDER, "volume", made, "in-use", _TASK)


async def _stored(user: User, server: str, made: str, address: str, booted: Awaitable[str]) -> Finding:
    """Check that the instance's write to a volume reaches the storage, and that the volume detaches."""
    await attach_volume(user, server, made)
    boot_id = await booted

    async def written() -> bool:
        return await says(user.context, address, "/cgi-bin/disk") == boot_id

    await until(written, "the instance to write to its volume", _TASK)
    storage = volumes.node(user.context.topology)
    (found,) = await volumes.read(user.context, made, [0], len(boot_id))
    await user.request_json(_NOVA, "DELETE", f"/servers/{server}/os-volume_attachments/{made}")
    await user.wait_for_status(_CINDER, "volume", made, "available", _TASK)
    await user.request_json(_CINDER, "DELETE", f"/volumes/{made}")
    evidence = f"volume {made}: attached, written, read on {storage}, detached"
    problems = [] if found == boot_id else [f"volume {made}: the instance wrote {boot_id}, but {storage} has {found!r}"]
    return all_of("cinder: an instance writes to its volume", problems, evidence)


async def _shown(user: User, server: str) -> Finding:
    """Check the VNC console at the URL that nova returns."""
    offered = await user.request_json(
        _NOVA, "POST", f"/servers/{server}/action", {"os-getVNCConsole": {"type": "novnc"}}
    )
    return await screen(user.context, offered["console"]["url"])


async def _moved(user: User, server: str, address: str, boot_id: str) -> Finding:
    """Check that the instance keeps running through a live migration."""
    wanted = {"host": None, "block_migration": False, "disk_over_commit": False}
    await user.request_json(_NOVA, "POST", f"/servers/{server}/action", {"os-migrateLive": wanted})

    async def arrived() -> Any:
        moves = await user.list_all(_NOVA, f"/os-migrations?instance_uuid={server}", "migrations")
        if any(move["status"] in ("error", "failed") for move in moves):
            raise Refused(f"the instance stays on {moves[0]['source_compute']}: its migration failed")
        return next((move for move in moves if move["status"] == "completed"), None)

    move = await until(arrived, "the instance's migration", _TASK)
    answer = await until(lambda: says(user.context, address, "/boot-id"), f"an HTTP answer from {address}", _TASK)
    evidence = f"from {move['source_compute']} to {move['dest_compute']}: boot id {answer}"
    return Finding("nova: an instance is live-migrated", answer == boot_id, evidence)


async def _side_by_side(checks: Sequence[Awaitable[Finding]], found: list[Finding]) -> None:
    """Adds the findings in the order of their checks, also if one of these raises."""
    results = await asyncio.gather(*checks, return_exceptions=True)
    found += [result for result in results if isinstance(result, Finding)]
    for result in results:
        if isinstance(result, BaseException):
            raise result


async def instance(context: Context) -> list[Finding]:
    """An instance boots, answers through a floating IP and a load balancer, writes to a volume, and migrates."""
    if not context.topology.running(Service.COMPUTE):
        return []
    user, name, found = User(context), f"verify-{random.token_hex(4)}", list[Finding]()
    try:
        volume = await new_volume(user) if context.topology.running(Service.VOLUME) else None
        server, address = await boot(user, name)
        await user.wait_for_status(_NOVA, "server", server, "ACTIVE", _BOOT)
        booted = asyncio.create_task(_boot_id(context, address))
        checks = [_reached(user, name, address, booted)]
        if nova_novncproxy.PORT in gateway.ports(context.topology):
            checks.append(_shown(user, server))
        if volume:
            checks.append(_stored(user, server, volume, address, booted))
        await _side_by_side(checks, found)
        boot_id = booted.result()
        for check in subjects.instance_checks():
            found += await check(user, server, boot_id)
        if len(context.topology.running(Service.COMPUTE)) > 1:
            found.append(await _moved(user, server, address, boot_id))
    except Refused as error:
        found.append(Finding("nova and cinder: an instance with a volume", False, str(error)))
    finally:
        left = await user.cleanup()
    return [*found, cleaned_up("nova and cinder: the test instance and volume are removed", left)]


CHECKS = (instance,)
