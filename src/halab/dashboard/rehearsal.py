"""What a fault would hit if it were run now: its own code, stopped at the blow."""

from __future__ import annotations

from collections.abc import Mapping

from halab.components.topology import Topology
from halab.fault.scene import Fault, Run, Scene


class _Unplugged:
    """Switches that nothing hangs on."""

    def off(self, node: str) -> None: ...
    def on(self, node: str) -> None: ...
    def freeze(self, node: str) -> None: ...
    def thaw(self, node: str) -> None: ...
    def link(self, node: str, *, up: bool) -> None: ...
    def port(self, node: str) -> str:
        return ""


class _BlowError(Exception):
    """Ends a rehearsal where the fault would strike."""


async def rehearse(fault: Fault, topology: Topology, run: Run, owners: Mapping[str, str], writer: str) -> str:
    """The blow in the words of its own notes: `controller-2 switched off`. `run`, `owners`, `writer`: as in a Scene.

    What a fault runs on nodes before it strikes only asks them whom to hit. Raises HalabError where they do not answer.
    """

    def strike(what: str) -> None:
        raise _BlowError(what)

    async def recover() -> None: ...

    try:
        await fault.inject(Scene(topology, _Unplugged(), run, strike, owners, writer, recover))
    except _BlowError as blow:
        return str(blow)
    raise AssertionError(f"{fault.name} did not say that it strikes")
