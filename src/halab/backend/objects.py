"""Finds the libvirt objects with a cloud's names, tells which of them are the cloud's, and deletes those.

A domain or network is the cloud's if its metadata names the cloud and its UUID derives from the cloud's id. libvirt
before 9.7 keeps no metadata for a network, so the bridge's name counts instead. A cloud of halab 0.2.0 has no id: its
objects are its own if its pool or one of its networks is. A volume is the cloud's if it is in the cloud's pool and has
the cloud's prefix.
"""

from __future__ import annotations

import re
import threading
from collections.abc import Iterable, Iterator
from contextlib import closing
from dataclasses import dataclass
from typing import Any

from lxml import etree

from halab.backend.deployed import DOMAIN, NETWORK, POOL, VOLUME
from halab.backend.hypervisor.paths import INSIDE_POOL
from halab.backend.libvirt import opened
from halab.components.model.identity import object_uuid
from halab.components.model.topology import Topology, node_uuid
from halab.components.variant import Role
from halab.embedded.providers.libvirt import LibvirtProvider
from halab.embedded.providers.libvirt.host import Host, find
from halab.embedded.providers.libvirt.seed import seed_texts
from halab.provider import Call, ProviderError

NAMESAKE = "of another cloud with the same name"
#: The element of a definition that names the object's cloud.
_MARK = "metadata/{urn:halab:owner}owner"
#: The resource type of each kind of object, in the order in which they can be deleted.
_TYPES = {"domain": DOMAIN, "volume": VOLUME, "pool": POOL, "network": NETWORK}


@dataclass(frozen=True, slots=True)
class Object:
    #: "domain", "network", "pool" or "volume".
    kind: str
    name: str
    id: str
    #: For a volume, the name of its pool.
    pool: str = ""
    #: The evidence that the object is not the cloud's; "" if it is the cloud's.
    stranger: str = ""

    @property
    def is_namesake(self) -> bool:
        """Whether it belongs to another cloud that halab has built under the same name."""
        return self.stranger == NAMESAKE

    def __str__(self) -> str:
        evidence = f" ({self.stranger})" if self.stranger else ""
        return f"{self.kind} {self.name}{evidence}"


@dataclass(frozen=True, slots=True)
class Owner:
    """What tells this cloud's objects from those of another user's cloud with the same name."""

    #: The cloud's id, which is also its pool's UUID. During a restore there are two.
    ids: frozenset[str] = frozenset()
    #: The UUIDs of the networks in the cloud's state.
    networks: frozenset[str] = frozenset()
    #: Only for a cloud without an id: the public key in its nodes' seeds, which identifies it if its state is lost.
    ssh_key: str = ""

    def uuids(self, name: str) -> frozenset[str]:
        """The UUIDs that the cloud's domain or network with this name can have."""
        return frozenset(object_uuid(cloud_id, name) for cloud_id in self.ids)


def named(topology: Topology, uri: str, owner: Owner) -> list[Object]:
    """All objects at that libvirt that have one of the cloud's names. Raises ProviderError."""
    with opened(uri) as host:
        storage = list(_storage(topology, host, owner))
        has_own_network = any(network.UUIDString() in owner.networks for network in host.connection().listAllNetworks())
        has_own_pool = any(item.kind == "pool" and not item.stranger for item in storage)
        is_here = has_own_network or has_own_pool
        return [*_domains(topology, host, owner, is_here), *_networks(topology, host, owner, is_here), *storage]


def named_at_any(topology: Topology, uris: Iterable[str], owner: Owner) -> tuple[Object, ...]:
    """`named` for several shared libvirts. A fork has none there: objects with its names are the original's."""
    if topology.stack.cloud != topology.stack.name:
        return ()
    return tuple(item for uri in sorted(uris) for item in named(topology, uri, owner))


