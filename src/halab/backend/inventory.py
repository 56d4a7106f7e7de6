"""What a stack has on this host, for commands that list stacks and may know no more of one than its record.

In these functions, `backend` is the name in the record: "embedded", the URI of a libvirt, or "" without a record.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path

from halab import debug
from halab.backend import libvirt, objects
from halab.backend.hypervisor.paths import EMBEDDED, INSIDE_POOL, Paths
from halab.backend.machines import Running
from halab.components.model.topology import Topology
from halab.host.capacity import occupied
from halab.provider import ProviderError


class NodeCounter:
    """Counts the defined nodes of stacks. It asks each libvirt once, and waits `timeout` seconds for it."""

    def __init__(self, timeout: float) -> None:
        self._timeout = timeout
        self._domains_by_uri: dict[str, Mapping[str, Sequence[str]] | None] = {}

    def count(self, backend: str, paths: Paths, cloud: str) -> int | None:
        """None if the libvirt is on another host or does not answer. `cloud` is the name in the nodes' metadata."""
        if not _is_shared(backend):
            return len(paths.domains())
        if backend not in self._domains_by_uri:
            self._domains_by_uri[backend] = self._domains_by_cloud(backend)
        domains = self._domains_by_uri[backend]
        return None if domains is None else len(domains.get(cloud, ()))

    def _domains_by_cloud(self, uri: str) -> Mapping[str, Sequence[str]] | None:
        if not libvirt.on_this_host(uri) or not libvirt.answers(uri, self._timeout):
            return None
        try:
            return objects.domains_by_cloud(uri)
        except ProviderError:
            debug.handled()
            return None


def processes(backend: str, paths: Paths, domains: Iterable[str], running: Iterable[Running]) -> tuple[Running, ...]:
    """Those of the `running` processes that are the stack's. `domains` is only read for a shared libvirt."""
    if not _is_shared(backend):
        return tuple(process for process in running if process.root == paths.root)
    names = set(domains)
    return tuple(process for process in running if process.root is None and process.domain in names)


def pool_folder(backend: str, paths: Paths, topology: Topology) -> Path:
    """The folder of the stack's volumes, on the host of its libvirt."""
    return (INSIDE_POOL if _is_shared(backend) else paths.pool) / topology.prefix


def disk_usage(backend: str, paths: Paths, topology: Topology | None) -> int:
    """The bytes of the stack's folder and of its volumes on this host."""
    usage = occupied(paths.root)
    if topology and _is_shared(backend) and libvirt.on_this_host(backend):
        usage += occupied(pool_folder(backend, paths, topology))
    return usage


def _is_shared(backend: str) -> bool:
    return backend not in ("", EMBEDDED)
