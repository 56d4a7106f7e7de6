"""The points of an upgrade at which a rehearsal stops or injects its fault. Pure.

A point is named after a phase, or it is PROJECT.mixed: the moment at which only some nodes run the project's new code.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from itertools import pairwise

from halab.components.recipes.steps import Step
from halab.components.upgrade.steps import is_drain, restarts_api
from halab.components.variant.problems import did_you_mean, shown
from halab.components.variant.releases import CORE
from halab.errors import RefusedError


@dataclass(frozen=True, slots=True)
class Point:
    """A point of an upgrade, by the names of two steps."""

    #: A fault at this point is injected right before this step.
    before: str
    #: A rehearsal that ends at this point runs all steps up to and including this one.
    last: str


def points(phases: Mapping[str, Sequence[Step]]) -> dict[str, Point]:
    """The points of an upgrade that has these phases, by name and in their order."""
    named = {}
    for phase, steps in phases.items():
        named[phase] = Point(before=steps[0].name, last=steps[-1].name)
        if phase in CORE and (done := _steps_until_mixed(steps)):
            named[f"{phase}.mixed"] = Point(before=steps[done].name, last=steps[done - 1].name)
    return named


def _steps_until_mixed(steps: Sequence[Step]) -> int:
    """How many steps of a project's phase have run when old and new code serve side by side; 0 if they never do.

    That is after the first API has restarted. For nova with computes it is after the first compute, or before the only
    one.
    """
    drains = [index for index, step in enumerate(steps) if is_drain(step)]
    if len(drains) > 1:
        return drains[1]
    if drains:
        return drains[0]
    first_api = next(index for index, step in enumerate(steps) if restarts_api(step))
    is_last_step = first_api == len(steps) - 1
    return 0 if is_last_step else first_api + 1


def with_mixed_computes(steps: Sequence[Step]) -> frozenset[str]:
    """The names of the steps of nova's phase that restart a drained compute while another one takes the new servers.

    At the first of them, every controller runs the new code and every compute the old.
    """
    restarts = [following.name for step, following in pairwise(steps) if is_drain(step)]
    if len(restarts) < 2:
        return frozenset()
    return frozenset(restarts)


def find(option: str, name: str, known: Mapping[str, Point]) -> Point:
    """The point with this name. Raises RefusedError, which names the command's `option`, if there is none."""
    if name not in known:
        raise RefusedError(f"{option}: {shown(name)}: {did_you_mean(name, known)}this upgrade has {', '.join(known)}")
    return known[name]