def node_of(topology: Topology, domain: str) -> str:
    """The node that a domain with this name is, or would be if the cloud had it; "" for any other name."""
    match = re.fullmatch(rf"{re.escape(topology.prefix)}-((?:{'|'.join(Role)})-[0-9]+)", domain)
    return match[1] if match else ""


def domains_by_cloud(uri: str) -> dict[str, list[str]]:
    """The names of all domains that halab has made at that libvirt. Raises ProviderError."""
    domains: dict[str, list[str]] = {}
    with opened(uri) as host:
        for domain in host.connection().listAllDomains():
            mark = etree.fromstring(domain.XMLDesc(0)).find(_MARK)
            if mark is not None:
                domains.setdefault(mark.get("stack", ""), []).append(domain.name())
    return domains


def remove(uri: str, objects: Iterable[Object]) -> list[str]:
    """Delete those of the objects that are the cloud's. Returns a line for each failure."""
    own_objects = [item for item in objects if not item.stranger]
    own_objects.sort(key=lambda item: list(_TYPES).index(item.kind))
    call = Call("urn:pulumi:down::halab::down::down", None, lambda _severity, _line: None, threading.Event())
    failures = []
    with closing(LibvirtProvider(uri)) as provider:
        provider.configure({})
        for item in own_objects:
            try:
                provider.delete(_TYPES[item.kind], call, item.id, {}, {"name": item.name, "pool": item.pool})
            except ProviderError as error:
                failures.append(f"{item.kind} {item.name}: {error}")
    return failures


def _domains(topology: Topology, host: Host, owner: Owner, cloud_is_here: bool) -> Iterator[Object]:
    for domain in host.connection().listAllDomains():
        name = domain.name()
        node = node_of(topology, name)
        if not node:
            continue
        uuid = domain.UUIDString()
        has_old_uuid = cloud_is_here and uuid == node_uuid(topology.stack.cloud, node)
        stranger = _wrong_mark(topology, etree.fromstring(domain.XMLDesc(0)).find(_MARK))
        if not (stranger or uuid in owner.uuids(name) or has_old_uuid):
            stranger = NAMESAKE
        yield Object("domain", name, uuid, stranger=stranger)


def _networks(topology: Topology, host: Host, owner: Owner, cloud_is_here: bool) -> Iterator[Object]:
    bridges = {network.name: network.bridge for network in topology.networks}
    for network in host.connection().listAllNetworks():
        name = network.name()
        if name not in bridges:
            continue
        uuid = network.UUIDString()
        definition = etree.fromstring(network.XMLDesc(0))
        mark = definition.find(_MARK)
        is_known_by_bridge = mark is None and bridge_of(definition) == bridges[name]
        stranger = "" if is_known_by_bridge else _wrong_mark(topology, mark)
        if not (stranger or cloud_is_here or uuid in owner.uuids(name)):
            stranger = NAMESAKE
        yield Object("network", name, uuid, stranger=stranger)


def _storage(topology: Topology, host: Host, owner: Owner) -> Iterator[Object]:
    """The pool with the cloud's name and, if that is the cloud's, its volumes."""
    name = topology.prefix
    pool = find(lambda: host.connection().storagePoolLookupByName(name), "VIR_ERR_NO_STORAGE_POOL")
    if pool is None:
        return
    uuid = pool.UUIDString()
    folder = etree.fromstring(pool.XMLDesc(0)).findtext("target/path")
    if folder != str(INSIDE_POOL / name):
        yield Object("pool", name, uuid, stranger=f"its folder is {folder}")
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


def _wrong_mark(topology: Topology, mark: Any) -> str:
    """The evidence in an object's mark that it is not this cloud's, or ""."""
    if mark is None:
        return "without halab's mark"
    cloud = mark.get("stack", "")
    return "" if cloud == topology.stack.cloud else f"of stack {cloud}"


def bridge_of(definition: etree._Element) -> str:
    bridge = definition.find("bridge")
    return "" if bridge is None else bridge.get("name", "")
