"""tempest.conf: a true description of a cloud. Pure."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass

from halab.backend.kinds import NodeKind
from halab.components.model.topology import Topology
from halab.components.services import cinder, cinder_volume, cloud, openstack, rbd
from halab.components.variant import Service
from halab.stack.connection.account import Login

#: The files that run.sh puts into the tree's /run.
CA, DISK = "ca.pem", "guest.raw"


@dataclass(frozen=True, slots=True)
class Guest:
    """The ids of two images, two flavors and the external network. `properties`: the guest image's, to boot."""

    images: tuple[str, str]
    flavors: tuple[str, str]
    network: str
    properties: Mapping[str, str]


@dataclass(frozen=True, slots=True)
class Observed:
    """What tempest must know of a cloud beyond its topology."""

    #: It begins the name of every resource of the run.
    prefix: str
    guest: Guest | None = None
    #: Neutron's API extensions.
    extensions: tuple[str, ...] = ()
    #: The object store's middleware.
    middleware: tuple[str, ...] = ()
    #: The URL of a qcow2 image that glance can download, or "".
    url: str = ""
    #: Whether glance refuses an image whose data does not have its format.
    formats_enforced: bool = True


def _flags(**flags: object) -> dict[str, str]:
    return {name: str(bool(value)).lower() for name, value in flags.items()}


def _of_instances(topology: Topology, guest: Guest) -> dict[str, dict[str, str]]:
    computes = len(topology.running(Service.COMPUTE))
    return {
        "compute": {
            **dict(zip(("image_ref", "image_ref_alt"), guest.images, strict=True)),
            **dict(zip(("flavor_ref", "flavor_ref_alt"), guest.flavors, strict=True)),
            "min_compute_nodes": str(computes),
            "min_microversion": "2.1",
            "max_microversion": "latest",
        },
        "compute-feature-enabled": _flags(
            resize=computes > 1,
            cold_migration=computes > 1,
            live_migration=computes > 1,
            volume_backed_live_migration=computes > 1,
            vnc_console=topology.running(Service.CONSOLE),
        ),
        "network": {"public_network_id": guest.network, "floating_network_name": cloud.OUTER},
        "scenario": {
            "img_file": f"/run/{DISK}",
            "img_disk_format": "raw",
            "img_properties": ",".join(f"{key}:{value}" for key, value in guest.properties.items()),
        },
        "validation": {"image_ssh_user": cloud.GUEST_USER, "image_alt_ssh_user": cloud.GUEST_USER},
    }


def _of_volumes(topology: Topology) -> dict[str, dict[str, str]]:
    ceph, backend = rbd.used(topology), cinder_volume.backend(topology)
    return {
        "volume": {
            "backend_names": backend,
            "backup_driver": backend,
            "storage_protocol": backend,
            "manage_snapshot_ref": "source-name,snapshot-%s",
            "min_microversion": "3.0",
            "max_microversion": "latest",
        },
        "volume-feature-enabled": _flags(
            backup=topology.running(Service.BACKUP),
            snapshot=cinder.has_snapshots(topology),
            manage_volume=ceph,
            manage_snapshot=ceph,
            extend_attached_volume=ceph,
        ),
    }


def config(topology: Topology, account: Login, seen: Observed, kind: NodeKind) -> str:
    """It contains the account's password. On emulated nodes a request takes minutes, and a boot many more."""
    answer, build = kind.paced(("180", "300"), emulated=("600", "1800"))
    sections: dict[str, dict[str, str]] = {
        "DEFAULT": {"debug": "false", "log_file": "/run/tempest.log", "resource_name_prefix": seen.prefix},
        "auth": {
            "admin_username": account.user,
            "admin_project_name": account.project,
            "admin_password": account.password,
        },
        "identity": {
            "uri_v3": f"{openstack.endpoint(topology, openstack.KEYSTONE)}/v3",
            "ca_certificates_file": f"/run/{CA}",
        },
        **{name: {"build_timeout": build} for name in ("compute", "network", "volume")},
        # The defaults name a host in the internet.
        "image": {"build_timeout": build, "http_image": seen.url, "http_qcow2_image": seen.url},
        "image-feature-enabled": _flags(image_format_enforcement=seen.formats_enforced),
        "network-feature-enabled": {
            "api_extensions": ",".join(seen.extensions),
            **_flags(port_security="port-security" in seen.extensions, ipv6_subnet_attributes=True),
        },
        "object-storage-feature-enabled": {
            "discoverable_apis": ",".join(seen.middleware),
            **_flags(container_sync="container_sync" in seen.middleware),
        },
        "oslo_concurrency": {"lock_path": "/tmp"},
        "service-clients": {"http_timeout": answer},
        # Horizon has its own check.
        "service_available": _flags(horizon=False),
        "validation": {**_flags(run_validation=seen.guest), "ssh_timeout": build, "ping_timeout": build},
    }
    for name, options in (_of_volumes(topology) | (_of_instances(topology, seen.guest) if seen.guest else {})).items():
        sections[name] = sections.get(name, {}) | options
    for service in Service:
        for name, option in service.facts.tempest_flags.items():
            if name in sections:
                sections[name] |= _flags(**{option: topology.running(service)})
    return openstack.ini(sections)


def hosts(topology: Topology) -> str:
    """A hosts(5) file with the endpoints' names, which otherwise only the nodes can resolve."""
    return "".join(f"{vip.ip} {vip.name}.{topology.domain}\n" for vip in topology.vips)
