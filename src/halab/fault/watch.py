"""`halab fault watch`: the user's command as a fault."""

from __future__ import annotations

import os
import re
import shlex
import sys
import time
from collections.abc import Sequence

from halab import children
from halab.api.node import Node
from halab.components.model.topology import Topology
from halab.components.variant import Service
from halab.components.variant.keys import STACK_NAME, STACK_NAME_RULE
from halab.components.variant.problems import did_you_mean, shown
from halab.errors import HalabError, RefusedError
from halab.fault.additions import NONE, PROBES, Additions
from halab.fault.catalog.entry import Entry
from halab.fault.injection import Fault, Injection
from halab.fault.result import SPAN, label
from halab.fault.verbs import Verbs
from halab.fault.workloads.canary import writes
from halab.fault.workloads.resources import lifecycles
from halab.stack.connection import undo

UNNAMED = "watch"
#: Seconds for which what `halab node` has left stays in place, and for how much longer while a probe fails.
_LEAST, _LONGER = 10.0, 50.0


class _Command(Fault):
    """It runs in the user's environment, with the watched stack as the default of halab's commands."""

    may_reboot = True

    def __init__(self, command: Sequence[str], nodes: Sequence[Node]) -> None:
        super().__init__((), f"started: {shlex.join(command)}")
        self._command, words = command, re.findall(r"[\w-]+", " ".join(command))
        self.suspects = tuple(node for node in nodes if node.name in words)

    def inject(self, injection: Injection) -> None:
        cloud = injection.cloud
        before = undo.held(cloud.workspace.paths)

        def left() -> list[tuple[str, ...]]:
            return [name for name in undo.held(cloud.workspace.paths) if name not in before]

        injection.defer(lambda: Verbs(cloud, injection.repairs.append).undo(left()) if left() else None)
        environment = {**os.environ, "HALAB_STACK": cloud.name}
        try:
            code = children.run(self._command, stdout=sys.stderr, env=environment).returncode
        except OSError as error:
            raise HalabError(f"{self._command[0]}: {error.strerror}") from None
        if code:
            raise HalabError(f"{shlex.join(self._command)}: exit {code}")
        if left():
            time.sleep(_LEAST)


def watched(
    command: Sequence[str], name: str = UNNAMED, goals: dict[str, float] | None = None, added: Additions = NONE
) -> Entry:
    """The command as a fault without victims. Raises RefusedError."""
    if not command:
        raise RefusedError("COMMAND: none given; for example: ./halab fault watch -- ./halab node off controller-2")
    if not STACK_NAME.fullmatch(name):
        raise RefusedError(f"--name: {shown(name)}: {STACK_NAME_RULE}")
    if any(entry.name == name for entry in added.faults):
        raise RefusedError(f"--name: {shown(name)}: a fault of an extension has that name; choose another")
    if any(entry.name == name for entry in added.catalog):
        raise RefusedError(f"--name: {shown(name)}: one of halab's faults has that name; choose another")
    return Entry(
        name,
        shlex.join(command),
        "",
        lambda targets, _: _Command(command, targets.cloud.nodes),
        lambda _: goals or {},
        until_steady=_LONGER,
    )


def goals(arguments: Sequence[str], topology: Topology, added: Additions = NONE) -> dict[str, float]:
    """The values of `--goal`, by the keys of a result. Raises RefusedError."""
    of_instances = (
        "instance",
        *(["peer"] if len(topology.running(Service.COMPUTE)) > 1 else []),
        *(["disk"] if writes(topology) else []),
        *lifecycles(topology),
    )
    probes = (*PROBES, *(of_instances if topology.running(Service.COMPUTE) else ()), *added.probes)
    listed = {label(measure): measure for measure in (*probes, "well")}
    known, found = listed | {probe + SPAN: probe + SPAN for probe in probes}, {}
    for argument in arguments:
        name, _, seconds = argument.partition("=")
        if name not in known:
            rule = f"{did_you_mean(name, known)}the measure must be one of {', '.join(listed)}, or PROBE{SPAN}"
        elif not re.fullmatch(r"[0-9]{1,6}(\.[0-9]+)?", seconds):
            rule = f"a number of seconds is needed, as in {name}=5"
        elif known[name] in found:
            rule = f"{name} already has a goal"
        else:
            found[known[name]] = float(seconds)
            continue
        raise RefusedError(f"--goal: {shown(argument)}: {rule}")
    return found
