"""Options in keepalived.conf."""

from __future__ import annotations

import re
from typing import Any

from .lines import ADDS, Lines, arguments, matches, quoted, replace, within

#: As a section: every instance.
INSTANCES = "vrrp_instance"
#: The options whose values stand between braces, a line each.
BLOCKS = re.compile(
    r"track_\w+|virtual_(ipaddress|ipaddress_excluded|routes|rules)|unicast_peer|authentication|notification_email"
)
_COMMANDS = re.compile(r"script|notify(_(master|backup|fault|stop|deleted|master_rx_lower_pri))?")
_INDENT = "    "


def headings(lines: Lines) -> list[str]:
    return [line.removesuffix(" {") for line in lines if re.match(r"\w.* \{$", line)]


def merge(lines: Lines, section: str, option: str, value: Any) -> Lines:
    present = headings(lines)
    if section == INSTANCES:
        sections = [heading for heading in present if heading.startswith(INSTANCES)]
    else:
        sections = [section]
        if section not in present:
            # An instance can track only a script that stands above it.
            place = next(iter(matches(lines, INSTANCES)), len(lines))
            lines = [*lines[:place], f"{section} {{", "}", "", *lines[place:]]
    for name in sections:
        lines = within(lines, f"{name} {{", "}", lambda inside: _option(inside, option, arguments(value)))
    return lines


def _option(lines: Lines, option: str, values: list[str]) -> Lines:
    name = option.removeprefix(ADDS)
    if BLOCKS.fullmatch(name):
        return _block(lines, name, values, adds=option != name)
    if _COMMANDS.fullmatch(name):
        values = [quoted(text, '"') if " " in text and not text.startswith('"') else text for text in values]
    new = [f"{_INDENT}{name} {text}".rstrip() for text in values]
    return replace(lines, rf"{_INDENT}{re.escape(name)}( |$)", new)


def _block(lines: Lines, name: str, values: list[str], *, adds: bool) -> Lines:
    opening, closing = f"{_INDENT}{name} {{", f"{_INDENT}}}"
    start = end = len(lines)
    if opening in lines:
        start = lines.index(opening)
        end = lines.index(closing, start) + 1
    kept = lines[start + 1 : end - 1] if adds else []
    items = [*kept, *(f"{_INDENT * 2}{text}" for text in values if text)]
    block = [opening, *items, closing] if items else []
    return [*lines[:start], *block, *lines[end:]]
