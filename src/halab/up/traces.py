"""What libvirt leaves on the host of a VM that is undefined: its logs and its AppArmor profile."""

from __future__ import annotations

import os
import re
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from halab.components.topology import node_uuid
from halab.host import apparmor
from halab.stack import claims, objects
from halab.stack.console import SYSTEM_LOGS
from halab.stack.objects import Owner
from halab.stack.workspace import Workspace

_LOG = re.compile(r"(.+?)(?:-console)?\.log(?:\..+)?")


@dataclass(frozen=True, slots=True)
class Traces:
    """`domains`: the names whose logs on a system libvirtd are the stack's. `uuids`: of the stack's VMs."""

    domains: frozenset[str] = frozenset()
    uuids: frozenset[str] = frozenset()


def of(workspace: Workspace, uri: str, owner: Owner, bearing: Sequence[objects.Object]) -> Traces:
    """Of every VM that the stack has had, also of those that an earlier up removed. Only root can remove them."""
    topology, embedded = workspace.topology, workspace.paths.serve(uri)
    folder = workspace.paths.log / "qemu" if embedded else SYSTEM_LOGS
    if not claims.on_this_host(uri) or not os.access(folder, os.W_OK):
        return Traces()
    logged = {found[1] for log in folder.iterdir() if (found := _LOG.fullmatch(log.name))}
    strangers = {item.name for item in bearing if item.stranger}
    nodes = {name: node for name in logged - strangers if (node := objects.node_of(topology, name))}
    uuids = {uuid for name in nodes for uuid in owner.uuids(name)}
    if owner.ssh_key:  # a cloud without an id
        uuids |= {node_uuid(topology.stack.cloud, node) for node in nodes.values()}
    return Traces(frozenset(() if embedded else nodes), frozenset(() if workspace.paths.unconfined.exists() else uuids))


def remove(traces: Traces) -> list[str]:
    """Returns what is still there afterwards, a line each."""
    for log in _logs(traces):
        with suppress(OSError):
            log.unlink()
    for profile in apparmor.unused_profiles(traces.uuids):
        apparmor.remove_profile(profile)
    profiles = apparmor.unused_profiles(traces.uuids)
    return [*(f"log {log}" for log in _logs(traces)), *(f"AppArmor profile {profile}" for profile in profiles)]


def remove_profiles(workspace: Workspace) -> None:
    """Those of the stack's VMs that no longer run. The logs stay, as after any `pulumi destroy`."""
    if record := workspace.record():
        uri = workspace.paths.uri if record.hypervisor == claims.EMBEDDED else record.hypervisor
        remove(Traces(uuids=of(workspace, uri, Owner.of(workspace), ()).uuids))


def _logs(traces: Traces) -> list[Path]:
    logs = SYSTEM_LOGS.iterdir() if traces.domains else ()
    return [log for log in logs if (found := _LOG.fullmatch(log.name)) and found[1] in traces.domains]
