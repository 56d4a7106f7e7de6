"""The script that each node runs for a poll, and the units and mounts that it is asked about."""

from __future__ import annotations

import shlex
from collections.abc import Mapping
from pathlib import Path

from halab.components.model.topology import Node, Topology
from halab.components.services import APIS, ceph, glance, nova_compute, ovn
from halab.components.variant import Membership, Service
from halab.components.variant.releases import CORE
from halab.status.assessment import stuck

_SCRIPT = Path(__file__).with_name("gather.sh")
#: The systemd units of each service.
UNITS: Mapping[Service, tuple[str, ...]] = {
    Service.GALERA: ("mariadb", "galera-check"),
    Service.RABBITMQ: ("rabbitmq-server",),
    Service.TIEBREAKER: ("rabbitmq-server",),
    Service.NFS: ("nfs-server",),
    Service.GATEWAY: ("dnsmasq", "nftables"),
    Service.MEMCACHED: ("memcached",),
    Service.HAPROXY: ("haproxy",),
    Service.KEEPALIVED: ("keepalived",),
    Service.REDIS: ("redis-server", "redis-sentinel"),
    Service.GARBD: ("garb",),
    Service.OVN: ("ovn-databases", "ovn-northd", "ovn-controller"),
    Service.COMPUTE: ("nova-compute", ovn.METADATA_AGENT, "ovn-controller"),
    Service.CONSOLE: ("nova-novncproxy",),
    Service.VOLUME: ("cinder-volume",),
    Service.BACKUP: ("cinder-backup",),
    Service.EVACUATOR: ("evacuator",),
    Service.SWIFT_STORAGE: ("swift-storage", "swift-upkeep", "swift-rsync"),
    Service.CEILOMETER: ("ceilometer",),
    Service.CEILOMETER_COMPUTE: ("ceilometer-compute",),
    Service.CEPH: (ceph.MONITOR, ceph.OSD, ceph.MANAGER),
    **{api.service: (api.unit, *api.workers) for api in APIS},
}
#: The programs that a resource agent may start outside their unit.
PROGRAMS: Mapping[Service, str] = {Service.GALERA: "mariadbd", Service.RABBITMQ: "beam.smp"}


def unit_of(subject: str) -> str:
    """The main unit of a service. Any other subject of a trouble is a unit already."""
    return next((units[0] for service, units in UNITS.items() if service == subject), subject)


def core_units(service: Service) -> tuple[str, ...]:
    """Those of a service's units that run the stack's release of OpenStack."""
    return tuple(unit for unit in UNITS.get(service, ()) if unit.partition("-")[0] in CORE)


def mounts(topology: Topology) -> Mapping[Service, str]:
    """Where a service needs an NFS export. Cinder mounts its own, and reports as down without it."""
    folders = {Service.GLANCE: glance.IMAGES, Service.COMPUTE: nova_compute.INSTANCES}
    return folders if topology.running(Service.NFS) else {}


def script(topology: Topology, node: Node, timeout: float, *, gently: bool = False) -> str:
    """`timeout`: seconds for each program that can hang. `gently`: users' resources are left out."""
    values = {
        "MEMBER": "yes" if node.membership is Membership.FULL else "no",
        "SERVICES": " ".join(node.services),
        "UNITS": " ".join(unit for service in node.services for unit in UNITS.get(service, ())),
        "CORE": " ".join(unit for service in node.services for unit in core_units(service)),
        "MOUNTS": " ".join(folder for service, folder in mounts(topology).items() if service in node.services),
        "TIMEOUT": f"{timeout:.0f}",
        "STUCK": "" if gently else stuck.query(topology),
    }
    exports = "".join(f"export {name}={shlex.quote(value)}\n" for name, value in values.items())
    return exports + _SCRIPT.read_text()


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
