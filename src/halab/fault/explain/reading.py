"""Turns what a node told before and after a scenario into events on the scenario's clock. Pure."""

from __future__ import annotations

import csv
import json
import re
from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime

from halab import debug
from halab.components.model.topology import Topology
from halab.fault.explain.patterns import ERROR, Pattern, Topic, recognise, tenants, vip_of
from halab.fault.history import NodeEvent

_LONGEST_TEXT = 400
_ESCAPES = re.compile(r"\x1b\[[0-9;]*[A-Za-z]|[\x00-\x1f\x7f-\x9f]")
#: The stamps in the files of MariaDB and of corosync. Nodes keep UTC.
_MARIADB_STAMP = re.compile(r"\d{4}-\d\d-\d\d +\d+:\d\d:\d\d")
_BOOT_ID = re.compile(r'"_BOOT_ID" ?: ?"(\w+)"')
_COROSYNC_STAMP = re.compile(r"[A-Z][a-z]{2} \d\d \d\d:\d\d:\d\d")
_SWITCH_STAMP = re.compile(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z")


@dataclass(frozen=True, slots=True)
class Answer:
    """The `output` of a function of logs.sh. The node's clock was `offset` seconds ahead of the scenario's."""

    output: str
    offset: float

    def values(self, key: str) -> list[str]:
        lines = (line.partition(" ") for line in self.output.split("\n"))
        return [value for name, _, value in lines if name == key]


@dataclass(frozen=True, slots=True)
class _Entry:
    """A line of the journal; both times are seconds on the node."""

    boot: str
    realtime: float
    monotonic: float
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
    """In no particular order. `mask` removes the secrets from a text."""
    entries = list(dict.fromkeys(_entries(after)))
    daemons = before.values("running")
    for at, program, raw in (*_timed_entries(entries, before, after), *_unforwarded_lines(entries, after)):
        message = " ".join(_ESCAPES.sub(" ", mask(raw)).split())
        if (recognised := recognise(program, message)) is None:
            continue
        pattern, subject = recognised
        # A timer's job may well fail during an outage.
        kind = ERROR if pattern.kind == "unit-failed" and subject not in daemons else pattern.kind
        services = _services(topology, pattern, subject)
        yield NodeEvent(round(at, 3), node, kind, message[:_LONGEST_TEXT], subject, services)


def lines_by_boot(answer: Answer) -> Counter[str]:
    """The number of its journal's lines, as `follow` in logs.sh counts them."""
    boots = (_BOOT_ID.search(line) for line in answer.values("journal"))
    return Counter(boot[1] if boot else "torn" for boot in boots)


def _entries(answer: Answer) -> Iterator[_Entry]:
    for line in answer.values("journal"):
        try:
            fields = json.loads(line)
            realtime, monotonic = int(fields["__REALTIME_TIMESTAMP"]), int(fields["__MONOTONIC_TIMESTAMP"])
            program, message = _text(fields.get("SYSLOG_IDENTIFIER")), _text(fields["MESSAGE"])
            delay = _forwarding_delay(message, realtime / 1e6)
            yield _Entry(fields["_BOOT_ID"], realtime / 1e6 - delay, monotonic / 1e6 - delay, program, message)
        except ValueError, KeyError, TypeError:
            debug.handled()
            continue  # A power cut leaves torn entries.


def _forwarding_delay(message: str, received: float) -> float:
    """Open vSwitch stamps its lines in milliseconds, and OVN reacts to it before the journal has them."""
    stamp = _SWITCH_STAMP.match(message)
    return received - datetime.fromisoformat(stamp[0]).timestamp() if stamp else 0.0


def _text(field: str | list[int] | None) -> str:
    """The journal gives a field with control characters as a list of bytes."""
    return bytes(field).decode(errors="replace") if isinstance(field, list) else field or ""


def _timed_entries(entries: Sequence[_Entry], before: Answer, after: Answer) -> Iterator[tuple[float, str, str]]:
    """Within the first boot the monotonic clock counts, which a fault cannot set."""
    first_boot = [entry for entry in entries if entry.boot in before.values("boot")]
    earliest = min(first_boot, key=lambda entry: entry.monotonic, default=None)
    for entry in entries:
        if earliest and entry.boot == earliest.boot:
            at = earliest.realtime - before.offset + entry.monotonic - earliest.monotonic
        else:
            at = entry.realtime - after.offset
        yield at, entry.program, entry.message


def _unforwarded_lines(entries: Sequence[_Entry], after: Answer) -> Iterator[tuple[float, str, str]]:
    """The lines of files that the journal lacks, each in the middle of its second."""
    forwarded = {entry.message.strip() for entry in entries}
    year = datetime.fromtimestamp(after.offset, UTC).year
    for line in after.values("file"):
        if line.strip() not in forwarded and (stamp := _stamp(line, year)) is not None:
            # corosync's stamps have no year, and the scenario may have seen it change.
            stamp = stamp if stamp > after.offset - 86_400 else _stamp(line, year + 1) or stamp
            yield stamp + 0.5 - after.offset, "", line


def _stamp(line: str, year: int) -> float | None:
    try:
        if match := _MARIADB_STAMP.match(line):
            return datetime.strptime(f"{match[0]} +0000", "%Y-%m-%d %H:%M:%S %z").timestamp()
        if match := _COROSYNC_STAMP.match(line):
            return datetime.strptime(f"{year} {match[0]} +0000", "%Y %b %d %H:%M:%S %z").timestamp()
    except ValueError:
        debug.handled()
    return None


def _services(topology: Topology, pattern: Pattern, subject: str) -> tuple[str, ...]:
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
    return tuple(sorted(service for service in services if f"{name}-".startswith(f"{service}-"))) or (subject,)


def retries(before: Answer, after: Answer) -> Counter[str]:
    """By backend, how often this node's HAProxy has repeated a request. A new process counts from nothing."""
    repeated = _retry_counters(after)
    if _haproxy_process(before) == _haproxy_process(after):
        repeated.subtract(_retry_counters(before))
    return +repeated


def _haproxy_process(answer: Answer) -> list[str]:
    return [*answer.values("boot"), *(line for line in answer.values("haproxy") if line.startswith("Pid:"))]


def _retry_counters(answer: Answer) -> Counter[str]:
    """An attempt on the same server is a retry, and one on another a redispatch (management guide, 9.1)."""
    lines = answer.values("haproxy")
    heading = next((number for number, line in enumerate(lines) if line.startswith("# pxname")), len(lines))
    rows: Iterator[Mapping[str, str | None]] = csv.DictReader(line.removeprefix("# ") for line in lines[heading:])
    counters = Counter[str]()
    for row in rows:
        if row.get("svname") == "BACKEND":
            counters[str(row["pxname"])] = max(int(row["wretr"] or 0), int(row["wredis"] or 0))
    return counters
