"""Find a fault's victim by the role that it has right now."""

from __future__ import annotations

import csv
import json
from collections.abc import Iterable
from concurrent.futures import ThreadPoolExecutor
from functools import cached_property
from typing import TYPE_CHECKING, Any

from halab.api.cloud import Cloud
from halab.api.node import Node
from halab.components.cluster import fencing
from halab.components.model.topology import Cluster, Topology
from halab.components.recipes.recipe import PLAIN_CLIENTS
from halab.components.services import ceph
from halab.components.variant import Service
from halab.errors import HalabError, RefusedError

if TYPE_CHECKING:
    from halab.fault.workloads.canary import Canary

#: Seconds for a node to answer.
_TIMEOUT = 60.0


def vip_owner(cloud: Cloud, service: str = Service.GALERA) -> Node:
    """The node that holds a service's VIP; by default the database's, on which all services depend."""
    return Targets(cloud).vip_owner(service)


def galera_writer(cloud: Cloud) -> Node:
    """The database member to which HAProxy sends all clients."""
    return Targets(cloud).writer


def busiest_compute(cloud: Cloud) -> Node:
    """The compute that runs the most instances."""
    return Targets(cloud).busiest_compute


def gateway_chassis(cloud: Cloud, canary: Canary) -> Node:
    """The node on which the canary's router meets the outside."""
    southbound = "ovn-sbctl --no-leader-only --bare"
    binding = f"{southbound} --columns=chassis find Port_Binding logical_port=cr-lrp-{canary.gateway_port}"
    script = f'{southbound} --columns=name list Chassis "$({binding})" || :'
    names = {output.strip() for output in _outputs(running(cloud, Service.OVN), script).values()}
    if len(names) != 1 or not (name := names.pop()):
        raise HalabError(f"the canary's router has no single gateway chassis; see ./halab status --stack {cloud.name}")
    return cloud.node(name)


def coordinator(cloud: Cloud) -> Node:
    """The member that decides in the database's Pacemaker cluster, or else in the first with several members."""
    members = map(cloud.node, ring(cloud.topology))
    for output in _outputs(members, "crmadmin --quiet --dc_lookup || :").values():
        if output.strip():
            return cloud.node(output.strip())
    raise HalabError(f"no cluster of several members has a coordinator; see ./halab status --stack {cloud.name}")


def ring(topology: Topology) -> list[str]:
    """The members of a cluster with more than one: of the database's cluster, if that is such a cluster."""
    clusters = [cluster.members for cluster in topology.clusters if len(cluster.members) > 1]
    with_database = [members for members in clusters if any(Service.GALERA in node.services for node in members)]
    return [node.name for members in (with_database or clusters)[:1] for node in members]


def ceph_leader(cloud: Cloud) -> Node:
    """The node whose monitor leads Ceph's quorum."""
    return Targets(cloud).ceph_leader


def redis_master(cloud: Cloud) -> Node:
    """The node whose Redis takes the writes."""
    return Targets(cloud).redis_master


def bystander(cloud: Cloud, service: str) -> Node:
    """The node of a service that matters least: if possible not the database's writer, and without a VIP."""
    return Targets(cloud).bystander(service)


def pair(cloud: Cloud) -> list[Node]:
    """The database's writer and its bystander."""
    targets = Targets(cloud)
    return [targets.writer, targets.bystander(Service.GALERA)]


