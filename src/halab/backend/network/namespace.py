"""The network namespace from which a cloud's addresses can be reached.

setns(2) moves a single thread. A socket stays in the namespace in which it was created, and threads and processes
start in the namespace of the thread that starts them. So one process can talk to two clouds with the same addresses.
"""

from __future__ import annotations

import os
from contextlib import AbstractContextManager, nullcontext
from typing import Protocol

from halab import debug
from halab.backend.hypervisor import namespaces
from halab.host.processes import Process


class NetworkNamespace(Protocol):
    def entered(self) -> AbstractContextManager[None]:
        """Within the block, the calling thread is in the namespace."""

    @property
    def is_abandoned(self) -> bool:
        """Whether the cloud's hypervisor has ended since the namespace was opened."""

    @property
    def hides_host(self) -> bool:
        """Whether this process was started inside it, so that other programs of the host cannot reach its ports."""

    def close(self) -> None: ...


class HostNamespace:
    """The host's own namespace, which has the bridges of a system libvirtd."""

    is_abandoned = False
    hides_host = False

    def entered(self) -> AbstractContextManager[None]:
        return nullcontext()

    def close(self) -> None:
        pass


class CloudNamespace:
    """The namespace of an embedded hypervisor. While this object is open, it outlives the hypervisor's `holder`."""

    def __init__(self, holder: Process) -> None:
        self._holder = holder
        self._descriptor = namespaces.open_network(holder.pid)

    def entered(self) -> AbstractContextManager[None]:
        return namespaces.visiting(self._descriptor)

    @property
    def is_abandoned(self) -> bool:
        try:
            return not self._is_namespace_of(str(self._holder.pid))
        except OSError:
            debug.handled()
            return True

    @property
    def hides_host(self) -> bool:
        return self._is_namespace_of("self")

    def close(self) -> None:
        os.close(self._descriptor)

    def _is_namespace_of(self, process: str) -> bool:
        return os.stat(f"/proc/{process}/ns/net").st_ino == self._holder.netns
