"""What a fault is, and how it announces the steps that undo it."""

from __future__ import annotations

import random
from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from typing import TYPE_CHECKING

from halab.stack.connection.undo import Action, Held, Journal, Undo

if TYPE_CHECKING:
    from halab.api.cloud import Cloud
    from halab.api.node import Node


class Fault:
    """`nodes` are its victims, and `description` says what happens to them. `first + second` injects both."""

    #: Whether a node may reboot by itself, which a scenario then tells apart from fencing.
    may_reboot = False
    #: Nodes that it may hit although they are no known victims. No probe should run there.
    suspects: tuple[Node, ...] = ()

    def __init__(self, nodes: Iterable[Node], description: str) -> None:
        self.nodes, self.description = tuple(dict.fromkeys(nodes)), description

    def inject(self, injection: Injection) -> None:
        """Announce how each step is undone, and only then take the step."""
        raise NotImplementedError

    def __add__(self, other: Fault) -> Fault:
        return Together([self, other])

    def __str__(self) -> str:
        return self.description


class Together(Fault):
    """Several faults, injected in this order and undone in reverse.

    With `at_once`, none waits for another, so that a cluster has no time to notice the first.
    """

    def __init__(self, faults: Iterable[Fault], description: str = "", *, at_once: bool = False) -> None:
        self._faults, self._at_once = tuple(faults), at_once
        nodes = (node for fault in self._faults for node in fault.nodes)
        super().__init__(nodes, description or "; ".join(map(str, self._faults)))
        self.may_reboot = any(fault.may_reboot for fault in self._faults)

    def inject(self, injection: Injection) -> None:
        if not self._at_once:
            for fault in self._faults:
                fault.inject(injection)
            return
        with ThreadPoolExecutor(max(1, len(self._faults))) as pool:
            for injecting in [pool.submit(fault.inject, injection) for fault in self._faults]:
                injecting.result()


class Injection:
    """One injected fault. `random` has the scenario's seed. `repairs`: what the undo changed on the hypervisor."""

    def __init__(self, cloud: Cloud, chance: random.Random, journal: Journal | Held) -> None:
        self.cloud, self.random, self._journal = cloud, chance, journal
        self.repairs: list[str] = []
        self._steps = ExitStack()

    def undo_with(self, node: Node, script: str, *, persistent: bool = False) -> None:
        """The script must be harmless if the step was never taken, or if the node has restarted since.

        It is skipped for a node that is off, unless the step is `persistent` across a restart.
        """
        self.journal(Undo(Action.PERSISTENT if persistent else Action.SCRIPT, node.name, script))

    def journal(self, undo: Undo) -> None:
        """Store a step of the undo, so that it is taken even if this process is killed."""
        self._steps.callback(self._take, undo)
        self._journal.add(undo)

    def defer(self, cleanup: Callable[[], object]) -> None:
        """For what ends with this process anyway."""
        self._steps.callback(cleanup)

    def undo(self) -> None:
        """Take all steps, the last one first, even if some of them fail."""
        self._steps.close()

    def _take(self, undo: Undo) -> None:
        if repair := self._journal.take(undo):
            self.repairs.append(repair)
