"""Debian's memcached.conf, which has an option of the command line on each line. Pure."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence

from halab.admission.native import screening
from halab.admission.native.lab import Lab
from halab.admission.native.option import Option, Reading, Why, keys_of, last_counts
from halab.admission.native.screening import Rules
from halab.admission.native.source import Line, Source
from halab.admission.native.values import Kind, as_kind, whole

_SERVICE = "memcached"
_LINE = re.compile(r"(?:--([a-z-]+)=?|-([A-Za-z])|(logfile))\s*(.*)")
_LONG_NAMES = {"c": "conn-limit", "b": "listen-backlog", "R": "max-reqs-per-event"}
#: memcached needs some dozens of descriptors for itself, and gets no more than its unit's limit.
KINDS: Mapping[str, Kind] = {
    "conn-limit": whole(64, 65_536),
    "listen-backlog": whole(1, 65_535),
    "max-reqs-per-event": whole(1, 65_535),
}
_RULES: Rules = (
    (r"[lpU]|listen|(udp-)?port", Why.ADDRESS),
    (r"[mtI]|memory-limit|threads|max-item-size", Why.SIZE),
    (r"v|verbose|logfile", Why.LOGGING),
)


def read(sources: Sequence[Source], _: Lab) -> Reading:
    options = last_counts([_option(line) for line in sources[0].statements(comments="#")])
    return Reading(options, keys_of(options))


def _option(line: Line) -> Option:
    match = _LINE.fullmatch(line.text.strip())
    if match is None:
        return Option.broken(line, _SERVICE)
    name = match[1] or match[2] or match[3]
    option = Option.at(line, _SERVICE, "", _LONG_NAMES.get(name, name), match[4])
    if option.name in KINDS:
        return as_kind(option, KINDS[option.name])
    return option.left_out(screening.reason(name, _RULES) or Why.LAYOUT)
