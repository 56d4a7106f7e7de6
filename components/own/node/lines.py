"""What the syntaxes have in common: a setting's values as text, and the replacement of lines in a section."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable
from typing import Any

Lines = list[str]
#: Before an option's name: its lines are added to halab's, and replace none.
ADDS = "+"
_SWITCHES = {"true": True, "yes": True, "on": True, "false": False, "no": False, "off": False}


def texts(value: Any) -> list[str]:
    """A text for each item of a list, and none for None."""
    items = value if isinstance(value, list) else [] if value is None else [value]
    return [str(item).lower() if isinstance(item, bool) else str(item) for item in items]


def arguments(value: Any) -> list[str]:
    """The same where an option can stand alone: true and None write only its name, and false writes no line."""
    if value is True or value is None:
        return [""]
    return [] if value is False else texts(value)


def switch(value: Any) -> bool | None:
    """None unless the value is one of the words for on and off."""
    return _SWITCHES.get(str(value).lower())


def quoted(text: str, quote: str) -> str:
    return quote + text.replace("\\", "\\\\").replace(quote, f"\\{quote}") + quote


def replace(lines: Lines, pattern: str, new: Lines) -> Lines:
    """`new` takes the place of the lines that match. Without a match it goes last."""
    end = max((index + 1 for index, line in enumerate(lines) if line.strip()), default=0)
    place = next(iter(matches(lines, pattern)), end)
    return [*lines[:place], *new, *(line for line in lines[place:] if not re.match(pattern, line))]


def matches(lines: Lines, pattern: str) -> Iterable[int]:
    return (index for index, line in enumerate(lines) if re.match(pattern, line))


def within(lines: Lines, heading: str, ending: str, change: Callable[[Lines], Lines]) -> Lines:
    """Changes the section from `heading`, which is added if it is missing, to the next line that matches `ending`."""
    if heading not in lines:
        lines = [*lines, "", heading]
    start = lines.index(heading) + 1
    end = next((index for index in matches(lines, ending) if index >= start), len(lines))
    return [*lines[:start], *change(lines[start:end]), *lines[end:]]
