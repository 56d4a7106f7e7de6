"""Admits a stack to this host if its names and networks are free and there is room, and locks it while it changes."""

from __future__ import annotations

import fcntl
import os
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, nullcontext
from dataclasses import dataclass, replace
from pathlib import Path

import yaml

from halab.admission import moves, room, tags
from halab.admission.known import known
from halab.backend.deployed import Deployed
from halab.backend.interface import Backend
from halab.backend.libvirt import on_this_host
from halab.backend.machines import running
from halab.backend.network import egress, neighbourhood
from halab.backend.network.claims import Cause, Clash
from halab.components.variant import CONFIG_KEY
from halab.embedded.engine.storage.lock import Lock, held_above
from halab.errors import NoRoomError, RefusedError
from halab.host import capacity
from halab.host.files import write_text
from halab.provider import ProviderError
from halab.stack import hypervisors, pulumi_backend
from halab.stack.destroyed import is_destroyed
from halab.stack.record import Record, now
from halab.stack.workspace import Workspace

#: Clashes that also stop a cloud that is built already, because something stands in the place of a part of it.
_ALWAYS_BLOCKING = (Cause.NAMESAKE, Cause.FOREIGN_OBJECT, Cause.HIDDEN_ROUTE)
#: Clashes that other addresses in the stack file would avoid.
_OF_ADDRESSES = (Cause.NETWORK, Cause.HOST_ROUTE)


@dataclass(frozen=True, slots=True)
class Obstacles:
    #: With names and networks that are in use.
    clashes: tuple[Clash, ...] = ()
    #: A line for memory and one for disk, if they do not suffice.
    shortages: tuple[str, ...] = ()

    @property
    def lines(self) -> list[str]:
        return [*(clash.text for clash in self.clashes), *self.shortages]


def look(workspace: Workspace, backend: Backend, deployed: Deployed | None = None) -> Obstacles:
    """What stands against the stack's coming up on that backend. It changes nothing, and needs the host's own network.

    `deployed` is the state of a plain `pulumi up`. Raises ProviderError if the backend's libvirt does not answer.
    """
    processes = running()
    stacks = known(workspace.project, processes, workspace.state)
    others = [stack for stack in stacks if stack.root != workspace.paths.root]
    itself = next((stack for stack in stacks if stack.root == workspace.paths.root), None)
    shortages = room.shortages(backend, itself, others, processes) if on_this_host(backend.uri) else []
    neighbours = [stack.claim for stack in others if stack.claim]
    owner = hypervisors.owner_of(workspace, deployed)
    clashes = backend.clashes(neighbours, owner, is_built=_is_built(workspace, deployed))
    return Obstacles(tuple(_explained(workspace, clash) for clash in clashes), tuple(shortages))


def refuse(
    workspace: Workspace,
    backend: Backend,
    *,
    overcommit: bool,
    deployed: Deployed | None = None,
    override: str = "add --overcommit",
) -> list[str]:
    """Raises RefusedError if an obstacle blocks the stack. Returns a line for each obstacle that is tolerated.

    `overcommit` tolerates shortages and the host's routes; `override` tells the user how to set it. A cloud that is
    built already may keep its names and addresses. The error is a NoRoomError if only room is lacking.
    """
    moves.require(workspace)
    egress.require(workspace.topology, backend.uri)
    try:
        obstacles = look(workspace, backend, deployed)
    except ProviderError as error:
        raise RefusedError(f"{workspace.stack}: {error}; nothing was created") from error
    blocking = list(obstacles.clashes)
    if _is_built(workspace, deployed):
        blocking = [clash for clash in blocking if clash.cause in _ALWAYS_BLOCKING]
    if overcommit:
        blocking = [clash for clash in blocking if clash.cause is not Cause.HOST_ROUTE]
    lines = [f"{clash}; nothing was created{_way_out(workspace, backend, clash, override)}" for clash in blocking]
    if not overcommit:
        advice = f"make room (./halab list, ./halab prune) or {override}"
        lines += [f"{shortage}; nothing was created; {advice}" for shortage in obstacles.shortages]
    if lines:
        refusal = RefusedError if blocking else NoRoomError
        raise refusal("\n".join(f"{workspace.stack}: {line}" for line in lines))
    return obstacles.lines


@contextmanager
def admitted(
    workspace: Workspace, backend: Backend, engine: str, *, overcommit: bool, first: Callable[[], None] = lambda: None
) -> Iterator[None]:
    """Within the block the stack is locked, and its record says that it is coming up on that backend.

    Stacks are admitted one at a time, so each counts the room that the earlier ones will take. `first` is called once
    this one is admitted, before anything is recorded. Raises as `refuse` and `locked` do.
    """
    with ExitStack() as until_the_end:
        with _one_at_a_time(workspace.up_lock.parent):
            refuse(workspace, backend, overcommit=overcommit)
            was_destroyed = is_destroyed(workspace)
            until_the_end.enter_context(locked(workspace))
            first()
            old_description = workspace.description.read_text() if workspace.description.exists() else ""
            _record_admission(workspace, backend.name, engine, was_destroyed=was_destroyed)
            tags.write(workspace)
        try:
            yield
        except RefusedError:
            if old_description:  # A refusal has changed nothing, so the cloud is still as that describes it.
                write_text(workspace.description, old_description)
            raise


