"""Powers a cloud off and ends its daemons. Its disks, state and keys stay for the next `up`.

All nodes are frozen before the first is powered off, so that none sees a peer leave. No member is fenced, and Galera
and RabbitMQ start again without an operator, which they would not after a shutdown of one node after another.
"""

from __future__ import annotations

import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

from halab.admission import admission
from halab.backend.hosts import attachment
from halab.backend.interface import Backend
from halab.embedded.engine.storage.lock import locked
from halab.errors import HalabError, RefusedError
from halab.host.files import write_text
from halab.screen.progress import Reporter
from halab.snapshot import golden, guests
from halab.stack import destroyed, hypervisors
from halab.stack.connection import Connection, undo
from halab.stack.record import STOPPED
from halab.stack.workspace import Workspace
from halab.status import resume, waiting

_OFF = ("shut off", "absent")


@dataclass(frozen=True, slots=True)
class StopResult:
    stack: str
    #: The nodes that were powered off.
    nodes: tuple[str, ...]
    seconds: float


def run(workspace: Workspace, reporter: Reporter) -> StopResult:
    """Stop the cloud. If this is interrupted, another `stop` finishes it, and `up` undoes it."""
    began = time.monotonic()
    stack = workspace.stack
    if destroyed.is_destroyed(workspace):
        raise RefusedError(f"{stack}: {destroyed.advice(stack)}")
    if workspace.record() is None:
        raise RefusedError(f"{stack}: not up, so there is nothing to stop")
    backend = hypervisors.expected(workspace)
    with admission.locked(workspace):
        golden.settle(workspace, backend, reporter)
        with locked(workspace.checkpoint, reporter.say):
            workspace.mark_touched()
            powered_off = _power_off(workspace, backend, reporter) if backend.may_have_running_nodes() else ()
            write_text(workspace.paths.root / STOPPED, "", overwrite=False)
            left = backend.stop()
    if backend.own_hypervisor.processes():
        raise HalabError(f"{stack}: {'; '.join(left)}; run ./halab stop --stack {stack} again")
    for line in left:
        reporter.warn(f"{line}; it will not reach the cloud after the next up", "note: ")
    return StopResult(stack, powered_off, time.monotonic() - began)


def start(workspace: Workspace, reporter: Reporter, *, overcommit: bool) -> None:
    """Start a stopped cloud without running its program."""
    backend = hypervisors.expected(workspace)
    admission.refuse(workspace, backend, overcommit=overcommit)
    with admission.locked(workspace):
        backend.start()
        resume.run(workspace, backend.uri, reporter.say)


def _power_off(workspace: Workspace, backend: Backend, reporter: Reporter) -> tuple[str, ...]:
    """Returns the nodes that were not off already."""
    backend.start()
    power = backend.power
    mark = workspace.paths.root / STOPPED
    powered = tuple(node for node, state in power.states().items() if state not in _OFF)
    if powered and not mark.exists():
        serves = _prepare_nodes(workspace, powered, reporter)
        write_text(mark, "" if serves else resume.NOT_SERVING)
    backend.fence.stop()
    attachment.stop_fencing(attachment.stored(workspace.paths))
    states = power.states()
    with backend.inside(), ThreadPoolExecutor(len(states)) as at_once:
        list(at_once.map(power.pause, [node for node, state in states.items() if state == "running"]))
        list(at_once.map(power.off, [node for node, state in states.items() if state not in _OFF]))
    return powered


def _prepare_nodes(workspace: Workspace, nodes: tuple[str, ...], reporter: Reporter) -> bool:
    """Undo the faults on the nodes, and have them write their data to disk. Returns whether the cloud serves."""
    with Connection(workspace) as connection:
        for line in undo.replay(connection):
            reporter.warn(line)
        serves = connection.wait(waiting.look(connection)).serves
        connection.wait(guests.checkpoint(connection))
        for node in connection.wait(guests.sync(connection, nodes)):
            reporter.warn(f"{node} does not answer: what it has not yet written to its disk is lost")
    return serves
