"""Computes that one update rebuilds one after the other, so that their servers always have a place to run. Pure."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace

from halab.components.recipes.steps import Step, StepGraph
from halab.components.upgrade.steps import phase_of


@dataclass(frozen=True, slots=True)
class Turns:
    """The `nodes` in their order. `prepare` is called with each but the first, when the node before it is back."""

    nodes: tuple[str, ...] = ()
    prepare: Callable[[str], None] = lambda node: None


def own_steps(plan: StepGraph, node: str) -> list[Step]:
    """The steps after which the node is back. An upgrade comes after all turns."""
    return [step for step in plan.steps if step.node == node and not phase_of(step.name)]


def in_turns(plan: StepGraph, nodes: Sequence[str]) -> StepGraph:
    """The plan in which none of these nodes waits for a later one.

    In a new cloud, a compute waits for steps that wait for all computes, such as the push of the CIB. In a running
    cloud those have had their effect already.
    """
    for position, node in enumerate(nodes[:-1]):
        plan = _without_waiting(plan, node, set(nodes[position + 1 :]))
    return plan


def _without_waiting(plan: StepGraph, node: str, later: set[str]) -> StepGraph:
    own = {step.name for step in own_steps(plan, node)}
    # By the name of a step that waits for a later node, the steps before it that do not.
    held: dict[str, frozenset[str]] = {}
    steps = []
    for step in plan.topological():
        free = frozenset(name for before in step.after for name in held.get(before, (before,)))
        waits = step.node in later or not later.isdisjoint(step.members) or not held.keys().isdisjoint(step.after)
        if waits and step.name not in own:
            held[step.name] = free
        steps.append(replace(step, after=free) if step.name in own else step)
    return StepGraph(tuple(steps))
