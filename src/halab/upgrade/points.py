"""The points of an upgrade at which a rehearsal stops or injects its fault: a phase, or PROJECT.mixed. Pure."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from itertools import pairwise

from halab.components.recipes.steps import Step
from halab.components.variant.problems import did_you_mean, shown
from halab.components.variant.releases import CORE
from halab.errors import RefusedError


@dataclass(frozen=True, slots=True)
class Point:
    """A fault comes right `before` that step, and a rehearsal that ends here runs all steps up to the `last`."""

    before: str
    last: str


def points(phases: Mapping[str, Sequence[Step]]) -> dict[str, Point]:
    """By name, in their order."""
    named = {}
    for phase, steps in phases.items():
        named[phase] = Point(steps[0].name, steps[-1].name)
        if phase in CORE and (switched := _half_way(steps)):
            named[f"{phase}.mixed"] = Point(steps[switched].name, steps[switched - 1].name)
    return named


def _half_way(steps: Sequence[Step]) -> int:
    """How many of a project's steps have run when its nodes differ the most; 0 if it has only one.

    That is after its first API. With computes it is after the first of them, or before the only one.
    """
    drains = [index for index, step in enumerate(steps) if step.action == "drain_compute"]
    if drains:
        return drains[:2][-1]
    first_api = next(index for index, step in enumerate(steps) if ".api@" in step.name)
    return first_api + 1 if first_api + 1 < len(steps) else 0


def with_mixed_computes(steps: Sequence[Step]) -> frozenset[str]:
    """The steps of nova's phase that restart a drained compute while another one takes the new servers.

    At the first of them, every controller runs the new code and every compute the old.
    """
    restarts = [following.name for step, following in pairwise(steps) if step.action == "drain_compute"]
    return frozenset(restarts if len(restarts) > 1 else ())


def find(option: str, name: str, known: Mapping[str, Point]) -> Point:
    """Raises RefusedError."""
    if name not in known:
        raise RefusedError(f"{option}: {shown(name)}: {did_you_mean(name, known)}this upgrade has {', '.join(known)}")
    return known[name]
