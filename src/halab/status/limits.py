"""What an architecture cannot do by its design, from its topology: named by status, verify and docs, never hidden."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass

from halab.components.topology import TIE_BREAKERS, Topology
from halab.components.variant import CacheScope, Role, Service, VipManager

_PACEMAKER, _KEEPALIVED = "Highly Available Openstack Deployments", "osp-ha-deploy, HA-keepalived"
_PLUMGRID, _MIRANTIS = "OpenStack Service High Availability", "Towards a highly available (HA) open cloud"


@dataclass(frozen=True, slots=True)
class Limit:
    """`seed` and `section`: where that is described."""

    name: str
    text: str
    seed: str
    section: str

    @property
    def source(self) -> str:
        return f'{self.seed}, "{self.section}"'


def limits(topology: Topology, *, containers: bool = False) -> tuple[Limit, ...]:
    """Those of a stack, in the order in which they are told. Collapsed and segregated clouds of VMs have none."""
    of_nodes = (Limit(name, text, "docs/nodes.md", "Limits") for name, text in _of_containers(topology))
    return (*_limits(topology), *(of_nodes if containers else ()))


def _of_containers(topology: Topology) -> Iterator[tuple[str, str]]:
    yield "one kernel", "containers have the host's kernel and clock; one that is switched off loses no unsynced write"
    if topology.running(Service.NFS):
        yield "no NFS", "the exports are a folder of the host: no client notices a lost storage node"
    if topology.running(Service.OVN):
        yield "user-space datapath", "Open vSwitch runs without the kernel's; tunnels and floating IPs have own cards"
    if topology.running(Service.KEEPALIVED):
        yield "no process tracking", "keepalived notices a dead HAProxy by its check alone, some seconds later"


def _limits(topology: Topology) -> Iterator[Limit]:
    if topology.stack.vips.manager is VipManager.KEEPALIVED:
        text = "load balancers that cannot hear one another each hold the VIPs, until they hear one another again"
        yield Limit("VRRP partition", text, _KEEPALIVED, "Keepalived and network partitions")
    alone = [s for s in (Service.GALERA, Service.RABBITMQ) if topology.running(s) and not topology.managed(s)]
    if alone:
        text = f"{' and '.join(alone)}, once all members have stopped: ./halab recover --stack {topology.stack.name}"
        yield Limit("full restart", text, _KEEPALIVED, "Manual recovery after a full cluster restart")
    if not topology.clusters:
        text = "systemd starts a process that ended again; nobody fences a node that hangs, or tells anyone"
        yield Limit("monitoring", text, _KEEPALIVED, "Service monitoring and recovery required")
        volumes = topology.running(Service.VOLUME)
        where = f"runs on {volumes[0].name}" if volumes else "runs, where a stack has it, on one node"
        text = f"it {where}, and on another only by hand"
        yield Limit("cinder-volume", text, _KEEPALIVED, "Cinder-volume as a single point of failure")
    for cluster in topology.clusters:
        if len(cluster.members) == 1:
            text = f"{cluster.members[0].name} has no second: what it runs is away while it is"
            yield Limit("one controller", text, _PACEMAKER, "Overall Design")
    if any(node.cluster is None for node in topology.role(Role.COMPUTE)):
        text = "instances of a compute that is lost stay down until it is back"
        yield Limit("computes", text, _KEEPALIVED, "Server roles")
    if topology.managed(Service.KEYSTONE):
        text = "a clone that fails takes along those ordered after it on its node, which start again after it"
        yield Limit("clones in order", text, _PACEMAKER, "Historical Context")
    if topology.stack.cache is CacheScope.LOCAL:
        text = "a node's cache may let a token in, until its entry expires, that was revoked through another node"
        yield Limit("revoked tokens", text, _PLUMGRID, "Keystone HA")
    for breaker, service in TIE_BREAKERS.items():
        for node in topology.running(breaker):
            copies = len(topology.running(service))
            text = (
                f"{copies} nodes serve {service}, and {node.name} breaks ties: "
                f"without {node.name} and one of them it stops"
            )
            yield Limit(f"{service}'s third vote", text, _MIRANTIS, "Nodes and roles")
