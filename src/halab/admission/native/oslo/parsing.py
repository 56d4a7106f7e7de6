"""The options of a file, by oslo.config's own parser. Pure."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator

from oslo_config import iniparser

from halab import debug
from halab.admission.native.option import Option, Why
from halab.admission.native.source import LONGEST_HEADING, TEMPLATE, Line, Source

DEFAULT = "DEFAULT"
#: Every service's own file has one of these, and an override has none.
_OF_A_NODE = re.compile(r"DEFAULT\.transport_url|\w+\.rabbit_hosts?|\w*database\.connection")


class _Parser(iniparser.BaseParser):
    """It gets one entry at a time, since it would give up the whole file at an error.

    `section` is None above the first heading, and below a broken one.
    """

    def __init__(self) -> None:
        self.section: str | None = None
        self.assigned: tuple[str, str] | None = None

    def new_section(self, section: str) -> None:
        self.section = section if section == DEFAULT else section[:LONGEST_HEADING].lower()

    def assignment(self, key: str, value: list[str]) -> None:
        self.assigned = key, "\n".join(value)


def options(source: Source) -> Iterator[Option]:
    """Their values are texts."""
    parser = _Parser()
    for first, *continued in _entries(source):
        parser.assigned = None
        try:
            parser.parse(line.text for line in (first, *continued))
        except iniparser.ParseError:
            debug.handled()
            parser.section = None if re.match(r"\[\w", first.text) else parser.section
            yield Option.broken(first, source.service)
            continue
        if parser.assigned and parser.section:
            yield Option.at(first, source.service, parser.section, *parser.assigned)
        elif parser.assigned:
            yield Option.broken(first, source.service)


def _entries(source: Source) -> Iterator[list[Line]]:
    """An option with the indented lines that continue it, or any other line. Comments are dropped."""
    entry: list[Line] = []
    for line in source.lines:
        if line.text.startswith((" ", "\t")) and entry and not entry[0].text.startswith((" ", "\t", "[")):
            entry.append(line)
            continue
        yield from filter(None, [entry])
        entry = [] if line.text.strip()[:1] in ("", "#", ";") else [line]
    yield from filter(None, [entry])


def are_rendered(given: Iterable[Option]) -> bool:
    """Whether these are all the options of a node's process, so that any other has its default."""
    return any(_OF_A_NODE.fullmatch(f"{option.section}.{option.name}") and _is_literal(option) for option in given)


def _is_literal(option: Option) -> bool:
    return option.why != Why.CONDITION and TEMPLATE not in str(option.value)
