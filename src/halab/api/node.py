"""One node of a running cloud: its shell, its power and its network links."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from halab.backend.power import PowerState
from halab.stack.connection import Connection

if TYPE_CHECKING:
    from halab.stack.connection.remote import ScriptResult


@dataclass(frozen=True, slots=True)
class Node:
    """`name` is its hostname, and `address` its IP address in the cloud's network."""

    name: str
    role: str
    address: str
    services: tuple[str, ...]
    _connect: Callable[[], Connection] = field(repr=False, compare=False)
    _note_disruption: Callable[[], None] = field(default=lambda: None, repr=False, compare=False)
    #: The systemd units of its services.
    units: tuple[str, ...] = field(default=(), repr=False, compare=False)

    def __str__(self) -> str:
        return self.name

    def run(self, script: str, *, check: bool = True, timeout: float | None = None) -> ScriptResult:
        """Run a bash script as root. It is sent on standard input, so it may contain secrets.

        Raises RemoteError if the node does not answer within `timeout` seconds, or with `check` if the script fails.
        """
        connection = self._connect()
        running = connection.remote.execute(self.name, script, timeout=timeout, check=check, as_operator=True)
        return connection.wait(running)

    def power_state(self) -> PowerState:
        """The node as its hypervisor sees it."""
        return self._connect().power.vms()[self.name]

    def power_off(self) -> None:
        """Cut the power, without a shutdown."""
        self._note_disruption()
        with (connection := self._connect()).inside():
            connection.power.off(self.name)

    def power_on(self) -> None:
        self._connect().power.on(self.name)

    def pause(self) -> None:
        """Stop all of the node's processes; their memory and connections stay."""
        self._note_disruption()
        self._connect().power.pause(self.name)

    def resume(self) -> None:
        self._connect().power.resume(self.name)

    def set_link(self, *, up: bool) -> None:
        """Bring all of the node's network links up or down. They are up again after a restart."""
        if not up:
            self._note_disruption()
        with (connection := self._connect()).inside():
            connection.power.set_link(self.name, up=up)
