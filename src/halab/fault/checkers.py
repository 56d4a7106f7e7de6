"""Checkers: pure functions from a history to a verdict. Their arguments are the names of a scenario's workloads.

A checker never passes for want of observations: its verdict is then "unknown".
"""

from __future__ import annotations

from bisect import bisect_left
from collections import Counter
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import replace
from functools import partial
from itertools import accumulate, groupby, pairwise
from typing import Concatenate

from halab.fault.explain.crashes import crashes
from halab.fault.history import History, Kind, Operation, Track, UnavailableError
from halab.fault.measure.freshness import stale_reads
from halab.fault.measure.outage import ProbeSummary, summary
from halab.fault.verdict import Checker, Verdict

#: Seconds for which two nodes may answer for a VIP: VRRP hands over by raising the address before the old owner has
#: heard of it.
_HANDOVER = 0.5
#: Seconds without a sample of the VIP owners after which something may have been missed.
_BLIND = 10.0


def _factory[**P](check: Callable[Concatenate[History, P], Verdict]) -> Callable[P, Checker]:
    """Turn `check(history, *arguments)` into `check(*arguments)(history)`."""

    def bind(*arguments: P.args, **options: P.kwargs) -> Checker:
        def checker(history: History) -> Verdict:
            return check(history, *arguments, **options)

        checker.__name__ = f"{check.__name__}({', '.join(map(repr, arguments))})"
        return checker

    bind.__doc__ = check.__doc__
    return bind


def named(name: str, checker: Checker) -> Checker:
    """The same checker under another name."""

    def renamed(history: History) -> Verdict:
        return replace(checker(history), name=name)

    renamed.__name__ = name
    return renamed


def _successes(track: Track) -> Sequence[Operation]:
    if not (found := track.ok):
        raise UnavailableError(f"no request of {track.name} succeeded")
    return found


def _some(items: Iterable[object]) -> str:
    texts = [str(item) for item in items]
    return ", ".join(texts[:5]) + (f" and {len(texts) - 5} more" if len(texts) > 5 else "")


def _on_members(final: Mapping[str, object], problems: Sequence[str], evidence: str) -> Verdict:
    if problems:
        return Verdict(False, "; ".join(problems))
    if unread := [member for member, value in final.items() if value is None]:
        return Verdict(None, f"cannot query Galera on {', '.join(unread)}")
    return Verdict(True, f"{evidence} on {', '.join(final)}")


def recovered(history: History) -> Verdict:
    """After the last injection, `wait_recovered` saw all probes succeed and the cloud healthy."""
    if stopped := history.of(Kind.STOPPED):
        return Verdict(False, "; ".join(event.text for event in stopped))
    events = history.of(Kind.INJECT, Kind.RECOVERED, Kind.TIMEOUT)
    if not events or events[-1].kind is Kind.INJECT:
        return Verdict(None, "the scenario did not call wait_recovered after its last fault")
    return Verdict(events[-1].kind is Kind.RECOVERED, events[-1].text)


def nobody_fenced(history: History) -> Verdict:
    """No node was fenced or powered off."""
    return only_fenced()(history)


@_factory
def only_fenced(history: History, *victims: str) -> Verdict:
    """No other node than these was fenced or powered off."""
    _successes(history["power"])
    others = [node for node in history.fenced if node not in victims]
    return Verdict(not others, f"{'also ' if victims else ''}fenced: {', '.join(others) or 'no node'}")


def _shared(vip: str, sample: Operation) -> bool:
    return len(sample.value.get(vip, ())) > 1


def single_vip_owner(history: History) -> Verdict:
    """No two nodes answered for the same VIP for half a second or longer."""
    samples, problems = _successes(history["vips"]), []
    for vip in dict.fromkeys(name for sample in samples for name in sample.value):
        runs = (list(run) for shared, run in groupby(samples, partial(_shared, vip)) if shared)
        longest = max(runs, key=lambda run: run[-1].start - run[0].start, default=None)
        if longest and (seconds := longest[-1].start - longest[0].start) >= _HANDOVER:
            problems.append(f"VIP {vip} was held by {' and '.join(longest[0].value[vip])} at once for {seconds:.1f} s")
    if problems:
        return Verdict(False, _some(problems))
    # Silence is no observation: it is also what a broken observer would report.
    if not any(owners for sample in samples for owners in sample.value.values()):
        return Verdict(None, "no node ever answered for a VIP")
    times = [0.0, *(sample.start for sample in samples), history["vips"].operations[-1].end]
    if (gap := max(later - earlier for earlier, later in pairwise(times))) > _BLIND:
        return Verdict(None, f"the VIPs were not observed for {gap:.0f} s")
    return Verdict(True, f"{len(samples)} samples")


