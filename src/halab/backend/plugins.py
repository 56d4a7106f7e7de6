"""halab's providers for the embedded hypervisor under the Pulumi CLI, which runs outside the stack's namespaces.

`pulumi refresh` and `pulumi destroy` do not run the program, so the providers start the hypervisor themselves.
"""

from __future__ import annotations

import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from urllib.parse import parse_qs, urlsplit

from halab.backend.hypervisor import Hypervisor, HypervisorError
from halab.components.model.naming import cloud_of
from halab.components.runtime.plugins import OWN
from halab.embedded import plugin
from halab.embedded.providers.command.provider import REMOTE, CommandProvider
from halab.embedded.providers.libvirt import LibvirtProvider
from halab.embedded.providers.libvirt.host import Host
from halab.errors import DONE, RefusedError
from halab.provider import Call, Props, ProviderError


class EmbeddedLibvirt(LibvirtProvider):
    """Starts the embedded hypervisor at its first operation, and stops it when the last object is deleted."""

    def __init__(self) -> None:
        super().__init__()
        self._lock = threading.Lock()
        self._started = False
        self._deleting = 0

    def _hypervisor(self) -> Hypervisor:
        uri = super()._configured().uri
        folder = Path(parse_qs(urlsplit(uri).query).get("socket", ["/"])[0]).parent.parent.parent
        hypervisor = Hypervisor(folder.name, folder.parent.parent, containers=uri.startswith("lxc"))
        if hypervisor.uri != uri:
            raise HypervisorError(f"{uri} is not the address of an embedded hypervisor")
        return hypervisor

    def _configured(self) -> Host:
        with self._lock:
            if not self._started:
                try:
                    self._hypervisor().start()
                except HypervisorError as error:
                    raise ProviderError(str(error)) from None
                self._started = True
        return super()._configured()

    def delete(self, type_: str, call: Call, id_: str, inputs: Props, outputs: Props) -> None:
        with self._lock:
            self._deleting += 1
        try:
            super().delete(type_, call, id_, inputs, outputs)
        finally:
            with self._lock:
                self._deleting -= 1
                if self._started and not self._deleting and self._hypervisor().is_empty():
                    self.close()
                    self._hypervisor().stop()
                    self._started = False


class Commands(CommandProvider):
    """Makes its SSH connections from the network namespace of the stack that a resource belongs to."""

    def __init__(self) -> None:
        super().__init__(Path.cwd())
        self._lock = threading.Lock()
        self._entered = False

    def _ran(self, type_: str, call: Call, command: str | None, inputs: Props, previous: Props) -> Props:
        with self._lock:
            if type_ == REMOTE and not self._entered:
                with ThreadPoolExecutor(1) as thread:
                    thread.submit(self._enter, cloud_of(call.urn)).result()
                self._entered = True
        return super()._ran(type_, call, command, inputs, previous)

    def _enter(self, stack: str) -> None:
        try:
            hypervisor = Hypervisor(stack)
            hypervisor.start()
            hypervisor.enter_thread()
        except HypervisorError as error:
            raise ProviderError(str(error)) from None
        self._ssh.start()


def serve(package: str, engine: str) -> int:
    """Serve the provider of `package` to the Pulumi CLI at the address `engine`, until that CLI is done."""
    if package not in OWN:
        raise RefusedError(f"PACKAGE: {package!r}: there are {', '.join(OWN)}")
    plugin.run(EmbeddedLibvirt() if package == "libvirt" else Commands(), OWN[package], engine)
    return DONE
