"""The network interfaces beside a stack's bridges, and the bridges that a killed libvirtd left behind."""

from __future__ import annotations

import json
import xml.etree.ElementTree as ElementTree
from collections.abc import Iterator, Sequence

from halab import children, debug
from halab.backend.hypervisor.namespaces import inside
from halab.backend.hypervisor.paths import HypervisorError, Paths
from halab.host.processes import Process


def links(prefix: Sequence[str] = (), *which: str) -> dict[str, str | None]:
    """Each interface, and the bridge that it is on or None; `which`: ip-link(8)'s words for some of them only.

    `prefix`: what to put before a command for it to run where they are. Raises HypervisorError where they are not told.
    """
    command = [*prefix, "ip", "-json", "link", "show", *which]
    done = children.ask(command)
    if done.returncode:
        raise HypervisorError(f"{' '.join(command)}: {done.stderr.strip() or f'exit {done.returncode}'}")
    # Until the kernel has loaded the module for a type, ip prints {} for each interface of another type.
    return {link["ifname"]: link.get("master") for link in json.loads(done.stdout or "[]") if link}


def delete_unnoted_bridges(paths: Paths, holder: Process) -> None:
    """Delete every bridge in the stack's network namespace that is not of a network libvirt has noted as active.

    To be called while no libvirtd runs. With such a bridge left, its network cannot be started: "File exists".
    Raises HypervisorError.
    """
    noted = set(_noted(paths))
    for bridge in links(inside(holder), "type", "bridge"):
        if bridge not in noted:
            children.ask([*inside(holder), "ip", "link", "delete", bridge])


def _noted(paths: Paths) -> Iterator[str]:
    """The bridges in libvirt's notes on active networks (run/libvirt/network/<name>.xml)."""
    for status in (paths.run / "libvirt" / "network").glob("*.xml"):
        try:
            tree = ElementTree.parse(status)
        except ElementTree.ParseError:
            debug.handled()
            continue
        for bridge in tree.iter("bridge"):
            yield bridge.get("name", "")
