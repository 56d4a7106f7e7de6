"""Finds the libvirt objects with a stack's names, tells which belong to the stack, and deletes those.

A domain or network is the stack's if its metadata names the stack (libvirt before 9.7 keeps none for a network, so its
bridge's name counts instead) and its UUID derives from the cloud's id. An older cloud has no id: its objects are the
stack's if its pool or one of its networks is. A volume is the stack's if it is in that pool and has the stack's prefix.
"""

from __future__ import annotations

import re
import threading
from collections.abc import Iterable, Iterator
from contextlib import suppress
from dataclasses import dataclass
from ipaddress import IPv4Network
from typing import Any

from lxml import etree

from halab.components.identity import object_uuid
from halab.components.topology import Topology, node_uuid
from halab.components.variant import Role
from halab.embedded.hypervisor.paths import INSIDE_POOL
from halab.embedded.providers.libvirt import LibvirtProvider
from halab.embedded.providers.libvirt.host import Host, find
from halab.embedded.providers.libvirt.seed import seed_texts
from halab.provider import Call, ProviderError
from halab.stack.claims import Taken
from halab.stack.deployed import NETWORK, POOL, Deployed
from halab.stack.hypervisors import opened
from halab.stack.keys import Keys, KeysError
from halab.stack.workspace import Record, Workspace

#: Why an object that has the stack's name and mark is not the stack's.
NAMESAKE = "of another cloud with the same name"
_OWNER = "metadata/{urn:halab:owner}owner"
_TYPES = {
    "domain": "libvirt:index/domain:Domain",
    "volume": "libvirt:index/volume:Volume",
    "pool": "libvirt:index/pool:Pool",
    "network": "libvirt:index/network:Network",
}


@dataclass(frozen=True, slots=True)
class Object:
    """`kind`: domain, network, pool or volume. `stranger`: the evidence that it is foreign, or ""."""

    kind: str
    name: str
    id: str
    pool: str = ""
    stranger: str = ""

    def __str__(self) -> str:
        return f"{self.kind} {self.name}" + (f" ({self.stranger})" if self.stranger else "")


def named(topology: Topology, uri: str, owner: Owner) -> list[Object]:
    """All objects at that libvirt with one of the stack's names. Raises ProviderError."""
    with opened(uri) as host:
        storage = list(_storage(topology, host, owner))
        in_state = any(network.UUIDString() in owner.networks for network in host.connection().listAllNetworks())
        adopted = in_state or any(item.kind == "pool" and not item.stranger for item in storage)
        return [*_domains(topology, host, owner, adopted), *_networks(topology, host, owner, adopted), *storage]


def node_of(topology: Topology, name: str) -> str:
    """The node that a domain of this name is or would be, otherwise ""."""
    found = re.fullmatch(rf"{re.escape(topology.prefix)}-((?:{'|'.join(Role)})-[0-9]+)", name)
    return found[1] if found else ""


def owners(uri: str) -> dict[str, list[str]]:
    """The names of all domains, by their cloud. Raises ProviderError."""
    found: dict[str, list[str]] = {}
    with opened(uri) as host:
        for domain in host.connection().listAllDomains():
            owner = etree.fromstring(domain.XMLDesc(0)).find(_OWNER)
            if owner is not None:
                found.setdefault(owner.get("stack", ""), []).append(domain.name())
    return found


def networks(uri: str) -> list[Taken]:
    """The addresses of that libvirt's networks, active or not. Raises ProviderError."""
    with opened(uri) as host:
        return [taken for network in host.connection().listAllNetworks() for taken in _occupied(network)]


def remove(uri: str, objects: Iterable[Object]) -> list[str]:
    """Delete those that are the stack's. Returns a line for each failure."""
    provider = LibvirtProvider(uri)
    provider.configure({})
    call = Call("urn:pulumi:down::halab::down::down", None, lambda _severity, _line: None, threading.Event())
    problems = []
    own = [item for item in objects if not item.stranger]
    try:
        for item in sorted(own, key=lambda item: list(_TYPES).index(item.kind)):
            try:
                provider.delete(_TYPES[item.kind], call, item.id, {}, {"name": item.name, "pool": item.pool})
            except ProviderError as error:
                problems.append(f"{item.kind} {item.name}: {error}")
    finally:
        provider.close()
    return problems


