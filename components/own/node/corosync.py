"""Options in corosync.conf."""

from __future__ import annotations

import re
from typing import Any

from .lines import Lines, replace, switch, texts, within

_ON_OFF = ("debug", "timestamp", "fileline", "function_name", "blackbox", "secauth")


def _spelled(section: str, option: str, value: Any) -> Any:
    """Each switch takes only one pair of words, and some ignore any other without a message."""
    state = switch(value)
    if state is None:
        return value
    if section == "quorum":
        return int(state)
    if option in _ON_OFF:
        return "on" if state else "off"
    return "yes" if state else "no"


def merge(lines: Lines, section: str, option: str, value: Any) -> Lines:
    return _nested(lines, section, option, texts(_spelled(section, option, value)), "")


def _nested(lines: Lines, section: str, option: str, values: list[str], indent: str) -> Lines:
    if not section:
        return replace(lines, f"{indent}{re.escape(option)}:", [f"{indent}{option}: {text}" for text in values])
    name, _, rest = section.partition(".")
    heading, ending = f"{indent}{name} {{", f"{indent}}}"
    lines = lines if heading in lines else [*lines, heading, ending]
    return within(lines, heading, ending, lambda inside: _nested(inside, rest, option, values, f"{indent}    "))