def majority(cloud: Cloud, service: str) -> list[Node]:
    """More than half of the nodes that run a service: the last ones."""
    nodes = running(cloud, service)
    return nodes[(len(nodes) - 1) // 2 :]


def running(cloud: Cloud, service: str) -> list[Node]:
    """The nodes that run a service. Raises RefusedError if there are none."""
    if found := [node for node in cloud.nodes if service in node.services]:
        return found
    known = sorted({name for node in cloud.nodes for name in node.services})
    raise RefusedError(f"service: {str(service)!r}: {cloud.name} runs {', '.join(known)}")


def fencing_cluster(cloud: Cloud, node: Node) -> Cluster | None:
    """The Pacemaker cluster that fences the node when it fails, if there is one."""
    topology = cloud.topology
    cluster = topology.cluster_of(topology.node(node.name))
    return cluster if cluster and topology.node(node.name) in fencing.targets(topology, cluster) else None


class Targets:
    """The roles at one moment: each is looked up once. Raises HalabError where a role has no single node.

    `chosen` names the victim of a fault that can hit any of several nodes. `canary` is the instance that is measured.
    """

    def __init__(self, cloud: Cloud, chosen: str = "", canary: Canary | None = None) -> None:
        self.cloud, self.chosen, self.canary = cloud, chosen, canary

    @cached_property
    def holders(self) -> dict[str, list[Node]]:
        """By VIP. A node that is off or paused holds none."""
        vips = self.cloud.topology.vips
        nodes = [node for node in self.cloud.nodes if any(node.name in vip.nodes for vip in vips)]
        addresses = _outputs(nodes, "ip -o -4 address")
        return {vip.name: [node for node, text in addresses.items() if f" {vip.ip}/" in text] for vip in vips}

    def vip_owner(self, service: str = Service.GALERA) -> Node:
        vips = {str(served): vip.name for vip in self.cloud.topology.vips for served in vip.services}
        if service not in vips:
            raise RefusedError(f"service: {str(service)!r}: {self.cloud.name} has a VIP for {', '.join(vips)}")
        if len(holders := self.holders[vips[service]]) != 1:
            names = ", ".join(map(str, holders)) or "no node"
            raise HalabError(f"the VIP of {service} is held by {names}; see ./halab status --stack {self.cloud.name}")
        return holders[0]

    @cached_property
    def writer(self) -> Node:
        statistics = self.vip_owner().run("socat stdio /run/haproxy/admin.sock <<<'show stat'", timeout=_TIMEOUT).stdout
        if name := active_backend(statistics, Service.GALERA):
            return self.cloud.node(name)
        raise HalabError(f"HAProxy has no active database backend; see ./halab status --stack {self.cloud.name}")

    @cached_property
    def busiest_compute(self) -> Node:
        """The canary has booted there, and is the reason for choosing it."""
        if self.canary:
            nova: Any = self.cloud.openstack().compute
            return self.cloud.node(nova.get_server(self.canary.server).compute_host)
        computes = running(self.cloud, Service.COMPUTE)
        counts = _outputs(computes, "pgrep -c qemu-system || :")
        return max(computes, key=lambda node: int(counts.get(node) or 0))

    @cached_property
    def ceph_leader(self) -> Node:
        members = running(self.cloud, Service.CEPH)
        for node, text in _outputs(members, f"ceph daemon /run/ceph/{ceph.MONITOR}.asok mon_status || :").items():
            if text.strip() and json.loads(text)["state"] == "leader":
                return node
        raise HalabError(f"Ceph's monitors have no leader; see ./halab status --stack {self.cloud.name}")

    @cached_property
    def redis_master(self) -> Node:
        """The sentinels have each Redis write its role into its file."""
        follows = _outputs(running(self.cloud, Service.REDIS), "grep ^replicaof /etc/redis/redis.conf || :")
        masters = [node for node, line in follows.items() if not line.strip()]
        if len(masters) != 1:
            raise HalabError(f"Redis has {len(masters)} masters; see ./halab status --stack {self.cloud.name}")
        return masters[0]

    def bystander(self, service: str) -> Node:
        return self.least_busy(running(self.cloud, service))

    def least_busy(self, nodes: Iterable[Node]) -> Node:
        """Of equal nodes, the last one."""
        ranked = [(node == self.writer, node == self.vip_owner(), len(self.roles(node)), node) for node in nodes]
        return min(reversed(ranked), key=lambda rank: rank[:3])[3]

    def roles(self, node: Node) -> list[str]:
        """What the node holds: VIPs, and the database's writes."""
        vips = [f"VIP {name}" for name, holders in self.holders.items() if node in holders]
        return [*vips, *(["database writer"] if node == self.writer else [])]


def _outputs(nodes: Iterable[Node], script: str) -> dict[Node, str]:
    alive = [node for node in nodes if node.power_state().runs]
    plain = PLAIN_CLIENTS + script
    with ThreadPoolExecutor() as pool:
        return dict(
            zip(
                alive,
                pool.map(lambda node: node.run(plain, timeout=_TIMEOUT).stdout, alive),
                strict=True,
            )
        )


def active_backend(statistics: str, proxy: str) -> str:
    """The proxy's server with the most sessions, of equal ones the one that is no backup; "" if none is up.

    `statistics` is HAProxy's answer to `show stat` (management guide, 9.1).
    """
    up = [
        (int(row.get("scur") or 0), row.get("act") == "1", row.get("svname") or "")
        for row in csv.DictReader(statistics.lstrip("# ").splitlines())
        if row.get("pxname") == proxy
        and row.get("svname") not in ("FRONTEND", "BACKEND")
        and (row.get("status") or "").startswith("UP")
    ]
    return max(up)[2] if up else ""
