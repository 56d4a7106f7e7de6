"""Power a cloud off and end its daemons. Its disks, state and keys stay for the next `up`.

All nodes are frozen before the first is powered off, so that none sees a peer leave. No member is fenced, and Galera
and RabbitMQ start again without an operator, which they would not after a shutdown of one node after another.
"""

from __future__ import annotations

import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

from halab.admission import admission
from halab.embedded.engine.lock import locked
from halab.embedded.hypervisor import Fence, Hypervisor
from halab.errors import HalabError, RefusedError
from halab.screen.progress import Reporter
from halab.snapshot import golden, guests
from halab.stack import destroyed, hypervisors, nodes, startup, undo
from halab.stack.connection import Connection, network
from halab.stack.hosts import attachment
from halab.stack.power import Power
from halab.stack.record import STOPPED
from halab.stack.workspace import Workspace, write_text
from halab.status import resume, waiting

_OFF = ("shut off", "absent")


@dataclass(frozen=True, slots=True)
class StopResult:
    """`nodes`: those that were powered off."""

    stack: str
    nodes: tuple[str, ...]
    seconds: float


def run(workspace: Workspace, reporter: Reporter) -> StopResult:
    """After an interruption, `stop` finishes it and `up` undoes it."""
    began, stack = time.monotonic(), workspace.stack
    if destroyed.is_destroyed(workspace):
        raise RefusedError(f"{stack}: {destroyed.advice(stack)}")
    if workspace.record() is None:
        raise RefusedError(f"{stack}: not up, so there is nothing to stop")
    choice, hypervisor = hypervisors.choose(workspace), Hypervisor(stack, workspace.state)
    with admission.locked(workspace):
        golden.settle(workspace, choice, reporter)
        with locked(workspace.checkpoint, reporter.say):
            workspace.mark_touched()
            ran = _power_off(workspace, choice, reporter) if hypervisor.processes() or not choice.embedded else ()
            write_text(workspace.paths.root / STOPPED, "", overwrite=False)
            left = hypervisor.stop()
    if hypervisor.processes():
        raise HalabError(f"{stack}: {'; '.join(left)}; run ./halab stop --stack {stack} again")
    for line in left:
        reporter.warn(f"{line}; it will not reach the cloud after the next up", "note: ")
    return StopResult(stack, ran, time.monotonic() - began)


def start(workspace: Workspace, reporter: Reporter, *, overcommit: bool) -> None:
    """Start a stopped cloud without running its program."""
    choice = hypervisors.choose(workspace)
    admission.refuse(workspace, choice.name, admission.emulates(workspace), overcommit=overcommit)
    with admission.locked(workspace):
        startup.hypervisor(workspace, choice, nodes.expected(workspace))
        resume.run(workspace, choice.uri, reporter.say)


def _power_off(workspace: Workspace, choice: hypervisors.Choice, reporter: Reporter) -> tuple[str, ...]:
    embedded = startup.hypervisor(workspace, choice, nodes.expected(workspace))
    power, mark = Power(workspace.topology, choice.uri), workspace.paths.root / STOPPED
    ran = tuple(node for node, state in power.states().items() if state not in _OFF)
    if ran and not mark.exists():
        with Connection(workspace) as connection:
            for line in undo.replay(connection):
                reporter.warn(line)
            serves = connection.wait(waiting.look(connection)).serves
            connection.wait(guests.checkpoint(connection))
            for node in connection.wait(guests.sync(connection, ran)):
                reporter.warn(f"{node} does not answer: what it has not yet written to its disk is lost")
        write_text(mark, "" if serves else resume.NOT_SERVING)
    Fence(workspace.paths, choice.uri).stop()
    attachment.stop_fencing(attachment.stored(workspace.paths))
    states = power.states()
    with network(embedded), ThreadPoolExecutor(len(states)) as at_once:
        list(at_once.map(power.pause, [node for node, state in states.items() if state == "running"]))
        list(at_once.map(power.off, [node for node, state in states.items() if state not in _OFF]))
    return ran
