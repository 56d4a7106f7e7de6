"""VMs that boot by turns, where the host's own processors emulate theirs."""

from __future__ import annotations

import threading
from collections import Counter
from collections.abc import Iterable, Sequence
from contextlib import AbstractContextManager

from halab.backend.deployed import DOMAIN
from halab.backend.power import Power
from halab.components.recipes.steps import BOOT, StepGraph
from halab.debug import ignoring
from halab.embedded.engine.events import Event, Op, PropertyDiff, ResourceFinished
from halab.errors import HalabError
from halab.labels import name_of, type_of

_MADE: frozenset[Op] = frozenset({"create", "create-replacement"})


def boot_order(plan: StepGraph, steps: Iterable[tuple[Op, str, PropertyDiff]]) -> list[str]:
    """The nodes that a run will make and wait for, that one first which most steps wait for.

    `steps`: what the run's preview decided, as in `Summary.steps`.
    """
    waiting = Counter(name for step in plan.steps for name in plan.ancestors(step.name))
    ready = {name for op, urn, _ in steps if op in _MADE and (name := name_of(urn)).startswith(BOOT)}
    return [name.removeprefix(BOOT) for name in sorted(ready, key=lambda name: (-waiting[name], name))]


class Boots(AbstractContextManager["Boots"]):
    """Holds new VMs, from their first instructions on, while `at_once` others boot. At its end all run.

    Fifteen that boot at once on two cores need minutes for what systemd gives them seconds. `order`: nodes, first to
    last. `feed` takes a run's events, from any thread.
    """

    def __init__(self, power: Power, order: Sequence[str], at_once: int) -> None:
        self._power, self._lock = power, threading.Lock()
        self._waiting = list(order[at_once:])
        self._held: set[str] = set()

    def feed(self, event: Event) -> None:
        if not isinstance(event, ResourceFinished) or event.op not in _MADE:
            return
        name = name_of(event.urn)
        with self._lock:
            if name.startswith(BOOT):
                self._booted(name.removeprefix(BOOT))
            elif type_of(event.urn) == DOMAIN:
                node = name.removesuffix("-domain")
                if not event.ok:
                    self._booted(node)
                elif node in self._waiting:
                    # One that cannot be held boots beside the others.
                    with ignoring(HalabError):
                        self._power.pause(node)
                        self._held.add(node)

    def _booted(self, node: str) -> None:
        if node in self._waiting:
            self._waiting.remove(node)
        elif self._waiting:
            self._release(self._waiting.pop(0))

    def _release(self, node: str) -> None:
        if node in self._held:
            # One that is gone needs nothing; any other is still held at the end, and is tried again.
            with ignoring(HalabError):
                self._power.resume(node)
                self._held.remove(node)

    def __exit__(self, *error: object) -> None:
        with self._lock:
            self._waiting.clear()
            for node in sorted(self._held):
                self._release(node)
