"""Ceph's clients: glance, cinder and nova reach their pools through librbd, each with an account of its own."""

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
POOLS = IMAGES, VOLUMES, DISKS, BACKUPS = "images", "volumes", "vms", "backups"
#: The monitors' ports for the protocol's versions 2 and 1.
PORTS = 3300, 6789


@dataclass(frozen=True, slots=True)
class Account:
    """`user` is its name in Ceph and on the node. It `writes` to some pools, and only `reads` others."""

    user: str
    writes: tuple[str, ...]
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
GLANCE = Account("glance", (IMAGES,), (VOLUMES, DISKS))
CINDER = Account("cinder", (VOLUMES, BACKUPS), (IMAGES,))
NOVA = Account("nova", (DISKS,), (IMAGES,))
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
    """Of the node's monitor."""
    return f"[v2:{node.ip}:{PORTS[0]},v1:{node.ip}:{PORTS[1]}]"


def options(topology: Topology) -> dict[str, str]:
    """The global options that members and clients share."""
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
    """The steps of a client, whose `configure` waits until its node can use the pools."""

    def waiting(step: Step) -> Step:
        waits = used(topology) and step.action == "configure"
        return replace(step, after=step.after | {on(RECIPE, "configure", step.node)}) if waits else step

    return tuple(map(waiting, steps))


def _configure(topology: Topology, node: Node, accounts: Mapping[str, Account]) -> Step:
    keyrings = (
        File(f"/etc/ceph/ceph.client.{user}.keyring", keyring(f"client.{user}", one.secret), "root", user, 0o640)
        for user, one in accounts.items()
    )
    files = (File(CONFIG, openstack.ini({"global": options(topology)})), *keyrings)
    secrets = frozenset(account.secret for account in accounts.values())
    return configured(RECIPE, node.name, {"USERS": " ".join(accounts)}, files, secrets, after=("ceph.ready",))


def steps(topology: Topology) -> tuple[Step, ...]:
    """`rbd.configure@N` on every client."""
    clients = {
        node: {account.user: account for service, account in ACCOUNTS.items() if service in node.services}
        for node in topology.nodes
    }
    return tuple(_configure(topology, node, accounts) for node, accounts in clients.items() if accounts)
