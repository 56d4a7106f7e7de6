"""Which servers a change moves, and which of them cannot move. Pure.

The removed computes are emptied first, and then those that are rebuilt.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, replace

from halab.admission.impact import Change
from halab.components.model.topology import Topology
from halab.fleet.model import DRAINED, Fleet, Server
from halab.fleet.placing import Move, Placing, unavailable

#: The states in which a server's QEMU runs. It is migrated live, and a stopped one cold.
RUNNING = ("active", "paused")
STOPPED = "stopped"
#: Nova moves no server in these states.
_HINDRANCES = {
    "suspended": "it is suspended: resume it",
    "rescued": "it is in rescue mode: unrescue it",
    "resized": "its resize is not confirmed: confirm or revert it",
    "error": "it is in the state ERROR: repair or delete it",
    "shelved": "it is shelved, but not offloaded: offload it",
    "soft-delete": "it is deleted, but not yet reclaimed: force its deletion",
}
#: Servers of one compute that a text names.
_SHOWN = 10


@dataclass(frozen=True, slots=True)
class Going:
    """The computes of a change. With `in_turns`, each of the `rebuilt` is back before the next goes.

    `off`: those of them that do not run. `returning`: other computes, which an interrupted run has left disabled and
    perhaps half built. They have the first turns, but are not emptied.
    """

    removed: tuple[str, ...] = ()
    rebuilt: tuple[str, ...] = ()
    in_turns: bool = False
    off: frozenset[str] = frozenset()
    returning: tuple[str, ...] = ()

    @classmethod
    def of(cls, change: Change, computes: Collection[str], off: Collection[str], *, in_turns: bool) -> Going:
        removed = tuple(name for name in change.removed if name in computes)
        # One that is off goes first, since it can take servers afterwards.
        rebuilt = sorted(
            (name for name in change.rebuilt if name in computes), key=lambda name: (name not in off, name)
        )
        return cls(removed, tuple(rebuilt), in_turns and bool(rebuilt), frozenset(off))

    def within(self, fleet: Fleet, after: Topology) -> Going:
        """With the computes that return."""
        staying = (node.name for node in after.nodes if node.name in fleet.computes and node.name not in self.all)
        drained = tuple(name for name in staying if fleet.computes[name].worker.disabled == DRAINED)
        return replace(self, returning=drained) if self.in_turns else self

    @property
    def turns(self) -> tuple[str, ...]:
        """The computes that the program has to take one after the other, in their order; none if it need not."""
        order = (*self.returning, *self.rebuilt)
        return order if self.in_turns and len(order) > 1 else ()

    @property
    def all(self) -> tuple[str, ...]:
        return (*self.removed, *self.rebuilt)

    @property
    def first(self) -> tuple[str, ...]:
        """Those that are emptied before the program runs. They take no servers."""
        return tuple(name for name in self.all if name not in self.turns[1:])


@dataclass(frozen=True, slots=True)
class Plan:
    """Lines for people: what happens to the servers, and the `obstacles` of those that the change would stop."""

    lines: tuple[str, ...] = ()
    obstacles: tuple[str, ...] = ()


def plan(fleet: Fleet, before: Topology, after: Topology, going: Going) -> Plan:
    placing = Placing(fleet, before)
    lines: list[str] = []
    obstacles: list[str] = []
    for number, name in enumerate(going.all):
        closed = going.first if name in going.first else going.removed
        if name == next(iter(going.rebuilt), None):
            for returned in going.returning:
                placing.rebuild(after.node(returned))
        moves = list(vacate(placing, fleet, name, going, closed, avoided=going.all[number:]))
        stuck = [move for move in moves if is_harmed(move, going)]
        lines += _shortened(name, [_words(move, going) for move in moves if move not in stuck])
        obstacles += _shortened(name, [f"{move.server} cannot leave {name}: {move.obstacle}" for move in stuck])
        obstacles += _unconfirmed_resizes(fleet, name)
        if going.in_turns and name in going.rebuilt and name in fleet.computes:
            placing.rebuild(after.node(name))
            going = replace(going, off=going.off - {name})
    return Plan(tuple(lines), tuple(obstacles))


def vacate(
    placing: Placing, fleet: Fleet, name: str, going: Going, closed: Collection[str], avoided: Collection[str]
) -> Iterator[Move]:
    """A move for each server that the compute has in `placing`."""
    compute = fleet.computes.get(name)
    is_down = compute is not None and unavailable(compute) == "is down"
    for server in placing.on(name):
        if server.task == "deleting":
            continue
        if name in going.off and name in going.rebuilt:
            yield Move(server, obstacle="its compute is off")
        elif name in going.off:
            yield placing.move(server, {*closed, *going.off}, avoided)
        elif is_down:
            yield Move(server, obstacle="nova-compute is down there")
        elif server.state in _HINDRANCES and not server.task:
            yield Move(server, obstacle=_HINDRANCES[server.state])
        else:
            yield placing.move(server, {*closed, *going.off}, avoided)


def is_harmed(move: Move, going: Going) -> bool:
    """Whether the server loses by staying. One that does not run loses nothing by a rebuild: its disks are shared."""
    server = move.server
    is_at_rest = server.state == STOPPED or server.host in going.off
    return not move.target and not (is_at_rest and server.host in going.rebuilt)


def _words(move: Move, going: Going) -> str:
    server = move.server
    if not move.target:
        return f"{server} stays on {server.host}, where it does not run now"
    return f"{server} {_verb(server, going)} from {server.host} to {move.target}"


def _verb(server: Server, going: Going) -> str:
    if server.host in going.off:
        return "is evacuated"
    return "moves, stopped as it is," if server.state == STOPPED else "moves live"


def _unconfirmed_resizes(fleet: Fleet, name: str) -> Iterator[str]:
    """Such a server is elsewhere already, but a confirmation or a revert needs its former compute."""
    for migration in fleet.migrations:
        server = fleet.server(migration.server)
        if server and migration.status == "finished" and migration.source == name != server.host:
            yield f"{server} still needs {name}: {_HINDRANCES['resized']}"


def _shortened(name: str, lines: Sequence[str]) -> list[str]:
    hidden = len(lines) - _SHOWN
    return [*lines[:_SHOWN], *([f"and so do {hidden} more servers of {name}"] if hidden > 0 else [])]
