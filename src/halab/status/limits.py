"""The known limitations of an architecture or a kind of node, which `status` and `verify` report."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass

from halab.backend.kinds import NodeKind
from halab.components.model.topology import TIE_BREAKERS, Topology
from halab.components.variant import CacheScope, Role, Service, VipManager

_PACEMAKER, _KEEPALIVED = "Highly Available Openstack Deployments", "osp-ha-deploy, HA-keepalived"
_PLUMGRID, _MIRANTIS = "OpenStack Service High Availability", "Towards a highly available (HA) open cloud"


@dataclass(frozen=True, slots=True)
class Limit:
    """`seed` and `section` name the document and the section that describe the limitation."""

    name: str
    text: str
    seed: str
    section: str

    @property
    def source(self) -> str:
        return f'{self.seed}, "{self.section}"'


def limits(topology: Topology, kind: NodeKind = NodeKind.KVM) -> tuple[Limit, ...]:
    """A stack's limitations in the order of the report. Collapsed and segregated clouds of VMs have none."""
    of_nodes = (Limit(name, text, "docs/reference/nodes.md", "Limits") for name, text in _of_containers(topology))
    return (*_limits(topology), *(() if kind.has_own_kernel else of_nodes))


def _of_containers(topology: Topology) -> Iterator[tuple[str, str]]:
    yield "one kernel", "containers share the host's kernel and clock; a power-off loses no unsynced write"
    if topology.running(Service.NFS):
        yield "no NFS", "the exports are a folder of the host: no client notices a lost storage node"
    if topology.running(Service.OVN):
        yield (
            "user-space datapath",
            "Open vSwitch runs without its kernel module; tunnels and floating IPs have their own NICs",
        )
    if topology.running(Service.KEEPALIVED):
        yield (
            "no process tracking",
            "keepalived detects a dead HAProxy only by polling, which takes some seconds longer",
        )


def _limits(topology: Topology) -> Iterator[Limit]:
    if topology.stack.vips.manager is VipManager.KEEPALIVED:
        text = "during a network partition, a load balancer on each side holds the VIPs"
        yield Limit("VRRP partition", text, _KEEPALIVED, "Keepalived and network partitions")
    replicated = (service for service in (Service.GALERA, Service.RABBITMQ) if len(topology.voters(service)) > 1)
    unmanaged = [service for service in replicated if not topology.managed(service)]
    if unmanaged:
        text = (
            f"after all members of {' and '.join(unmanaged)} have stopped, run ./halab recover --stack "
            f"{topology.stack.name}"
        )
        yield Limit("full restart", text, _KEEPALIVED, "Manual recovery after a full cluster restart")
    if not topology.clusters:
        text = "systemd restarts processes that exit, but a hung node is neither fenced nor reported"
        yield Limit("monitoring", text, _KEEPALIVED, "Service monitoring and recovery required")
        volumes = topology.running(Service.VOLUME)
        where = f"runs on {volumes[0].name}" if volumes else "runs on one node, if the stack has it"
        text = f"it {where}, and fails over only by hand"
        yield Limit("cinder-volume", text, _KEEPALIVED, "Cinder-volume as a single point of failure")
    for cluster in topology.clusters:
        if len(cluster.members) == 1:
            text = f"{cluster.members[0].name} is the only member, so its services are down while it is down"
            yield Limit("one controller", text, _PACEMAKER, "Overall Design")
    if any(node.cluster is None for node in topology.role(Role.COMPUTE)):
        text = "the instances of a lost compute stay down until it returns"
        yield Limit("computes", text, _KEEPALIVED, "Server roles")
    if topology.managed(Service.KEYSTONE):
        text = "when a clone fails, the clones ordered after it restart on its node too"
        yield Limit("clones in order", text, _PACEMAKER, "Historical Context")
    if topology.stack.cache is CacheScope.LOCAL:
        text = "a node accepts a token that was revoked through another node until its cache entry expires"
        yield Limit("revoked tokens", text, _PLUMGRID, "Keystone HA")
    for breaker, service in TIE_BREAKERS.items():
        for node in topology.running(breaker):
            copies = len(topology.running(service))
            text = (
                f"{copies} nodes serve {service}, and {node.name} breaks ties: the service stops if "
                f"{node.name} and one of them are lost"
            )
            yield Limit(f"{service}'s third vote", text, _MIRANTIS, "Nodes and roles")
