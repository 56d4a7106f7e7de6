"""An instance as its user sees it: booted, reached through a floating IP, with a volume. All of it is removed again."""

from __future__ import annotations

import asyncio
import secrets as random
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field
from typing import Any, TypeVar

from components.services import cinder_volume, cloud, gateway, nova_novncproxy, openstack, provider
from components.services.openstack import Api
from components.services.swift import SWIFT
from components.variant import Service
from halab.verify.context import Context, Response, script
from halab.verify.questions.apis import get_token
from halab.verify.questions.screens import screen
from halab.verify.report import Finding

#: Seconds. An instance on an emulated compute is emulated twice: it takes minutes to boot.
_BOOT, _TASK = 1800.0, 600.0
_PAUSE = 2.0
_PING = 'ping -q -c 3 -W 10 -I "$source" "$address" | grep transmitted || true\n'
#: The beginning of a volume's file, on the storage node.
_STORED = 'head -c 36 "$export/volume-$volume"\n'
_NOVA, _NEUTRON, _CINDER, _GLANCE = openstack.NOVA, openstack.NEUTRON, openstack.CINDER, openstack.GLANCE
_OCTAVIA = openstack.OCTAVIA
_T = TypeVar("_T")
_VERSIONS = {
    _NOVA: "/v2.1",
    _NEUTRON: "/v2.0",
    _CINDER: "/v3",
    _GLANCE: "/v2",
    _OCTAVIA: "/v2.0/lbaas",
    openstack.HEAT: "/v1",
    openstack.GNOCCHI: "/v1",
    openstack.AODH: "/v2",
    openstack.TROVE: "/v1.0",
    openstack.KEYSTONE: "/v3",
    SWIFT: "/v1",
}


class Refused(Exception):
    """Something was not done: who was asked for what, and what came instead."""


@dataclass
class User:
    """The cloud's admin. `made`: how to undo what they did, which is repeated until it is gone."""

    context: Context
    token: str = ""
    made: list[tuple[Api, str, str, Any]] = field(default_factory=list)

    async def ask(self, api: Api, method: str, path: str, body: Any = None) -> Response:
        """One request through the API's VIP. Raises Refused where there is no token for it."""
        answer = await self._ask(api, method, path, body) if self.token else None
        if answer is None or answer.status == 401:
            # A token is good for an hour, and an emulated cloud's tasks may take longer.
            try:
                self.token = await get_token(self.context, None)
            except ValueError as error:
                raise Refused(f"no token: {error}") from None
            answer = await self._ask(api, method, path, body)
        return answer

    async def _ask(self, api: Api, method: str, path: str, body: Any) -> Response:
        topology = self.context.topology
        vip, name = topology.vip(api.service), topology.endpoint_host(api.service)
        path, headers = _VERSIONS.get(api, "") + path, {"X-Auth-Token": self.token}
        return await self.context.http(method, str(vip.ip), api.port, path, body=body, headers=headers, tls_name=name)

    async def get(self, api: Api, method: str, path: str, body: Any = None) -> Any:
        """The JSON of a good answer. Raises Refused for another."""
        answer = await self.ask(api, method, path, body)
        if answer.status >= 300:
            raise Refused(f"{api.user} answered {answer.status} to {method} {path}: {answer.body[:200].decode()}")
        return answer.json() if answer.body else None

    async def make(self, api: Api, kind: str, **values: Any) -> Any:
        """A new thing of a kind, like "network"."""
        made = (await self.get(api, "POST", f"/{kind.replace('_', '-')}s", {kind: values}))[kind]
        self.made.append((api, "DELETE", f"/{kind.replace('_', '-')}s/{made['id']}", None))
        return made

    async def named(self, api: Api, kind: str, name: str) -> str:
        """The id of what is there for everyone (components/services/cloud.py)."""
        # By name, since a list comes in pages. Nova has no such filter for flavors, and pages of a thousand.
        query = "" if api is _NOVA else f"?name={name}"
        for found in (await self.get(api, "GET", f"/{kind}s{query}"))[f"{kind}s"]:
            if found["name"] == name:
                return str(found["id"])
        raise Refused(f"{api.user} has no {kind} named {name}; ./halab up --fresh builds a cloud that has")

    async def status(self, api: Api, kind: str, id_: str, wanted: str, limit: float) -> None:
        """Until it has the status. Raises Refused where it failed, or at the limit."""

        async def reached() -> bool:
            found = (await self.get(api, "GET", f"/{kind}s/{id_}"))[kind]
            if found["status"].lower().startswith("error"):
                why = found.get("fault", {}).get("message") or found.get("fail_reason") or found["status"]
                raise Refused(f"the {kind} failed: {why}")
            return bool(found["status"] == wanted)

        await until(reached, f"the {kind} to be {wanted}", limit)

    async def leave(self) -> list[str]:
        """Undo everything, the last thing first; what stays all the same is returned."""
        left = []
        while self.made:
            api, method, path, body = self.made.pop()

            async def gone(api: Api = api, method: str = method, path: str = path, body: Any = body) -> bool:
                answer = await self.ask(api, method, path, body)
                # Neutron has done it when it answers; others have only begun.
                return answer.status == 404 or (api is _NEUTRON and answer.status < 300)

            try:
                await until(gone, f"{path} to be gone", _TASK)
            except (Refused, OSError) as error:
                left.append(f"{path} stays: {error}")
        return left


