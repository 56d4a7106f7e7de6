"""The kinds of values that an import takes. None of them can hold an address or a path. Pure.

A kind returns the value for a stack file, or None for a text that the lab's program would not take.
"""

from __future__ import annotations

import re
from collections.abc import Callable
from dataclasses import replace

from halab.admission.native.option import Option, Value, Why
from halab.components.own.node import lines
from halab.components.variant.keys import SECTIONS
from halab.components.variant.values import Whole

type Kind = Callable[[str], Value]
LARGEST = 2**31 - 1


def whole(low: float = 0, high: float = LARGEST) -> Kind:
    def read(text: str) -> Value:
        return int(text) if re.fullmatch(r"[-+]?[0-9]{1,18}", text) and low <= int(text) <= high else None

    return read


def number(low: float = 0, high: float = LARGEST) -> Kind:
    """Small fractions are refused, since YAML would write them with an exponent."""

    def read(text: str) -> Value:
        if not re.fullmatch(r"[-+]?([0-9]{1,12}(\.[0-9]{0,4})?|\.[0-9]{1,4})", text) or not low <= float(text) <= high:
            return None
        return float(text) if "." in text else int(text)

    return read


def switch(text: str) -> Value:
    return text == "1" if text in ("0", "1") else lines.switch(text)


def words(pattern: str) -> Kind:
    def read(text: str) -> Value:
        return text if re.fullmatch(pattern, text) else None

    return read


def of_timer(name: str) -> range:
    """The values that this key of `timers` takes."""
    (rule,) = (key.rule for key in SECTIONS["timers"] if key.name == name)
    assert isinstance(rule, Whole)
    return range(rule.low, rule.high + 1)


def as_kind(option: Option, kind: Kind) -> Option:
    """The option with its value as that kind reads it."""
    if option.why:
        return option
    value = kind(str(option.value))
    return option.left_out(Why.VALUE) if value is None else replace(option, value=value)
