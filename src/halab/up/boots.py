"""Boots emulated VMs a few at a time.

If fifteen of them boot at once on two cores, their units take minutes, and systemd gives up after seconds.
"""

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

_CREATIONS: frozenset[Op] = frozenset({"create", "create-replacement"})


def boot_order(plan: StepGraph, steps: Iterable[tuple[Op, str, PropertyDiff]]) -> list[str]:
    """The nodes that a run will create, beginning with the one that the most steps depend on.

    `steps` are the operations that its preview has planned.
    """
    dependents = Counter(name for step in plan.steps for name in plan.ancestors(step.name))
    created = {name_of(urn) for op, urn, _ in steps if op in _CREATIONS}
    boot_steps = [name for name in created if name.startswith(BOOT)]
    boot_steps.sort(key=lambda name: (-dependents[name], name))
    return [name.removeprefix(BOOT) for name in boot_steps]


class Boots(AbstractContextManager["Boots"]):
    """Pauses each new VM while `at_once` others are booting, and resumes it when its turn in `order` comes.

    It follows the run through the events that any thread gives to `feed`. At the end of the block all VMs run.
    """

    def __init__(self, power: Power, order: Sequence[str], at_once: int) -> None:
        self._power = power
        self._lock = threading.Lock()
        self._waiting = list(order[at_once:])
        self._held: set[str] = set()

    def feed(self, event: Event) -> None:
        if not isinstance(event, ResourceFinished) or event.op not in _CREATIONS:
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
                    # A VM that cannot be paused boots beside the others.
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
            # If this fails, the VM stays in `_held`, and `__exit__` tries again.
            with ignoring(HalabError):
                self._power.resume(node)
                self._held.remove(node)

    def __exit__(self, *error: object) -> None:
        with self._lock:
            self._waiting.clear()
            for node in sorted(self._held):
                self._release(node)