async def admin(context: Context) -> tuple[User, str]:
    """The cloud's admin, and the id of its project."""
    user = User(context)
    return user, await user.named(openstack.KEYSTONE, "project", "admin")


async def until(ask: Callable[[], Awaitable[_T]], what: str, limit: float) -> _T:
    """The first answer that is true. Raises Refused at the limit (seconds).

    An API has as long for its work as it took for the question: an emulated one may do nothing but answer else.
    """
    now = asyncio.get_running_loop().time
    began = asked = now()
    while not (answer := await ask()):
        if now() - began > limit:
            raise Refused(f"waited {limit:.0f} s for {what}")
        await asyncio.sleep(max(_PAUSE, now() - asked))
        asked = now()
    return answer


async def boot(user: User, name: str, **values: Any) -> tuple[str, str]:
    """A server on a network of its own, asked for: its id and its floating IP. `values`: as nova's API has them.

    Its way to the outside is made while it is spawned, which takes an emulated cloud minutes, each.
    """
    network = (await user.make(_NEUTRON, "network", name=name))["id"]
    subnet = (await user.make(_NEUTRON, "subnet", network_id=network, ip_version=4, cidr="10.0.0.0/24"))["id"]
    group = (await user.make(_NEUTRON, "security_group", name=name))["id"]
    port = (await user.make(_NEUTRON, "port", network_id=network, security_groups=[group]))["id"]
    wanted = {
        "imageRef": await user.named(_GLANCE, "image", cloud.GUEST),
        "flavorRef": await user.named(_NOVA, "flavor", cloud.GUEST),
        "networks": [{"port": port}],
    }
    server = await user.make(_NOVA, "server", name=name, **wanted | values)
    outer = await user.named(_NEUTRON, "network", cloud.OUTER)
    router = (await user.make(_NEUTRON, "router", name=name, external_gateway_info={"network_id": outer}))["id"]
    interface = {"subnet_id": subnet}
    await user.get(_NEUTRON, "PUT", f"/routers/{router}/add_router_interface", interface)
    user.made.append((_NEUTRON, "PUT", f"/routers/{router}/remove_router_interface", interface))
    floating = await user.make(_NEUTRON, "floatingip", floating_network_id=outer, port_id=port)
    for protocol in ("icmp", "tcp"):
        await user.make(
            _NEUTRON,
            "security_group_rule",
            security_group_id=group,
            direction="ingress",
            ethertype="IPv4",
            protocol=protocol,
        )
    return str(server["id"]), str(floating["floating_ip_address"])


async def says(context: Context, address: str, path: str) -> str:
    """What the instance answers over HTTP to who is outside; "" while it does not."""
    try:
        answer = await context.http("GET", address, 80, path)
    except OSError:
        return ""
    return answer.body.decode().strip() if answer.status == 200 else ""


async def answering(user: User, server: str, address: str) -> str:
    """The boot id of a server that was asked for, as soon as it answers. Raises Refused."""
    await user.status(_NOVA, "server", server, "ACTIVE", _BOOT)
    return await until(lambda: says(user.context, address, "/boot-id"), f"the boot id of {address}", _BOOT)


async def _reached(user: User, name: str, server: str, address: str) -> tuple[Finding, str]:
    """Whether the server is up and answers through its floating IP; its boot id."""
    context, outside = user.context, provider.gateway(user.context.topology)
    boot_id = await answering(user, server, address)
    ping = await context.run(outside.name, script(_PING, source=str(outside.nics[1].ip), address=address))
    known = await until(lambda: says(context, address, "/name"), "the instance to have read its name", _TASK)
    evidence = f"{address}: boot id {boot_id}, named {known}; pinged: {ping.strip()}"
    check = "nova: an instance boots and answers through its floating IP"
    return Finding(check, known == name and " 0% packet loss" in ping, evidence), boot_id


async def _stored(user: User, server: str, address: str, boot_id: str) -> Finding:
    """Whether what the instance writes to a volume is on the storage node, and the volume comes free again."""
    made = (await user.make(_CINDER, "volume", size=1))["id"]
    await user.status(_CINDER, "volume", made, "available", _TASK)
    attachments = f"/servers/{server}/os-volume_attachments"
    await user.get(_NOVA, "POST", attachments, {"volumeAttachment": {"volumeId": made}})
    user.made.append((_NOVA, "DELETE", f"{attachments}/{made}", None))
    await user.status(_CINDER, "volume", made, "in-use", _TASK)

    async def written() -> bool:
        return await says(user.context, address, "/cgi-bin/disk") == boot_id

    await until(written, "the instance to write to its volume", _TASK)
    storage = user.context.topology.running(Service.NFS)[0].name
    stored = await user.context.run(storage, script(_STORED, export=cinder_volume.EXPORT, volume=made))
    await user.get(_NOVA, "DELETE", f"{attachments}/{made}")
    await user.status(_CINDER, "volume", made, "available", _TASK)
    evidence = f"volume {made}: attached, written, read on {storage}, detached"
    return Finding("cinder: an instance writes to its volume", stored == boot_id, evidence)


