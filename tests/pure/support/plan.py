"""Reads chains of dependencies from a step graph."""

from __future__ import annotations

from halab.components.recipes.steps import StepGraph


def chain(graph: StepGraph) -> int:
    """The steps on the critical path of a build, in which the members' restarts one by one have nothing to do."""
    free = {step.name: 0.0 for step in graph.steps if step.action == "refresh"}
    return sum(step.name not in free for step in graph.critical_path(free))
