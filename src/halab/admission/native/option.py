"""A configuration file, and one of its options on the way into a stack file. Pure."""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import dataclass, replace
from enum import StrEnum
from typing import TypeAlias

from halab.components.variant.problems import shown
from halab.errors import RefusedError

#: None: the option stands alone. An empty list removes halab's line.
Value: TypeAlias = bool | int | float | str | list[str] | None
#: In place of a service: a key of `timers`.
TIMERS = "timers"
_QUOTES = ("''", '""', "\u2018\u2019", "\u201c\u201d")


class Why(StrEnum):
    """Why an option is left out."""

    SECRET = "a secret or an account"
    ADDRESS = "an address or a name"
    PATH = "a path or a command"
    TEXT = "a text that could be an address, a name or a secret"
    VALUE = "its value is none that the lab can take"
    TLS = "the lab has its own certificates"
    SIZE = "the lab's nodes have other sizes"
    LOGGING = "halab reads the logs, so they keep their form"
    LAYOUT = "the lab has its own nodes, drivers and plugins"
    RULE = "a rule or a check for the real cloud's requests"
    CLIENT = "the server does not read this section"
    REMOVED = "the lab's version no longer has it"
    INCLUDE = "includes are not followed; every known file in the folder is read"
    CONDITION = "halab cannot tell whether its condition holds"
    NAME = "no option has such a name"


@dataclass(frozen=True, slots=True)
class Source:
    """`name`: the file's path within the folder. `service`: its key below `settings`."""

    name: str
    service: str
    text: str

    def lines(self, comments: str) -> Iterator[tuple[int, str]]:
        """The numbered lines that are not empty and begin with none of these characters, with their indentation."""
        for number, line in enumerate(self.text.split("\n"), start=1):
            if line.strip() and line.strip()[0] not in comments:
                yield number, line.rstrip()

    def refusal(self, number: int, rule: str) -> RefusedError:
        """The line itself is not shown, since it may hold a secret."""
        return RefusedError(f"--config: {shown(self.name, 200)}, line {number}: {rule}")

    def option(self, number: int, section: str, name: str, value: Value, why: str = "") -> Option:
        return Option(self.name, number, self.service, section, name, value, why)


@dataclass(frozen=True, slots=True)
class Option:
    """`why`: the reason for which it is left out, or "". `line` is 0 for what follows from a line's absence."""

    file: str
    line: int
    service: str
    section: str
    name: str
    value: Value
    why: str = ""

    @property
    def path(self) -> tuple[str, ...]:
        """Of its key in the stack file."""
        top = () if self.service == TIMERS else ("settings",)
        return (*top, *filter(None, (self.service, self.section, self.name)))

    def left_out(self, why: str) -> Option:
        """An earlier reason stays."""
        return replace(self, why=self.why or why)


def unquoted(text: str) -> str:
    text = text.strip()
    return text[1:-1] if len(text) > 1 and text[0] + text[-1] in _QUOTES else text


def without_comment(line: str, marks: str = "#") -> str:
    """A mark within quotes begins no comment."""
    match = re.match(rf"""(?:"[^"]*"|'[^']*'|[^{marks}])*+""", line)
    return match[0].rstrip() if match else line


def typed(text: str) -> bool | int | float | str:
    """A number or a switch where it would be written back as the same value, and otherwise the text."""
    if re.fullmatch(r"-?(0|[1-9][0-9]{0,17})", text):
        return int(text)
    if re.fullmatch(r"-?[0-9]{1,15}\.[0-9]{1,15}", text) and str(float(text)) == text:
        return float(text)
    return {"true": True, "false": False}.get(text.lower(), text)