async def _shown(user: User, server: str) -> Finding:
    """Whether its screen can be seen where nova says."""
    offered = await user.get(_NOVA, "POST", f"/servers/{server}/action", {"os-getVNCConsole": {"type": "novnc"}})
    return await screen(user.context, offered["console"]["url"])


async def _moved(user: User, server: str, address: str, boot_id: str) -> Finding:
    """Whether it runs on while it moves to another compute."""
    wanted = {"host": None, "block_migration": False, "disk_over_commit": False}
    await user.get(_NOVA, "POST", f"/servers/{server}/action", {"os-migrateLive": wanted})

    async def arrived() -> Any:
        moves = (await user.get(_NOVA, "GET", f"/os-migrations?instance_uuid={server}"))["migrations"]
        if any(move["status"] in ("error", "failed") for move in moves):
            raise Refused(f"the instance stays on {moves[0]['source_compute']}: its migration failed")
        return next((move for move in moves if move["status"] == "completed"), None)

    move = await until(arrived, "the instance to have moved", _TASK)
    answer = await until(lambda: says(user.context, address, "/boot-id"), f"the boot id of {address}", _TASK)
    evidence = f"from {move['source_compute']} to {move['dest_compute']}: boot id {answer}"
    return Finding("nova: an instance moves while it runs", answer == boot_id, evidence)


async def balanced(user: User, server: str, boot_id: str) -> Finding:
    """Whether the server answers to who asks the floating IP of a load balancer on its network."""
    (port,) = (await user.get(_NEUTRON, "GET", f"/ports?device_id={server}"))["ports"]
    (place,) = port["fixed_ips"]
    member = {"address": place["ip_address"], "protocol_port": 80}
    # Made with its load balancer, a pool has to have a name.
    pool = {"name": "verify", "protocol": "TCP", "lb_algorithm": "SOURCE_IP_PORT", "members": [member]}
    listener = {"protocol": "TCP", "protocol_port": 80, "default_pool": pool}
    wanted = {"vip_subnet_id": place["subnet_id"], "listeners": [listener]}
    made = (await user.get(_OCTAVIA, "POST", "/loadbalancers", {"loadbalancer": wanted}))["loadbalancer"]
    path = f"/loadbalancers/{made['id']}"
    user.made.append((_OCTAVIA, "DELETE", f"{path}?cascade=true", None))

    async def active() -> bool:
        status = (await user.get(_OCTAVIA, "GET", path))["loadbalancer"]["provisioning_status"]
        if status == "ERROR":
            raise Refused(f"the load balancer failed: {path}")
        return bool(status == "ACTIVE")

    await until(active, "the load balancer to be ACTIVE", _TASK)
    outer = await user.named(_NEUTRON, "network", cloud.OUTER)
    floating = await user.make(_NEUTRON, "floatingip", floating_network_id=outer, port_id=made["vip_port_id"])
    address = floating["floating_ip_address"]
    answer = await until(lambda: says(user.context, address, "/boot-id"), f"the boot id of {address}", _TASK)
    evidence = f"{address}, for {made['vip_address']}, for {place['ip_address']}: boot id {answer}"
    return Finding("octavia: an instance answers through a load balancer", answer == boot_id, evidence)


async def instance(context: Context) -> list[Finding]:
    """An instance boots, answers through a floating IP and a load balancer, writes to a volume, and moves."""
    if not context.topology.running(Service.COMPUTE):
        return []
    user, name, found = User(context), f"verify-{random.token_hex(4)}", list[Finding]()
    try:
        server, address = await boot(user, name)
        reached, boot_id = await _reached(user, name, server, address)
        found.append(reached)
        if nova_novncproxy.PORT in gateway.ports(context.topology):
            found.append(await _shown(user, server))
        if context.topology.running(Service.VOLUME):
            found.append(await _stored(user, server, address, boot_id))
        if context.topology.running(Service.OCTAVIA):
            found.append(await balanced(user, server, boot_id))
        if len(context.topology.running(Service.COMPUTE)) > 1:
            found.append(await _moved(user, server, address, boot_id))
    except Refused as error:
        found.append(Finding("nova and cinder: an instance with a volume", False, str(error)))
    finally:
        left = await user.leave()
    return [
        *found,
        Finding("nova and cinder: nothing of the instance is left", not left, "; ".join(left) or "all removed"),
    ]


QUESTIONS = (instance,)