@contextmanager
def by_hand(
    workspace: Workspace,
    described: object,
    backend_name: str,
    check: Callable[[], object],
    state_backend: Path | None = None,
) -> Iterator[None]:
    """`admitted` for a plain `pulumi up`, whose configuration has `described` under `halab:stack`.

    `check` raises if the update must not run. `state_backend` is the folder of Pulumi's file backend, if it uses one.
    """
    with ExitStack() as until_the_end:
        with _one_at_a_time(workspace.up_lock.parent):
            check()
            was_destroyed = is_destroyed(workspace)
            until_the_end.enter_context(locked(workspace))
            pulumi_backend.note(workspace.state, workspace.stack, state_backend)
            _record_admission(workspace, backend_name, "cli", was_destroyed=was_destroyed)
            workspace.mark_touched()
            workspace.describe(yaml.safe_dump({"config": {CONFIG_KEY: described}}, sort_keys=False))
        if workspace.checkpoint.exists():  # Otherwise Pulumi has the state elsewhere, and the tags too.
            tags.write(workspace)
        workspace.note(built="", verified="")
        yield


@contextmanager
def locked(workspace: Workspace) -> Iterator[None]:
    """Within the block, no other command changes the stack.

    Raises LockedError while one does, or while a fault runs whose process did not start this one.
    """
    with Lock(workspace.up_lock):
        if not held_above(workspace.fault_lock):
            _require_free(workspace.fault_lock)
        yield


@contextmanager
def under_fault(workspace: Workspace) -> Iterator[None]:
    """Within the block, only this process and its children change the stack. Raises LockedError while another does."""
    with nullcontext() if held_above(workspace.fault_lock) else Lock(workspace.fault_lock):
        _require_free(workspace.up_lock)
        workspace.mark_touched()
        yield


def _require_free(lock_file: Path) -> None:
    with Lock(lock_file):
        pass


def _is_built(workspace: Workspace, deployed: Deployed | None) -> bool:
    return workspace.made if deployed is None else bool(deployed.uri)


def _explained(workspace: Workspace, clash: Clash) -> Clash:
    """The clash with what only the stack's own files can add to its text."""
    if clash.cause is Cause.NAMESAKE:
        explanation = (
            f"and {workspace.state} has neither its keys nor its state: if it is another user's, take another name "
            "(./halab new NAME); if it is yours, set HALAB_STATE as it was"
        )
    elif clash.cause is Cause.STATELESS_OBJECTS:
        down = f"./halab down --stack {workspace.stack} removes it"
        if (workspace.record() or Record()).engine == "cli":
            explanation = f"whose state is in another Pulumi backend: pulumi up with that backend changes it; {down}"
        else:
            explanation = f"whose state is lost: {down}"
    else:
        return clash
    return replace(clash, text=f"{clash.text}, {explanation}")


def _way_out(workspace: Workspace, backend: Backend, clash: Clash, override: str) -> str:
    """For a clash of addresses: the end of its line, which offers free ones. For any other: ""."""
    if clash.cause not in _OF_ADDRESSES:
        return ""
    free_networks = neighbourhood.free_networks(workspace.topology, backend.uri)
    if not free_networks:
        return f"; {override}"
    entries = ", ".join(f"{key}: {network}" for key, network in free_networks.items())
    return f"; to use free networks, add this to {workspace.file.name}: networks: {{{entries}}}"


def _record_admission(workspace: Workspace, backend_name: str, engine: str, *, was_destroyed: bool) -> None:
    if was_destroyed:  # The old record is of a cloud that is gone.
        workspace.record_file.unlink(missing_ok=True)
    is_first_up = not (workspace.record() or Record()).since
    origin = {"owner": capacity.user(), "since": now()} if is_first_up else {}
    workspace.note(hypervisor=backend_name, engine=engine, **origin)
    if is_first_up and not workspace.made:
        workspace.mark_untouched()
    if workspace.text or workspace.file.exists():
        workspace.describe()


@contextmanager
def _one_at_a_time(folder: Path) -> Iterator[None]:
    folder.mkdir(parents=True, exist_ok=True)
    handle = os.open(folder, os.O_RDONLY | os.O_DIRECTORY)
    try:
        fcntl.flock(handle, fcntl.LOCK_EX)
        yield
    finally:
        os.close(handle)
