"""Runs the storage node's NFS server. It speaks only version 4, and exports a folder only to the nodes that use it."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import Any

from halab.components.model.topology import Node, Topology
from halab.components.recipes.parts import ServicePart
from halab.components.recipes.recipe import File, Recipe
from halab.components.recipes.resetting import Store, folder
from halab.components.recipes.steps import Step, configured
from halab.components.variant import Service

RECIPE = Recipe(Path(__file__).with_name("nfs.sh"))
#: A client's recipe includes this file for the shell function `mount_export`, which mounts an export.
MOUNT = Path(__file__).parent / "files" / "mount.sh"
EXPORT = "/srv/halab/glance"
#: Debian reserves these uids and gids for the users nova, cinder and glance (base-passwd; Debian bug 884178), so they
#: are the same in every image.
NOVA_ID = 64_060
CINDER_ID = 64_061
GLANCE_ID = 64_062
#: Clients mount with `hard`, so that a write waits for the storage node instead of failing half done.
MOUNT_OPTIONS = "nfsvers=4.2,hard,noatime,nosuid,nodev,noexec"


def exports(path: str, owner: int, clients: Iterable[Node], *, giving: bool = False) -> str:
    """The lines of exports(5) that export a service's directory to its clients.

    `owner` is the uid and gid of the service. Root on a client is squashed to that user, because cinder reads its
    volumes as root. With `giving`, root is not squashed, so that it can give the service's files to other users.
    """
    root = "no_root_squash" if giving else f"root_squash,anonuid={owner},anongid={owner}"
    return "".join(f"{path} {node.ip}(rw,sync,no_subtree_check,{root},sec=sys)\n" for node in clients)


def mount(topology: Topology, export: str, where: str) -> File:
    """The systemd mount unit of an export on a client."""
    server = topology.running(Service.NFS)[0].name
    text = f"""[Unit]
Description={export} of {server}
Wants=network-online.target
After=network-online.target

[Mount]
What={server}:{export}
Where={where}
Type=nfs4
Options={MOUNT_OPTIONS},retry=14,_netdev
TimeoutSec=900

[Install]
WantedBy=remote-fs.target
"""
    # systemd requires a mount unit to be named after its mount point (systemd-escape(1)).
    return File(f"/etc/systemd/system/{where.strip('/').replace('/', '-')}.mount", text)


def shares(
    topology: Topology,
    stage: str,
    path: str,
    owner: int,
    clients: Sequence[Node],
    *,
    giving: bool = False,
    group_writes: bool = False,
) -> tuple[Step, ...]:
    """The step `STAGE.share@NODE`, which creates a directory on the storage node and exports it to these clients.

    There is no step if the stack has no NFS or there are no clients. `owner` is the directory's uid and gid.

    With `giving`, root on a client may give files to other users, who may enter the directory to reach them. With
    `group_writes`, new files belong to the owner's group. That includes those that root creates in a container, where
    no NFS server squashes it.
    """
    if not (clients and topology.running(Service.NFS)):
        return ()
    storage = topology.running(Service.NFS)[0].name
    if giving:
        mode = "0755"
    elif group_writes:
        mode = "2770"
    else:
        mode = "0770"
    step = Step(
        name=f"{stage}.share@{storage}",
        node=storage,
        recipe=RECIPE,
        action="share",
        env={"EXPORT": path, "OWNER": str(owner), "MODE": mode},
        files=(File(f"/etc/exports.d/{Path(path).name}.exports", exports(path, owner, clients, giving=giving)),),
        after=frozenset({"nfs.ready"}),
    )
    return (step,)


def server(topology: Topology) -> str:
    """The text of nfs.conf, which serves version 4 over TCP on the node's address.

    The grace period is short, because clients cannot open files during it.
    """
    node = topology.running(Service.NFS)[0]
    return f"""[nfsd]
host={node.ip}
threads=4
vers3=n
vers4=y
vers4.0=n
vers4.1=y
vers4.2=y
udp=n
tcp=y
lease-time=20
grace-time=20

[mountd]
manage-gids=n
"""


def steps(topology: Topology) -> tuple[Step, ...]:
    nodes = topology.running(Service.NFS)
    first = nodes[0]
    files = (
        File("/etc/exports", exports(EXPORT, GLANCE_ID, topology.running(Service.GLANCE))),
        File("/etc/nfs.conf.d/halab.conf", server(topology)),
    )
    configure = configured(RECIPE, first.name, env={"EXPORT": EXPORT, "OWNER": str(GLANCE_ID)}, files=files)
    ready = Step(
        name="nfs.ready",
        node=first.name,
        recipe=RECIPE,
        action="ready",
        env={"EXPORT": EXPORT, "ADDRESS": str(first.ip), "CLIENTS": str(len(topology.running(Service.GLANCE)))},
        after=frozenset({configure.name}),
    )
    return (configure, ready)


PART = ServicePart(Service.NFS, steps)


def exported(name: str, path: str, spares: str = "", **options: Any) -> Store:
    """Declare an export, or a folder in one, as data that `halab reset` restores."""
    return folder(Service.NFS, name, path, copies="/srv/halab/baselines", spares=spares, **options)
