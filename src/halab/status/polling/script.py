"""The script that each node runs for a poll, and the units and mounts that it is asked about."""

from __future__ import annotations

import shlex
from collections.abc import Collection, Iterable, Mapping
from pathlib import Path

from halab.components.cluster import fencing
from halab.components.model.topology import Cluster, Node, Topology
from halab.components.services import glance, nova_compute, ovn
from halab.components.variant import Membership, Service
from halab.components.variant.releases import CORE
from halab.fleet import records
from halab.status.assessment import neutron, stuck

#: gather.sh calls the functions of the others.
_SCRIPTS = tuple(Path(__file__).with_name(name) for name in ("daemons.sh", "next_loss.sh", "gather.sh"))
#: The programs that a resource agent may start outside their unit.
PROGRAMS: Mapping[Service, str] = {Service.GALERA: "mariadbd", Service.RABBITMQ: "beam.smp"}


def unit_of(subject: str, services: Iterable[Service] = Service) -> str:
    """The main unit of one of these services. Any other subject of a trouble is a unit already."""
    return next((service.units[0] for service in services if service == subject), subject)


def core_units(service: Service) -> tuple[str, ...]:
    """Those of a service's units that run the stack's release of OpenStack."""
    return tuple(unit for unit in service.units if unit.partition("-")[0] in CORE)


def mounts(topology: Topology) -> Mapping[Service, str]:
    """Where a service needs an NFS export. Cinder mounts its own, and reports as down without it."""
    folders = {Service.GLANCE: glance.IMAGES, Service.COMPUTE: nova_compute.INSTANCES}
    return folders if topology.running(Service.NFS) else {}


def tunnel_peers(topology: Topology, node: Node) -> tuple[Node, ...]:
    """The chassis whose tunnel ends this node pings: the gateways, and the next one. All pairs would be too many."""
    chassis = ovn.all_chassis(topology)
    if node not in chassis:
        return ()
    following = chassis[(chassis.index(node) + 1) % len(chassis)]
    return tuple(peer for peer in dict.fromkeys((*topology.running(Service.OVN), following)) if peer != node)


def _fence_devices(topology: Topology, cluster: Cluster) -> list[str]:
    """One for each fence daemon."""
    devices = (device for device in reversed(fencing.devices(topology, cluster)) if device.level == 1 and device.nodes)
    return list({device.host: device.id for device in devices}.values())


def script(topology: Topology, node: Node, timeout: float, *, gently: bool = False, off: Collection[str] = ()) -> str:
    """`timeout`: seconds for each program that can hang. `off`: the nodes that do not run.

    `gently` leaves out users' stuck resources, and the questions about the next loss.
    """
    cluster = topology.cluster_of(node)
    looks_ahead = cluster is not None and node.membership is Membership.FULL and not gently
    peers = (peer for peer in tunnel_peers(topology, node) if peer.name not in off)
    values = {
        "MEMBER": "yes" if node.membership is Membership.FULL else "no",
        "SERVICES": " ".join(node.services),
        "ANSWERING": " ".join(service for service in node.services if service.facts.answers),
        "UNITS": " ".join(unit for service in node.services for unit in service.units),
        "CORE": " ".join(unit for service in node.services for unit in core_units(service)),
        "MOUNTS": " ".join(folder for service, folder in mounts(topology).items() if service in node.services),
        "TIMEOUT": f"{timeout:.0f}",
        "STUCK": "" if gently else stuck.query(topology),
        "FLEET": records.query(topology) if Service.GALERA in node.services else "",
        "NEUTRON": neutron.query(topology) if Service.GALERA in node.services and not gently else "",
        "FENCE_DEVICES": " ".join(_fence_devices(topology, cluster)) if cluster and looks_ahead else "",
        "SIMULATE": "yes" if cluster and looks_ahead and len(cluster.members) > 1 else "",
        "ADDRESS": str(node.ip),
        "PEERS": " ".join(f"{peer.name}/{peer.ip}/{ovn.tunnel_end(peer)}" for peer in peers),
        "MTU": str(topology.mtu),
        "VRRP_INSTANCES": str(sum(node.name in vip.nodes for vip in topology.vips)),
    }
    exports = "".join(f"export {name}={shlex.quote(value)}\n" for name, value in values.items())
    return exports + "".join(file.read_text() for file in _SCRIPTS)


def sections(output: str) -> dict[str, str]:
    """The script's output by section."""
    found: dict[str, list[str]] = {}
    current: list[str] = []
    for line in output.splitlines():
        if line.startswith("== "):
            current = found.setdefault(line[3:], [])
        else:
            current.append(line)
    return {name: "\n".join(lines) for name, lines in found.items()}
