"""Compares the user's settings with the files that halab generates, before anything is created.

A setting that can have no effect is refused. One that does less or more than it seems to gets a warning.
"""

from __future__ import annotations

from collections.abc import Iterator

from halab.components.model.topology import Topology
from halab.components.own.programs import of_each_role
from halab.components.own.review import haproxy, keepalived, options, timers
from halab.components.own.review.target import Target
from halab.components.plan import plan


def refusals(topology: Topology) -> list[str]:
    lines: list[str] = []
    for target in _targets(topology):
        if target.syntax == "haproxy":
            lines += haproxy.refusals(target)
        elif target.syntax == "keepalived":
            lines += keepalived.refusals(target)
        else:
            lines += options.refusals(target, topology)
    return list(dict.fromkeys(lines))


def warnings(topology: Topology) -> list[str]:
    lines = list(timers.warnings(topology.stack))
    for target in _targets(topology):
        if target.syntax == "haproxy":
            lines += haproxy.warnings(target)
        elif target.syntax == "keepalived":
            lines += keepalived.warnings(target)
        else:
            lines += options.warnings(target)
    return list(dict.fromkeys(lines))


def _targets(topology: Topology) -> Iterator[Target]:
    """The programs with settings, on the first node of each role."""
    if not topology.stack.settings:
        return
    for program in of_each_role(topology, plan(topology).by_name):
        settings = dict.fromkeys(setting for _, setting in program.settings(topology.stack.settings))
        if settings:
            text = "".join(file.content for file in program.files)
            yield Target(program.syntax, text, tuple(settings))
