"""An option of the real cloud, and the keys of a stack file that imitate it. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from enum import StrEnum

from halab.admission.native.source import TEMPLATE, Line

#: None: the option stands alone. An empty list removes halab's line.
type Value = bool | int | float | str | list[str] | None
#: In place of a service: a key of `timers`.
TIMERS = "timers"


class Why(StrEnum):
    """Why an option is left out."""

    BROKEN = "its program could not read this line"
    TEMPLATE = "a template"
    CONDITION = "halab cannot tell whether its condition holds"
    SECRET = "a secret or an account"
    ADDRESS = "an address or a name"
    PATH = "a path or a command"
    TEXT = "a text that could be an address, a name or a secret"
    VALUE = "the lab's version would not take its value"
    UNKNOWN = "the lab's version has no such number or switch"
    OWN = "the lab needs its own value"
    FEATURE = "a feature that does not govern failover"
    TOGETHER = "it works only with options that are missing or left out"
    NO_EFFECT = "it has no effect there"
    DIFFERS = "the lab cannot imitate it"
    TLS = "the lab has its own certificates"
    SIZE = "the lab's nodes and networks have other sizes"
    LOGGING = "halab reads the logs, so they keep their form"
    LAYOUT = "the lab has its own nodes, drivers and plugins"
    RULE = "a rule for the real cloud's requests"
    CLIENT = "the server does not read this section"
    INCLUDE = "an include; every known file in the folder is read"
    FULL = "the stack file is full"


#: With these reasons, halab does not know the option's value.
DOUBTS = (Why.TEMPLATE, Why.CONDITION)


@dataclass(frozen=True, slots=True)
class Key:
    """A key below `settings` or `timers`."""

    service: str
    section: str
    name: str
    value: Value

    @property
    def path(self) -> tuple[str, ...]:
        top = () if self.service == TIMERS else ("settings",)
        return (*top, *filter(None, (self.service, self.section, self.name)))


@dataclass(frozen=True, slots=True)
class Option:
    """One line of the real cloud's files, and what becomes of it in the lab."""

    line: Line
    service: str
    section: str
    #: "" for a line that is no option.
    name: str
    value: Value
    #: The reason for which it is left out, or "".
    why: str = ""
    #: The key that a user can set in place of a template, unless that is the option's own.
    supply: Key | None = None
    #: Whether there is any key that a user can set in its place.
    is_settable: bool = True
    #: Whether it is left out because the real cloud's own program takes the value of another line.
    is_outranked: bool = False
    #: Whether it is left out because another process has another value, and the lab has one file for both.
    is_shadowed: bool = False

    @classmethod
    def at(cls, line: Line, service: str, section: str, name: str, value: Value) -> Option:
        """It is left out if a template or a condition decides about it."""
        is_template = TEMPLATE in f"{section}{name}{value}"
        why = Why.TEMPLATE if is_template else Why.CONDITION if line.is_conditional else ""
        return cls(line, service, section, name, value, why)

    @classmethod
    def broken(cls, line: Line, service: str) -> Option:
        return cls(line, service, "", "", None, Why.TEMPLATE if TEMPLATE in line.text else Why.BROKEN)

    @property
    def key(self) -> Key:
        return Key(self.service, self.section, self.name, self.value)

    def left_out(self, why: str) -> Option:
        """An earlier reason stays."""
        return replace(self, why=self.why or why)

    def outranked_by(self, winner: Option) -> Option:
        if self.why:
            return self
        return replace(self, why=f"outranked by {winner.line.file}, line {winner.line.number}", is_outranked=True)

    def shadowed_by(self, winner: Option) -> Option:
        if self.why:
            return self
        why = f"the lab has one file for these processes, and follows {winner.line.file}"
        return replace(self, why=why, is_shadowed=True)


@dataclass(frozen=True, slots=True)
class Reading:
    """What follows from one program's files. `differences`: sentences about what the lab does not imitate."""

    options: Sequence[Option] = ()
    keys: Sequence[Key] = ()
    differences: Sequence[str] = ()


def keys_of(options: Iterable[Option]) -> list[Key]:
    return [option.key for option in options if not option.why]


def last_counts(options: Sequence[Option]) -> list[Option]:
    """Of several options of one name the last counts, even if it is left out. An earlier one with its value stays."""
    last = {option.key.path: option for option in options if option.why not in (Why.CONDITION, Why.CLIENT)}
    ranked = []
    for option in options:
        winner = last.get(option.key.path, option)
        is_alike = (option.value, option.why) == (winner.value, winner.why)
        ranked.append(option if is_alike else option.outranked_by(winner))
    return ranked
