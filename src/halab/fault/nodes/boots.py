"""Which nodes are shutting down, which have rebooted by themselves, and which were fenced.

The hypervisor cannot tell these apart: it restarts a container in either case, and does not see a VM reboot.
"""

from __future__ import annotations

import os
import re
from collections.abc import Iterable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from datetime import datetime
from pathlib import Path

from halab.api.node import Node
from halab.components.recipes.recipe import PLAIN_CLIENTS
from halab.errors import HalabError

_SCRIPT = Path(__file__).with_suffix(".sh")
#: Seconds for a node to answer; it may go down at any moment.
_TIMEOUT = 60.0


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
    """Compares the nodes with their state at its creation. Raises HalabError if a node does not answer then."""

    def __init__(self, nodes: Iterable[Node]) -> None:
        self._first: dict[str, Boot] = {}
        self._last: dict[str, Boot] = {}
        self._fenced: set[str] = set()
        if problems := self.check(nodes):
            raise HalabError("; ".join(problems))
        self._first = dict(self._last)

    def check(self, nodes: Iterable[Node]) -> list[str]:
        """Returns a line for each of these nodes that is shutting down or does not answer."""
        # Half of the host is left to the clients that are being measured.
        with ThreadPoolExecutor(max(1, len(os.sched_getaffinity(0)) // 2)) as pool:
            return [line for line in pool.map(self._check, nodes) if line]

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

    def _check(self, node: Node) -> str:
        first = self._first.get(node.name)
        try:
            script = f"{PLAIN_CLIENTS}EARLIER={first.id if first else ''}\n{_SCRIPT.read_text()}"
            output = node.run(script, timeout=_TIMEOUT).stdout
        except HalabError as error:
            return str(error)
        boot = self._last[node.name] = parse(output)
        if first:
            self._fenced.update(target for target, at in boot.fencings if at >= first.clock)
        return f"{node} is shutting down" if boot.stopping else ""
