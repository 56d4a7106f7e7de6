"""Whether datagrams reach the tunnels' UDP port, in each direction between the lab hosts."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from itertools import permutations

from halab.backend.hosts.probe import Probe
from halab.components.documents.hosts import Attachment
from halab.host.doctor import Check, Verdict
from halab.host.waiting import Wait

#: Seconds for which datagrams are repeated, and between two of them.
_PATIENCE, _PAUSE = 2.0, 0.02
#: However long they take, so that a stalled machine does not look like a firewall.
_FEWEST_ROUNDS = 5

_Direction = tuple[Probe, Probe]
_FactsByHost = Mapping[str, Mapping[str, Sequence[str]]]


def checks(probes: Sequence[Probe], facts: _FactsByHost) -> Iterator[Check]:
    """A row for each direction in which none is seen to arrive. `facts`: host.sh's. Raises HalabError."""
    testable = []
    for sender, receiver in permutations(probes, 2):
        if obstacle := _own_obstacle(sender.machine, receiver.machine, facts):
            seen = f"UDP {receiver.machine.port} is untested: {obstacle}"
            yield Check(_name(sender, receiver), Verdict.WARN, seen, "./halab up opens it")
        else:
            testable.append((sender, receiver))
    for sender, receiver in _dropped(testable):
        source, target = sender.machine, receiver.machine
        seen = f"no datagram reached UDP {target.port} in {_PATIENCE:.0f} s"
        fix = f"let UDP {target.port} pass from {source.address} to {target.address}"
        yield Check(_name(sender, receiver), Verdict.FAIL, seen, fix)


def _name(sender: Probe, receiver: Probe) -> str:
    return f"tunnel {sender.machine.host} to {receiver.machine.host}"


def _own_obstacle(source: Attachment, target: Attachment, facts: _FactsByHost) -> str:
    """Why the stack's own rules drop this direction, if they do. `up` replaces them, so it must not be refused."""
    for machine in (source, target):
        if facts[machine.host].get("cut"):
            return f"a fault has cut {machine.host} off"
    admitted = facts[target.host].get("admitted")
    if admitted and source.address not in admitted:
        return f"the stack's filter does not admit {source.address} yet"
    return ""


def _dropped(directions: Sequence[_Direction]) -> list[_Direction]:
    awaited = list(directions)
    wait = Wait("datagrams between the lab hosts", interval=_PAUSE)
    rounds = 0
    while awaited and (rounds < _FEWEST_ROUNDS or wait.elapsed < _PATIENCE):
        for sender, receiver in awaited:
            sender.send(receiver.machine.address)
        wait.again(f"{len(awaited)} directions are silent")
        awaited = [(sender, receiver) for sender, receiver in awaited if not _has_arrived(sender, receiver)]
        rounds += 1
    return awaited


def _has_arrived(sender: Probe, receiver: Probe) -> bool:
    return sender.machine.address in receiver.senders()