@_factory
def max_outage(history: History, workload: str, *, seconds: float) -> Verdict:
    """No outage of the workload was longer than `seconds`."""
    measured = _summary(history, workload)
    words = "an outage of" if measured.outage > seconds else "the longest outage was"
    return _within(measured, measured.outage, seconds, f"{words} {measured.outage:.1f} s")


@_factory
def max_lost(history: History, workload: str, *, seconds: float) -> Verdict:
    """The workload lost at most `seconds` of service in all, by failures and stalls."""
    measured = _summary(history, workload)
    return _within(measured, measured.lost, seconds, f"{measured.lost:.1f} s of service were lost")


@_factory
def max_span(history: History, workload: str, *, seconds: float) -> Verdict:
    """At most `seconds` lay between the workload's first failure or stall and its last."""
    measured = _summary(history, workload)
    return _within(measured, measured.span, seconds, f"the harm spanned {measured.span:.1f} s")


def _summary(history: History, workload: str) -> ProbeSummary:
    track = history[workload]
    return summary(track.operations, history.injected, track.usual)


def _within(measured: ProbeSummary, seconds: float, allowed: float, evidence: str) -> Verdict:
    if seconds > allowed:
        return Verdict(False, f"{evidence}; {allowed:g} s are allowed")
    if not measured.over or not measured.asked:
        return Verdict(None, "the scenario ended before a request succeeded again")
    return Verdict(True, evidence)


@_factory
def no_crashes(history: History, *victims: str, fatal_only: bool = False) -> Verdict:
    """No daemon ended without being told to.

    On the victims and on fenced nodes only a fatal signal such as SIGSEGV counts, and with `fatal_only` on all nodes.
    """
    if history.logs is None:
        raise UnavailableError("the scenario ended without the nodes' logs")
    events = history.logs.events
    crashed = crashes(events, {event.node for event in events} if fatal_only else {*victims, *history.fenced})
    if lines := [f"{event.node}: {event.text}" for event in crashed]:
        return Verdict(False, _some(lines))
    if unread := history.logs.unread:
        return Verdict(None, f"no log of {_some(f'{node} ({why})' for node, why in unread.items())}")
    return Verdict(True, f"{len(history.logs.events)} events in the nodes' logs")


@_factory
def no_stale_resources(history: History, updates: str) -> Verdict:
    """`ProjectUpdates` read no project that had been changed for longer than halab lets keystone cache it.

    An old value that an unanswered request can have cached late passes, and the evidence names it.
    """
    track = history[updates]
    changes = _successes(track)
    stale = list(stale_reads(track, track.final["projects"], track.final["cached_for"]))
    if unexplained := [read.description for read in stale if not read.cached_late]:
        return Verdict(False, _some(unexplained))
    late = [f"{read.description}, which an unanswered request can have cached late" for read in stale]
    return Verdict(True, "; ".join([f"{len(changes)} changes were read back", *late]))


def lost_writes(track: Track) -> dict[str, list[int]]:
    """By member, the acknowledged rows of `SqlInserts` that it lacks. A member that was not read is left out."""
    acknowledged = {operation.value for operation in track.ok}
    return {member: sorted(acknowledged - set(rows)) for member, rows in track.final.items() if rows is not None}


@_factory
def no_lost_writes(history: History, inserts: str) -> Verdict:
    """Every database member has every row that `SqlInserts` had acknowledged."""
    track = history[inserts]
    total, lost = len(_successes(track)), lost_writes(track)
    problems = [f"{member} lacks {len(rows)} of {total} acknowledged rows" for member, rows in lost.items() if rows]
    return _on_members(track.final, problems, f"all {total} acknowledged rows are")


@_factory
def no_lost_blocks(history: History, writes: str) -> Verdict:
    """The storage has every block that the canary wrote and synced for `CanaryWrites`."""
    synced, stored = _successes(history[writes]), history[writes].final
    if lost := [block for block, line in (write.value for write in synced) if stored.get(str(block)) != line]:
        return Verdict(False, f"{len(lost)} of {len(synced)} synced blocks are missing or differ: {_some(lost)}")
    return Verdict(True, f"all {len(synced)} synced blocks are in the storage")


