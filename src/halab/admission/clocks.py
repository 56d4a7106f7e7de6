"""Whether the lab hosts' clocks agree. A node takes its time from its host."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from itertools import combinations

from halab.components.model.topology import Topology
from halab.components.variant import Service
from halab.host.doctor import Check, Verdict

#: Seconds. Under `fast`, Ceph renews a lease 0.8 s before it ends. Most of that is left for delays and the VMs' clocks.
LIMIT = 0.2
_READINGS = 5


@dataclass(frozen=True, slots=True)
class Offset:
    """By how many `seconds` a clock is ahead of this machine's monotonic clock, give or take `error`."""

    seconds: float
    error: float


def measure(read_clock: Callable[[], float], now: Callable[[], float] = time.monotonic) -> Offset:
    """The reading with the shortest round trip counts."""
    offsets = []
    for _ in range(_READINGS):
        asked = now()
        reading = read_clock()
        half_trip = (now() - asked) / 2
        offsets.append(Offset(reading - asked - half_trip, half_trip))
    return min(offsets, key=lambda offset: offset.error)


def checks(topology: Topology, offsets: Mapping[str, Offset]) -> list[Check]:
    """`offsets`: by host. Only hosts with nodes matter."""
    with_nodes = {host: offset for host, offset in offsets.items() if host in topology.placement.values()}
    if len(with_nodes) < 2:
        return []
    agreement = Check("hosts' clocks", Verdict.OK, f"{', '.join(with_nodes)} agree within {LIMIT} s")
    return list(_disagreements(topology, with_nodes)) or [agreement]


def _disagreements(topology: Topology, offsets: Mapping[str, Offset]) -> Iterator[Check]:
    with_ceph = {topology.placement[node.name] for node in topology.running(Service.CEPH)}
    for first, second in combinations(offsets, 2):
        lead = offsets[second].seconds - offsets[first].seconds
        error = offsets[second].error + offsets[first].error
        side = "ahead" if lead > 0 else "behind"
        name = f"clocks of {first} and {second}"
        seen = f"{second} is {abs(lead):.2f} s {side} (+/- {error:.2f} s), and the limit is {LIMIT} s"
        if abs(lead) - error > LIMIT:
            verdict = Verdict.FAIL if {first, second} <= with_ceph else Verdict.WARN
            yield Check(name, verdict, seen, "run on both: apt-get install chrony")
        elif abs(lead) + error > LIMIT:
            yield Check(name, Verdict.WARN, seen, "the round trip is too long to tell; run ./halab doctor again")
