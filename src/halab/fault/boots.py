"""Which nodes are shutting down, which have rebooted by themselves, and which were fenced.

The hypervisor cannot tell these apart: it starts a container anew in either case, and does not see a VM reboot.
"""

from __future__ import annotations

import asyncio
import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from datetime import datetime
from pathlib import Path

from halab.errors import HalabError
from halab.fault.scene import Run
from halab.verify.context import script

_SCRIPT = Path(__file__).with_suffix(".sh")


@dataclass(frozen=True, slots=True)
class Boot:
    """One node's answer. `cut`: its earlier boot ended without a shutdown. `fencings`: each node that its cluster has
    fenced, with the time; that time and `clock` are seconds since 1970 on the answering node."""

    id: str
    clock: float
    stopping: bool = False
    cut: bool = False
    fencings: tuple[tuple[str, float], ...] = ()


def parse(output: str) -> Boot:
    """The output of boots.sh."""
    lines = [line.partition(" ")[::2] for line in output.splitlines()]
    values = dict(lines)
    events = (dict(re.findall(r'([\w-]+)="([^"]*)"', value)) for key, value in lines if key == "fencing")
    fencings = tuple(
        (event["target"], datetime.fromisoformat(re.sub(r" (?=[+-])", "", event["completed"])).timestamp())
        for event in events
        if event.get("status") == "success" and event.get("action") != "on"
    )
    return Boot(values["boot"], float(values["clock"]), "stopping" in values, "cut" in values, fencings)


class Boots:
    """Compares the nodes with their state at `begin`."""

    def __init__(self, run: Run) -> None:
        self._run = run
        self._first: Mapping[str, Boot] = {}
        self._last: dict[str, Boot] = {}
        self._fenced: set[str] = set()

    async def begin(self, nodes: Iterable[str]) -> None:
        """Raises HalabError if a node does not answer."""
        names = list(nodes)
        self._first = dict(zip(names, await asyncio.gather(*map(self._ask, names)), strict=True))

    async def check(self, nodes: Iterable[str]) -> list[str]:
        """Ask these nodes again. Returns a line for each that is shutting down or does not answer."""
        return [line for line in await asyncio.gather(*map(self._check, nodes)) if line]

    @property
    def fenced(self) -> frozenset[str]:
        """The nodes that a cluster has fenced, even after an orderly shutdown."""
        return frozenset(self._fenced)

    @property
    def rebooted(self) -> frozenset[str]:
        """The nodes that shut down in order, booted again, and were not fenced."""
        again = {
            node
            for node, boot in self._last.items()
            if node in self._first and boot.id != self._first[node].id and not boot.cut
        }
        return frozenset(again - self._fenced)

    async def _check(self, node: str) -> str:
        try:
            boot = self._last[node] = await self._ask(node)
        except HalabError as error:
            return str(error)
        if first := self._first.get(node):
            self._fenced |= {target for target, at in boot.fencings if at >= first.clock}
        return f"{node} is shutting down" if boot.stopping else ""

    async def _ask(self, node: str) -> Boot:
        earlier = self._first[node].id if node in self._first else ""
        return parse(await self._run(node, script(_SCRIPT.read_text(), EARLIER=earlier)))
