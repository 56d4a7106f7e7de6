"""The course of a change that removes or rebuilds nodes, for `up`, `replace` and a plain `pulumi up` alike."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field, replace

from halab.admission.impact import Change
from halab.components.model.topology import Topology
from halab.components.variant import Service
from halab.debug import ignoring
from halab.departure import forgetting, leave, moving
from halab.departure.control import Control, Say
from halab.departure.plan import Going, Plan, plan
from halab.errors import HalabError
from halab.fleet import records
from halab.stack.connection import Connection
from halab.stack.workspace import Workspace

_COUNT_INSTANCES = "pgrep --count qemu-system || :"
#: Seconds for a compute to count its instances.
_ANSWER = 30.0
_UNASKED = Plan(("nova could not be asked about its servers, but no instance runs on the computes that go",))


@dataclass(frozen=True, slots=True)
class Departure:
    """`before` is the stack as it is deployed, with the nodes that the change removes; `after` is as it will be."""

    before: Workspace
    after: Topology
    change: Change
    going: Going = field(default_factory=Going)
    plan: Plan = field(default_factory=Plan)

    @classmethod
    def foresee(cls, before: Workspace, after: Topology, change: Change, *, in_turns: bool) -> Departure:
        """Ask the cloud what the change does to its servers. With `in_turns`, computes are rebuilt one at a time."""
        before = replace(before, topology=leave.with_nodes(before.topology, change.removed))
        computes = {node.name for node in before.topology.running(Service.COMPUTE)}
        going = Going.of(change, computes, (), in_turns=in_turns)
        if not going.all:
            return cls(before, after, change)
        with _controlling(before) as control:
            states = control.connection.power.states()
            off = [name for name in going.all if states.get(name) not in ("running", "paused", "unknown")]
            going = Going.of(change, computes, off, in_turns=in_turns)
            return cls(before, after, change, *control.connection.wait(_plan(control, after, going)))

    def refusal(self, override: str) -> list[str]:
        """The servers that cannot move, and the ways on; nothing if all can. `override` is the command that goes on."""
        if not self.plan.obstacles:
            return []
        ways = "make room for them on another compute, or delete them" + ", or stop them" * (not self.going.removed)
        return [*self.plan.obstacles, f"to keep going without a loss: {ways}", f"to go on and cut them off: {override}"]

    @property
    def turns(self) -> tuple[str, ...]:
        return self.going.turns

    def begin(self, say: Say, *, forced: bool = False) -> None:
        """Empty the computes that go first. Raises HalabError if a server stays, unless the change is `forced`."""
        going = self.going
        if not going.all:
            return
        with _controlling(self.before, say) as control:
            is_optional = forced or self.plan == _UNASKED
            emptying = moving.empty(control, going, going.first, avoided=going.rebuilt, forced=is_optional)
            with _explained(self.before.stack, "no node was removed or rebuilt"):
                control.connection.wait(emptying)

    def leave(self, say: Say, *, only_removed: bool = False) -> None:
        """Stop the services of the nodes that go first, and have the cloud forget those that it removes.

        That cannot wait until their machines are deleted, because an upgrade in the same change would count them.
        """
        removed = self.change.removed
        rebuilt = () if only_removed else [name for name in self.change.rebuilt if name not in self.turns[1:]]
        leave.ahead(self.before, [*removed, *rebuilt], say)
        if removed and records.query(self.before.topology):
            with ignoring(HalabError), _controlling(self.before, say) as control:  # `settle` tries again.
                control.connection.wait(forgetting.forget(control, removed.__contains__, evacuate=False))

    def power_off(self) -> None:
        """Switch the removed computes off, so that their remaining servers may start elsewhere."""
        if not self.going.removed:
            return
        with Connection(self.before) as connection, connection.inside():
            for name, state in connection.power.vms().items():
                if name in self.going.removed and state.id:
                    connection.power.off(name)


def hand_over(workspace: Workspace, turns: Sequence[str], name: str, say: Say) -> None:
    """Before the turn of this compute: the one that was rebuilt before it takes servers again, and this one is emptied.

    Raises HalabError if a server stays.
    """
    position = turns.index(name)
    rebuilt, later = turns[position - 1], turns[position + 1 :]
    with _controlling(workspace, say) as control:
        states = control.connection.power.states()
        off = frozenset(compute for compute in turns[position:] if states.get(compute) != "running")

        async def move() -> None:
            await moving.await_report(control, rebuilt)
            await moving.readmit(control, [rebuilt])
            await moving.empty(control, Going(rebuilt=tuple(turns[position:]), off=off), [name], avoided=later)

        with _explained(workspace.stack, f"{name} was not rebuilt, and fencing pauses until an up has ended"):
            control.connection.wait(move())
    leave.ahead(workspace, [name], say)


def settle(workspace: Workspace, say: Say, *, staying: Collection[str] = (), evacuate: bool) -> None:
    """After the program: the computes that halab has disabled take servers again, and former nodes are forgotten.

    `staying`: nodes that the stack file lacks, but that the run has not removed. With `evacuate`, the servers that
    are left on former nodes are rebuilt elsewhere. Raises HalabError.
    """
    topology = workspace.topology
    if not records.query(topology):
        return

    def is_gone(host: str) -> bool:
        return host not in staying and records.is_former_node(topology, host)

    with _controlling(workspace, say) as control:
        control.connection.wait(moving.readmit(control, [node.name for node in topology.nodes]))
        control.connection.wait(forgetting.forget(control, is_gone, evacuate=evacuate))


def unsettled(stack: str, error: HalabError) -> str:
    """What to say if `settle` has failed. The nodes are built all the same."""
    return (
        f"the services' lists of nodes were not brought up to date: {error}; next: ./halab up --repair --stack {stack}"
    )


async def _plan(control: Control, after: Topology, going: Going) -> tuple[Going, Plan]:
    try:
        fleet = await control.fleet()
    except HalabError as error:
        busy = [name for name in going.all if name not in going.off and await _may_run_instances(control, name)]
        obstacles = tuple(f"the instances of {name} cannot move, because {error}" for name in busy)
        return going, Plan(obstacles=obstacles) if obstacles else _UNASKED
    going = going.within(fleet, after)
    return going, plan(fleet, control.topology, after, going)


async def _may_run_instances(control: Control, name: str) -> bool:
    with ignoring(HalabError):
        count = await control.connection.remote.run(name, _COUNT_INSTANCES, timeout=control.patience(_ANSWER))
        return count.strip() != "0"
    return True


@contextmanager
def _controlling(workspace: Workspace, say: Say = lambda line: None) -> Iterator[Control]:
    with Connection(workspace) as connection:
        yield Control(connection, say)


@contextmanager
def _explained(stack: str, outcome: str) -> Iterator[None]:
    try:
        yield
    except HalabError as error:
        raise HalabError(f"{error}\n{outcome}; see ./halab status --stack {stack}, then repeat the command") from None
