"""What libvirt leaves on the host after a VM is undefined: its logs and its AppArmor profile."""

from __future__ import annotations

import os
import re
from collections.abc import Collection
from dataclasses import dataclass
from pathlib import Path

from halab.backend import objects
from halab.backend.objects import Owner
from halab.components.model.topology import Topology, node_uuid
from halab.debug import ignoring
from halab.host import apparmor

#: Where a system libvirtd keeps the logs and console logs of its VMs.
SYSTEM_LOGS = Path("/var/log/libvirt/qemu")
_LOG = re.compile(r"(.+?)(?:-console)?\.log(?:\..+)?")


@dataclass(frozen=True, slots=True)
class Traces:
    #: The VMs whose logs in SYSTEM_LOGS are the cloud's.
    domains: frozenset[str] = frozenset()
    #: The UUIDs after which the profiles of the cloud's VMs are named.
    uuids: frozenset[str] = frozenset()

    def without_logs(self) -> Traces:
        return Traces(uuids=self.uuids)


def find(topology: Topology, log_folder: Path, owner: Owner, foreign_names: Collection[str] = ()) -> Traces:
    """The traces of every VM that the cloud has ever had, as the logs in libvirt's folder name them.

    Only root can remove traces, so for other users there are none.
    """
    if not os.access(log_folder, os.W_OK):
        return Traces()
    logged = {_domain_of(log) for log in log_folder.iterdir()}.difference(foreign_names)
    domains = {name for name in logged if objects.node_of(topology, name)}
    uuids = {uuid for name in domains for uuid in owner.uuids(name)}
    if owner.ssh_key:  # The cloud has no id, so its UUIDs derive from its name.
        uuids |= {node_uuid(topology.stack.cloud, objects.node_of(topology, name)) for name in domains}
    return Traces(frozenset(domains), frozenset(uuids))


def remove(traces: Traces) -> list[str]:
    """Delete the logs, and the profiles that no process uses. Returns a line for each that is still there."""
    for log in _logs(traces):
        with ignoring(OSError):
            log.unlink()
    for profile in apparmor.unused_profiles(traces.uuids):
        apparmor.remove_profile(profile)
    left = [f"log {log}" for log in _logs(traces)]
    left += [f"AppArmor profile {profile}" for profile in apparmor.unused_profiles(traces.uuids)]
    return left


def _domain_of(log: Path) -> str:
    match = _LOG.fullmatch(log.name)
    return match[1] if match else ""


def _logs(traces: Traces) -> list[Path]:
    if not traces.domains:
        return []
    return [log for log in SYSTEM_LOGS.iterdir() if _domain_of(log) in traces.domains]
