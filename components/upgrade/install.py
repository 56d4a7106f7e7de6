"""`release.install` puts the stack's build of OpenStack on a node, before any service's step.

The units of a new node start with that build. On a running node it waits for the upgrade's steps. A cloud that has been
upgraded keeps its images, so `release.upload` first copies the build to each node.
"""

from __future__ import annotations

import math
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

from halab.components.model.topology import Node, Topology
from halab.components.own.programs import programs
from halab.components.own.steps import with_services_after
from halab.components.recipes.recipe import Recipe
from halab.components.recipes.steps import Step, StepGraph, on
from halab.components.upgrade import units

RECIPE = Recipe(Path(__file__).with_name("release.sh"))
_UPLOADS_IN_A_ROW = 8


def extend(topology: Topology, plan: StepGraph) -> StepGraph:
    """The plan with these steps; the same plan for Debian's packages."""
    if not topology.stack.build.lock:
        return plan
    added = _in_lanes([step for node in topology.nodes for step in _steps(topology, plan, node)])
    nodes = {step.node for step in added}
    return StepGraph((*(_waiting(step) if step.node in nodes else step for step in plan.steps), *added))


def _in_lanes(steps: list[Step]) -> list[Step]:
    """The nodes share their host's disk, which all uploads at once would take from the running services."""
    uploads = [step.name for step in steps if step.build]
    lanes = math.ceil(len(uploads) / _UPLOADS_IN_A_ROW)
    earlier = dict(zip(uploads[lanes:], uploads, strict=False))
    return [replace(step, after=step.after | {earlier[step.name]}) if step.name in earlier else step for step in steps]


def _waiting(step: Step) -> Step:
    return with_services_after(on(RECIPE, "install", step.node), step)


def _steps(topology: Topology, plan: StepGraph, node: Node) -> Iterator[Step]:
    stack = topology.stack
    core = units.core(programs(topology, plan.by_name, node))
    if not core:
        return
    after = frozenset({f"machine.secrets@{node.name}"})
    if stack.build != stack.history[0]:
        name = on(RECIPE, "upload", node.name)
        yield Step(name, node.name, RECIPE, "upload", after=after, build=stack.build.name, patient=True)
        after |= {name}
    yield Step(
        name=on(RECIPE, "install", node.name),
        node=node.name,
        recipe=RECIPE,
        action="install_build",
        env={
            "BUILD": stack.build.name,
            "KEPT": " ".join(build.name for build in (stack.history[0], *stack.history[-2:])),
            "UNITS": " ".join(f"{program.project}/{unit}" for program in core for unit in program.units),
        },
        files=tuple(units.files(stack, core, (step for step in plan.steps if step.node == node.name))),
        after=after,
    )