def _domains(topology: Topology, host: Host, owner: Owner, adopted: bool) -> Iterator[Object]:
    for domain in host.connection().listAllDomains():
        name, uuid = domain.name(), domain.UUIDString()
        if node := node_of(topology, name):
            mine = uuid in owner.uuids(name) or (adopted and uuid == node_uuid(topology.stack.cloud, node))
            other = _other(topology, etree.fromstring(domain.XMLDesc(0)).find(_OWNER))
            yield Object("domain", name, uuid, stranger=other or ("" if mine else NAMESAKE))


def _networks(topology: Topology, host: Host, owner: Owner, adopted: bool) -> Iterator[Object]:
    bridges = {network.name: network.bridge for network in topology.networks}
    for network in host.connection().listAllNetworks():
        if (name := network.name()) in bridges:
            tree, uuid = etree.fromstring(network.XMLDesc(0)), network.UUIDString()
            mark = tree.find(_OWNER)
            other = "" if mark is None and _bridge(tree) == bridges[name] else _other(topology, mark)
            mine = adopted or uuid in owner.uuids(name)
            yield Object("network", name, uuid, stranger=other or ("" if mine else NAMESAKE))


def _storage(topology: Topology, host: Host, owner: Owner) -> Iterator[Object]:
    name = topology.prefix
    pool = find(lambda: host.connection().storagePoolLookupByName(name), "VIR_ERR_NO_STORAGE_POOL")
    if pool is None:
        return
    path, uuid = etree.fromstring(pool.XMLDesc(0)).findtext("target/path"), pool.UUIDString()
    if path != str(INSIDE_POOL / name):
        yield Object("pool", name, uuid, stranger=f"its folder is {path}")
        return
    if uuid not in owner.ids and not (owner.ssh_key and _has_key(host, host.pool(name), owner.ssh_key)):
        yield Object("pool", name, uuid, stranger=NAMESAKE)
        return
    yield Object("pool", name, uuid)
    for volume in host.pool(name).listAllVolumes():
        stranger = "" if volume.name().startswith(f"{name}-") else "not created by halab"
        yield Object("volume", volume.name(), volume.key(), name, stranger)


def _has_key(host: Host, pool: Any, ssh_key: str) -> bool:
    seeds = (volume for volume in pool.listAllVolumes() if volume.name().endswith("-seed.iso"))
    return any(ssh_key in seed_texts(host, seed)["userData"] for seed in seeds)


def _other(topology: Topology, owner: Any) -> str:
    if owner is None:
        return "without halab's mark"
    cloud = owner.get("stack", "")
    return "" if cloud == topology.stack.cloud else f"of stack {cloud}"


def _bridge(tree: etree._Element) -> str:
    bridge = tree.find("bridge")
    return "" if bridge is None else bridge.get("name", "")


def _occupied(network: Any) -> Iterator[Taken]:
    tree = etree.fromstring(network.XMLDesc(0))
    for ip in tree.findall("ip"):
        address, length = ip.get("address"), ip.get("prefix") or ip.get("netmask") or "24"
        if address and ip.get("family", "ipv4") == "ipv4":
            cidr = IPv4Network(f"{address}/{length}", strict=False)
            yield Taken(cidr, f"{cidr} of libvirt's network {network.name()}", _bridge(tree))


@dataclass(frozen=True, slots=True)
class Owner:
    """The proof that an object is this cloud's, and not another user's cloud's of the same name.

    `ids`: the cloud's id, which is its pool's UUID, according to keys, record and state; there are two during a
    restore. `networks`: the UUIDs in the state. A cloud of halab 0.2.0 or earlier has a random pool UUID, which only
    its state knows; without that, `ssh_key`, the public key in the nodes' seeds, is the proof.
    """

    ids: frozenset[str] = frozenset()
    networks: frozenset[str] = frozenset()
    ssh_key: str = ""

    @classmethod
    def of(cls, workspace: Workspace, deployed: Deployed | None = None) -> Owner:
        """`deployed`: the state, if it is not the one in halab's backend."""
        deployed = deployed or Deployed.of(workspace)
        ids, ssh_key = {*deployed.ids(POOL), (workspace.record() or Record()).cloud_id}, ""
        with suppress(KeysError):
            if keys := Keys.load(workspace.stack, workspace.state):
                ids.add(keys.secrets.cloud_id)
                ssh_key = "" if keys.secrets.cloud_id else keys.secrets.ssh_public("client")
        return cls(frozenset(ids - {""}), deployed.ids(NETWORK), ssh_key)

    def uuids(self, name: str) -> frozenset[str]:
        """The possible UUIDs of the cloud's domain or network with this name."""
        return frozenset(object_uuid(cloud_id, name) for cloud_id in self.ids)
