"""Turns what a node told before and after a scenario into events on the scenario's clock. Pure."""

from __future__ import annotations

import csv
import json
import re
from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Any

from halab import debug
from halab.components.model.topology import Topology
from halab.fault.explain.patterns import ERROR, Pattern, Topic, recognise, tenants, vip_of
from halab.fault.history import NodeEvent

_LONGEST_TEXT = 400
_DAY = 86_400
_ESCAPES = re.compile(r"\x1b\[[0-9;]*[A-Za-z]|[\x00-\x1f\x7f-\x9f]")
_BOOT_ID = re.compile(r'"_BOOT_ID" ?: ?"(\w+)"')
#: The stamps in the files of MariaDB, corosync and Open vSwitch. Nodes keep UTC.
_MARIADB_STAMP = re.compile(r"\d{4}-\d\d-\d\d +\d+:\d\d:\d\d")
_COROSYNC_STAMP = re.compile(r"[A-Z][a-z]{2} \d\d \d\d:\d\d:\d\d")
_SWITCH_STAMP = re.compile(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z")


@dataclass(frozen=True, slots=True)
class Answer:
    """What a function of logs.sh has printed on a node."""

    #: Lines of the form `KEY VALUE`.
    output: str
    #: The seconds by which the node's clock was ahead of the scenario's.
    offset: float

    def values(self, key: str) -> list[str]:
        """What follows `key` on each line of the answer that begins with it."""
        lines = (line.partition(" ") for line in self.output.split("\n"))
        return [value for name, _, value in lines if name == key]


@dataclass(frozen=True, slots=True)
class _Entry:
    """A line of a node's journal."""

    boot: str
    #: Seconds since 1970, by the node's clock.
    realtime: float
    #: Seconds since that boot.
    monotonic: float
    program: str
    message: str


@dataclass(frozen=True, slots=True)
class _Line:
    """A line of a node's journal or of one of its log files, with its time on the scenario's clock."""

    at: float
    program: str
    message: str


def offset(node_time: float, asked: float, answered: float) -> float:
    """By how many seconds a node's clock is ahead of this host's.

    The node has read its clock at some moment between `asked` and `answered`. Of the offsets which that allows, the one
    nearest to zero is taken: containers share the host's clock, and VMs follow it.
    """
    return min(max(0.0, node_time - answered), node_time - asked)


def events(
    topology: Topology, node: str, before: Answer, after: Answer, mask: Callable[[str], str]
) -> Iterator[NodeEvent]:
    """A node's events, in no particular order, from its answers `before` and `after` the scenario.

    `mask` removes the secrets from a text.
    """
    entries = list(dict.fromkeys(_entries(after)))
    daemons = before.values("running")
    for line in (*_timed_entries(entries, before, after), *_unforwarded_lines(entries, after)):
        message = " ".join(_ESCAPES.sub(" ", mask(line.message)).split())
        if (recognised := recognise(line.program, message)) is None:
            continue
        pattern, subject = recognised
        kind = pattern.kind
        if kind == "unit-failed" and subject not in daemons:
            kind = ERROR  # It is a timer's job, which may well fail during an outage, and no daemon.
        services = _services(topology, pattern, subject)
        yield NodeEvent(round(line.at, 3), node, kind, message[:_LONGEST_TEXT], subject, services)


def lines_by_boot(answer: Answer) -> Counter[str]:
    """How many journal lines the answer has of each of the node's boots. `follow` in logs.sh counts alike."""
    boots = (_BOOT_ID.search(line) for line in answer.values("journal"))
    return Counter(boot[1] if boot else "torn" for boot in boots)


def _entries(answer: Answer) -> Iterator[_Entry]:
    for line in answer.values("journal"):
        # A power cut leaves torn entries.
        with debug.ignoring(ValueError, KeyError, TypeError):
            yield _entry(json.loads(line))


def _entry(fields: Mapping[str, Any]) -> _Entry:
    realtime = int(fields["__REALTIME_TIMESTAMP"]) / 1e6
    monotonic = int(fields["__MONOTONIC_TIMESTAMP"]) / 1e6
    program = _text(fields.get("SYSLOG_IDENTIFIER"))
    message = _text(fields["MESSAGE"])
    delay = _forwarding_delay(message, realtime)
    return _Entry(fields["_BOOT_ID"], realtime - delay, monotonic - delay, program, message)


def _forwarding_delay(message: str, received: float) -> float:
    """The seconds that a line of Open vSwitch took to reach the journal; 0 for any other line.

    OVN reacts to such a line within milliseconds, so by the journal's times the reaction would precede its cause.
    """
    stamp = _SWITCH_STAMP.match(message)
    return received - datetime.fromisoformat(stamp[0]).timestamp() if stamp else 0.0


def _text(field: str | list[int] | None) -> str:
    """A journal's field as text. The journal gives one that has control characters as a list of bytes."""
    if isinstance(field, list):
        return bytes(field).decode(errors="replace")
    return field or ""


def _timed_entries(entries: Sequence[_Entry], before: Answer, after: Answer) -> Iterator[_Line]:
    """Put the journal's lines on the scenario's clock.

    Until the node first restarts, they are timed by its monotonic clock, which a fault cannot set.
    """
    first_boot = [entry for entry in entries if entry.boot in before.values("boot")]
    earliest = min(first_boot, key=lambda entry: entry.monotonic, default=None)
    for entry in entries:
        if earliest and entry.boot == earliest.boot:
            at = earliest.realtime - before.offset + entry.monotonic - earliest.monotonic
        else:
            at = entry.realtime - after.offset
        yield _Line(at, entry.program, entry.message)


def _unforwarded_lines(entries: Sequence[_Entry], after: Answer) -> Iterator[_Line]:
    """The lines of log files that were not copied to the journal, as happens after a restart of the node.

    Their stamps are whole seconds, so each is put in the middle of its second.
    """
    forwarded = {entry.message.strip() for entry in entries}
    began = after.offset
    year = datetime.fromtimestamp(began, UTC).year
    for line in after.values("file"):
        if line.strip() in forwarded:
            continue
        stamp = _stamp(line, year)
        if stamp is None:
            continue
        if stamp <= began - _DAY:
            # corosync's stamps have no year, and the scenario has seen it change.
            stamp = _stamp(line, year + 1) or stamp
        yield _Line(stamp + 0.5 - began, "", line)


def _stamp(line: str, year: int) -> float | None:
    """The time at the start of a line of MariaDB or corosync, in seconds since 1970. corosync's needs the `year`."""
    try:
        if match := _MARIADB_STAMP.match(line):
            return datetime.strptime(f"{match[0]} +0000", "%Y-%m-%d %H:%M:%S %z").timestamp()
        if match := _COROSYNC_STAMP.match(line):
            return datetime.strptime(f"{year} {match[0]} +0000", "%Y %b %d %H:%M:%S %z").timestamp()
    except ValueError:
        debug.handled()
    return None


def _services(topology: Topology, pattern: Pattern, subject: str) -> tuple[str, ...]:
    """The services that an event concerns; none if it may concern all."""
    if pattern.service:
        return (str(pattern.service),)
    if pattern.topic is Topic.INSTANCE:
        return (tenants(subject),)
    if pattern.topic is Topic.VIP:
        served = [str(service) for vip in topology.vips if vip.name == subject for service in vip.services]
        return (*served, *map(vip_of, served)) or (subject,)
    if not subject or pattern.topic in (Topic.FENCING, Topic.MEMBERSHIP):
        return ()
    if subject == "haproxy":
        return tuple(str(service) for vip in topology.vips for service in vip.services)
    # Units, resources and proxies begin with their service's name, as in glance-api and galera-controller-1.
    name = subject.replace("mariadb", "galera")
    services = {str(service) for node in topology.nodes for service in node.services}
    matching = sorted(service for service in services if f"{name}-".startswith(f"{service}-"))
    return tuple(matching) or (subject,)


def retries(before: Answer, after: Answer) -> Counter[str]:
    """By backend, how often a node's HAProxy has repeated a request between two answers.

    If HAProxy was restarted meanwhile, only the new process's requests count.
    """
    repeated = _retry_counters(after)
    if _haproxy_process(before) == _haproxy_process(after):
        repeated.subtract(_retry_counters(before))
    return +repeated


def _haproxy_process(answer: Answer) -> list[str]:
    """What tells one HAProxy process from another: the node's boot, and the process id."""
    process_ids = [line for line in answer.values("haproxy") if line.startswith("Pid:")]
    return answer.values("boot") + process_ids


def _retry_counters(answer: Answer) -> Counter[str]:
    """By backend, HAProxy's count of repeated requests: the greater of its retries and its redispatches.

    A retry goes to the same server, and a redispatch to another (management guide, 9.1).
    """
    lines = answer.values("haproxy")
    heading = next((number for number, line in enumerate(lines) if line.startswith("# pxname")), len(lines))
    rows: Iterator[Mapping[str, str | None]] = csv.DictReader(line.removeprefix("# ") for line in lines[heading:])
    counters = Counter[str]()
    for row in rows:
        if row.get("svname") == "BACKEND":
            counters[str(row["pxname"])] = max(int(row["wretr"] or 0), int(row["wredis"] or 0))
    return counters
