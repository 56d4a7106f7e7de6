"""The storage node's NFS server: version 4 only; exports for the nodes that need them and no others."""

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
#: `mount_export` of what `mount` describes.
MOUNT = Path(__file__).parent / "files" / "mount.sh"
EXPORT = "/srv/halab/glance"
#: Debian's reserved uids and gids of the users nova, cinder and glance (base-passwd; Debian bug 884178), the same in
#: every image.
NOVA_ID, CINDER_ID, GLANCE_ID = 64_060, 64_061, 64_062
#: How clients mount an export. Hard: a write waits for the storage node rather than fail half done.
MOUNT_OPTIONS = "nfsvers=4.2,hard,noatime,nosuid,nodev,noexec"


def exports(path: str, owner: int, clients: Iterable[Node], *, giving: bool = False) -> str:
    """exports(5). `owner`: uid and gid of the service whose directory it is.

    Root on a client is that service here, and nothing more: cinder looks at its volumes as root. Unless it is `giving`
    the service's files to other users.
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
    # systemd wants this name for it (systemd-escape(1)).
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
    """`STAGE.share@S` on the storage node: one more export, of a directory that is the owner's (uid and gid).
    Nothing in a stack without NFS, or without clients.

    `giving`: as for `exports`; who is given a file has to find it. `group_writes`: new files belong to the owner's
    group, also those that root makes in a container, where no server squashes it.
    """
    if not (clients and topology.running(Service.NFS)):
        return ()
    storage = topology.running(Service.NFS)[0].name
    step = Step(
        name=f"{stage}.share@{storage}",
        node=storage,
        recipe=RECIPE,
        action="share",
        env={"EXPORT": path, "OWNER": str(owner), "MODE": "0755" if giving else "2770" if group_writes else "0770"},
        files=(File(f"/etc/exports.d/{Path(path).name}.exports", exports(path, owner, clients, giving=giving)),),
        after=frozenset({"nfs.ready"}),
    )
    return (step,)


def server(topology: Topology) -> str:
    """nfs.conf: version 4 over TCP on the node's address; a short grace, since a client cannot open files during it."""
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
    """An export, or a folder in one, as a store of `halab reset`."""
    return folder(Service.NFS, name, path, copies="/srv/halab/baselines", spares=spares, **options)