@_factory
def no_lost_updates(history: History, counter: str) -> Verdict:
    """No two increments of `SqlCounter` gave the same value, and every member counts all that were acknowledged."""
    track = history[counter]
    values = Counter(operation.value for operation in _successes(track))
    twice = sorted(value for value, times in values.items() if times > 1)
    least, most = max(values.total(), *values), values.total() + len(track.unknown)
    problems = [f"two increments both gave {_some(twice)}"] if twice else []
    problems += [
        f"{member} counts {_some(rows) or 'nothing'}, not {least} to {most}"
        for member, rows in track.final.items()
        if rows is not None and not (len(rows) == 1 and least <= rows[0] <= most)
    ]
    return _on_members(track.final, problems, f"all {values.total()} acknowledged increments are")


@_factory
def no_stale_reads(history: History, reads: str, counter: str) -> Verdict:
    """No read of `SqlReads` was older than an increment that had been acknowledged before the read began."""
    increments = sorted(_successes(history[counter]), key=lambda operation: operation.end)
    ends, floors = [one.end for one in increments], [0, *accumulate((one.value for one in increments), max)]
    stale, places = [], set()
    for read in _successes(history[reads]):
        place, value = read.value
        places.add(place)
        if value < (floor := floors[bisect_left(ends, read.start)]):
            stale.append(f"{place} returned {value} after {floor} was acknowledged")
    if stale:
        return Verdict(False, _some(stale))
    if unread := sorted(set(history[reads].final) - places):
        return Verdict(None, f"no read succeeded on {', '.join(unread)}")
    return Verdict(True, f"{len(history[reads].ok)} reads on {', '.join(sorted(places))}")


@_factory
def delivered_once(history: History, messages: str) -> Verdict:
    """Every confirmed message of `Messages` was delivered, and no message twice."""
    confirmed, times = _successes(history[messages]), Counter(history[messages].final)
    lost, repeated = sum(not times[one.value] for one in confirmed), sum(often > 1 for often in times.values())
    return Verdict(not lost + repeated, f"{len(confirmed)} messages confirmed, {lost} lost, {repeated} repeated")


@_factory
def nothing_stuck(history: History, *workloads: str) -> Verdict:
    """`Ports`, `Volumes` or `Servers` found no resource in an error or a transition at the end."""
    stuck = [resource for name in workloads for resource in history[name].final]
    return Verdict(not stuck if workloads else None, _some(stuck))


@_factory
def single_instance_host(history: History, hosts: str) -> Verdict:
    """`CanaryHosts` never saw the canary on two computes at once."""
    samples = _successes(history[hosts])
    if twice := sorted({" and ".join(sample.value) for sample in samples if len(sample.value) > 1}):
        return Verdict(False, f"it ran on {_some(twice)} at once")
    if not any(sample.value for sample in samples):
        return Verdict(None, "no compute was seen to run it")
    if (failed := len(history[hosts].operations) - len(samples)) > len(samples):
        return Verdict(None, f"{failed} samples failed, and only {len(samples)} succeeded")
    return Verdict(True, f"{len(samples)} samples")


@_factory
def instance_survived(history: History, requests: str, hosts: str) -> Verdict:
    """The canary is ACTIVE and answers, and it has rebooted if and only if its compute was restarted.

    One that has migrated away from a compute need not notice that compute's restart.
    """
    answers, track = _successes(history[requests]), history[requests]
    visited = list(dict.fromkeys(sample.value[0] for sample in history[hosts].ok if sample.value))
    if not visited:
        return Verdict(None, "no compute was seen to run it")
    restarted = {event.node for event in history.of(Kind.RESTART)}
    host = next((compute for compute in visited if compute in restarted), visited[0])
    lost, rebooted = host in restarted, answers[0].value != answers[-1].value
    answering = track.operations[-1].ok
    evidence = f"{track.final}, {'answers' if answering else 'does not answer'}, {'' if rebooted else 'not '}rebooted"
    ok = track.final == "ACTIVE" and answering and (rebooted == lost or (not rebooted and len(visited) > 1))
    return Verdict(ok, f"{evidence}; its compute {host} was {'' if lost else 'not '}restarted")
