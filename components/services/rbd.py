"""Configures Ceph's clients. Glance, cinder and nova reach their pools through librbd, each with its own account."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, replace
from pathlib import Path

from halab.components.model.topology import Node, Topology, derived_uuid
from halab.components.recipes.recipe import File, Recipe
from halab.components.recipes.steps import Step, configured, on
from halab.components.services import openstack
from halab.components.variant import Service

RECIPE = Recipe(Path(__file__).with_suffix(".sh"))
CONFIG = "/etc/ceph/ceph.conf"
IMAGES = "images"
VOLUMES = "volumes"
DISKS = "vms"
BACKUPS = "backups"
POOLS = (IMAGES, VOLUMES, DISKS, BACKUPS)
#: A monitor speaks version 2 of Ceph's protocol on the first port, and version 1 on the second.
PORTS = (3300, 6789)


@dataclass(frozen=True, slots=True)
class Account:
    """A Ceph client and the pools that it may use."""

    #: The client's name in Ceph, which is also its Unix user on the node.
    user: str
    #: The pools that it may read and write.
    writes: tuple[str, ...]
    #: The pools that it may only read.
    reads: tuple[str, ...] = ()

    @property
    def secret(self) -> str:
        return f"CEPH_{self.user.upper()}_KEY"

    @property
    def capabilities(self) -> dict[str, str]:
        writes = [f"profile rbd pool={pool}" for pool in self.writes]
        reads = [f"profile rbd-read-only pool={pool}" for pool in self.reads]
        return {"mon": "profile rbd", "mgr": ", ".join(writes), "osd": ", ".join((*writes, *reads))}


#: Glance looks for an image's clones before it deletes the image. Nova uploads an instance's snapshot, since it may not
#: write images: a clone would need glance's `show_multiple_locations`, which lets users change an image's data.
GLANCE = Account("glance", writes=(IMAGES,), reads=(VOLUMES, DISKS))
CINDER = Account("cinder", writes=(VOLUMES, BACKUPS), reads=(IMAGES,))
NOVA = Account("nova", writes=(DISKS,), reads=(IMAGES,))
ACCOUNTS: Mapping[Service, Account] = {
    Service.GLANCE: GLANCE,
    Service.VOLUME: CINDER,
    Service.BACKUP: CINDER,
    Service.COMPUTE: NOVA,
}


def used(topology: Topology) -> bool:
    """Whether images, volumes and instances' disks are on Ceph. Otherwise they are on NFS."""
    return bool(topology.running(Service.CEPH))


def fsid(topology: Topology) -> str:
    return derived_uuid(topology.stack.cloud, "ceph")


def libvirt_secret(topology: Topology, account: Account) -> str:
    """The UUID under which the computes' libvirt has the account's key."""
    return derived_uuid(topology.stack.cloud, account.secret)


def addresses(node: Node) -> str:
    """The addresses of a node's monitor, in the format of `mon_host`."""
    return f"[v2:{node.ip}:{PORTS[0]},v1:{node.ip}:{PORTS[1]}]"


def options(topology: Topology) -> dict[str, str]:
    """The global options of ceph.conf that Ceph's own nodes and its clients share."""
    found = {
        "fsid": fsid(topology),
        "mon_host": " ".join(map(addresses, topology.running(Service.CEPH))),
        "log_to_file": "false",
    }
    if timers := topology.timing.ceph:
        found |= {
            "osd_heartbeat_interval": str(timers.interval),
            "osd_heartbeat_grace": str(timers.osd),
            "osd_mon_report_interval": str(timers.interval),
            "mon_osd_adjust_heartbeat_grace": "false",
            "mon_lease": str(timers.lease),
            "mon_election_timeout": str(timers.lease),
            "mon_client_ping_interval": str(timers.interval),
            "mon_client_ping_timeout": str(timers.osd),
            "osd_client_watch_timeout": str(timers.watch),
        }
    return found


def keyring(entity: str, secret: str, capabilities: Mapping[str, str] | None = None) -> str:
    granted = {f"caps {daemon}": f'"{text}"' for daemon, text in (capabilities or {}).items()}
    return openstack.ini({entity: {"key": f"@{{{secret}}}", **granted}})


def before(topology: Topology, steps: Iterable[Step]) -> tuple[Step, ...]:
    """A service's steps, changed so that each `configure` waits until its node can use Ceph's pools.

    They are unchanged in a stack without Ceph.
    """

    def waiting(step: Step) -> Step:
        if used(topology) and step.action == "configure":
            return replace(step, after=step.after | {on(RECIPE, "configure", step.node)})
        return step

    return tuple(map(waiting, steps))


def _configure(topology: Topology, node: Node, accounts: Mapping[str, Account]) -> Step:
    files = [File(CONFIG, openstack.ini({"global": options(topology)}))]
    for user, account in accounts.items():
        text = keyring(f"client.{user}", account.secret)
        files.append(File(f"/etc/ceph/ceph.client.{user}.keyring", text, group=user, mode=0o640))
    secrets = frozenset(account.secret for account in accounts.values())
    return configured(
        RECIPE, node.name, env={"USERS": " ".join(accounts)}, files=tuple(files), secrets=secrets, after=("ceph.ready",)
    )


def steps(topology: Topology) -> tuple[Step, ...]:
    """The steps that install ceph.conf and the keyrings on each node that runs a client of Ceph."""
    found = []
    for node in topology.nodes:
        accounts = {account.user: account for service, account in ACCOUNTS.items() if service in node.services}
        if accounts:
            found.append(_configure(topology, node, accounts))
    return tuple(found)
