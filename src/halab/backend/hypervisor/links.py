"""Lists a stack's network interfaces, and deletes the bridges that a killed libvirtd has left behind."""

from __future__ import annotations

import json
import xml.etree.ElementTree as ElementTree
from collections.abc import Iterator, Sequence

from halab import children, debug
from halab.backend.hypervisor.namespaces import inside
from halab.backend.hypervisor.paths import HypervisorError, Paths
from halab.host.processes import Process


def links(prefix: Sequence[str] = (), *which: str) -> dict[str, str | None]:
    """Map each interface to the bridge that it is attached to, or to None. Raises HypervisorError.

    `prefix` has the words that run a command in the right network namespace. `which` is a filter of ip-link(8), such as
    "type", "bridge".
    """
    command = [*prefix, "ip", "-json", "link", "show", *which]
    listing = children.ask(command)
    if listing.returncode:
        raise HypervisorError(f"{' '.join(command)}: {listing.stderr.strip() or f'exit {listing.returncode}'}")
    # Until the kernel has loaded the module for a type, ip prints {} for each interface of another type.
    return {link["ifname"]: link.get("master") for link in json.loads(listing.stdout or "[]") if link}


def delete_unnoted_bridges(paths: Paths, holder: Process) -> None:
    """Delete each bridge in the stack's namespace that belongs to no active network. Raises HypervisorError.

    Such a bridge would make the start of its network fail with "File exists". Call this only while no libvirtd runs.
    """
    noted = set(_noted(paths))
    for bridge in links(inside(holder), "type", "bridge"):
        if bridge not in noted:
            children.ask([*inside(holder), "ip", "link", "delete", bridge])


def _noted(paths: Paths) -> Iterator[str]:
    """Yields the bridge of each network that libvirt's status files list as active."""
    for status in (paths.run / "libvirt" / "network").glob("*.xml"):
        try:
            tree = ElementTree.parse(status)
        except ElementTree.ParseError:
            debug.handled()
            continue
        for bridge in tree.iter("bridge"):
            yield bridge.get("name", "")
