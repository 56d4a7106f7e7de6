"""The steps that put the stack's build of OpenStack on each node, before any service's step runs there.

`release.install` installs the build. A new node starts its units with it, while a running node keeps the old code until
the upgrade's steps switch it. An upgraded cloud keeps its old images, so `release.upload` first copies the build over.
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
#: The most uploads that run one after the other. A larger cloud gets several such lanes side by side.
_UPLOADS_IN_A_ROW = 8


def extend(topology: Topology, plan: StepGraph) -> StepGraph:
    """The plan with the steps that upload and install the build. Debian's packages need none."""
    if not topology.stack.build.lock:
        return plan
    added: list[Step] = []
    for node in topology.nodes:
        added += _node_steps(topology, plan, node)
    installing_nodes = {step.node for step in added}
    existing = [_after_install(step) if step.node in installing_nodes else step for step in plan.steps]
    return StepGraph((*existing, *_with_uploads_in_lanes(added)))


def _with_uploads_in_lanes(steps: list[Step]) -> list[Step]:
    """Chain the uploads among these steps, so that only a few run at once.

    The nodes share their host's disk. All uploads at once would leave the running services too little of its time.
    """
    uploads = [step.name for step in steps if step.build]
    lanes = math.ceil(len(uploads) / _UPLOADS_IN_A_ROW)
    predecessors = dict(zip(uploads[lanes:], uploads, strict=False))

    def chained(step: Step) -> Step:
        if step.name not in predecessors:
            return step
        return replace(step, after=step.after | {predecessors[step.name]})

    return [chained(step) for step in steps]


def _after_install(step: Step) -> Step:
    """Make the step wait for `release.install` on its node, if it is the first step of a service there."""
    return with_services_after(on(RECIPE, "install", step.node), step)


def _node_steps(topology: Topology, plan: StepGraph, node: Node) -> Iterator[Step]:
    """The upload and the installation for one node. A node that runs no core project gets neither."""
    stack = topology.stack
    core_programs = units.core(programs(topology, plan.by_name, node))
    if not core_programs:
        return
    after = frozenset({f"machine.secrets@{node.name}"})
    build_in_image = stack.history[0]
    if stack.build != build_in_image:
        upload = on(RECIPE, "upload", node.name)
        yield Step(
            name=upload,
            node=node.name,
            recipe=RECIPE,
            action="upload",
            after=after,
            build=stack.build.name,
            patient=True,
        )
        after |= {upload}
    # The node keeps its image's build and the last two builds, and deletes all others.
    kept_builds = (build_in_image, *stack.history[-2:])
    core_units = []
    for program in core_programs:
        core_units += [f"{program.project}/{unit}" for unit in program.units]
    service_steps = [step for step in plan.steps if step.node == node.name]
    yield Step(
        name=on(RECIPE, "install", node.name),
        node=node.name,
        recipe=RECIPE,
        action="install_build",
        env={
            "BUILD": stack.build.name,
            "KEPT": " ".join(build.name for build in kept_builds),
            "UNITS": " ".join(core_units),
        },
        files=tuple(units.files(stack, core_programs, service_steps)),
        after=after,
    )
