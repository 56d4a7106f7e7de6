"""The runs of `compare --run` and their order. Pure: the same seed gives the same runs, so a campaign can resume."""

from __future__ import annotations

import random
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from itertools import cycle, islice

from halab.components.model.topology import Topology, digest, role_of
from halab.fault.catalog.entry import Entry
from halab.fault.result import Result


@dataclass(frozen=True, slots=True)
class Campaign:
    """An empty `faults` means all. `profile`: the timers to run under, or "" for those of each stack's file.

    `per_role`: whether the victims of each role get that many `runs`, as a verdict on two stacks needs.
    """

    faults: Sequence[str] = ()
    runs: int = 1
    seed: int = 0
    profile: str = ""
    per_role: bool = False


@dataclass(frozen=True, slots=True)
class Run:
    """`node`: the victim, or "" if the fault chooses. `seed` also identifies the run's stored result."""

    entry: Entry
    node: str
    seed: int


def order(stacks: Iterable[str], campaign: Campaign) -> list[str]:
    return sorted(stacks, key=lambda stack: digest(str(campaign.seed), stack))


def runs(topology: Topology, entries: Iterable[Entry], campaign: Campaign) -> list[Run]:
    """One stack's runs in random order. A fault that can hit any node hits all in turn, and each at least once."""
    found, own = [], (str(campaign.seed), topology.stack.name, topology.timing.profile)
    for entry in entries:
        groups: dict[str, list[str]] = {}
        for victim in entry.victims(topology) or [""]:
            groups.setdefault(role_of(victim) if campaign.per_role else "", []).append(victim)
        turns = (
            node for victims in groups.values() for node in islice(cycle(victims), max(campaign.runs, len(victims)))
        )
        for number, node in enumerate(turns):
            found.append(Run(entry, node, int.from_bytes(digest(*own, entry.name, str(number))[:4]) >> 1))
    random.Random(" ".join(own)).shuffle(found)
    return found


def pending(planned: Iterable[Run], stored: Iterable[Result], versions: Mapping[str, str]) -> list[Run]:
    """The runs that have no result from this commit yet. A failed run counts as done: it is a result too."""
    current = (result for result in stored if result.versions.get("halab") == versions["halab"])
    done = {(result.fault, result.seed) for result in current if not (result.starved and result.ok)}
    return [run for run in planned if (run.entry.name, run.seed) not in done]
