"""The rules for the values of keys. Each reads a value, or says what it needs and what was probably meant."""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Iterable
from dataclasses import dataclass
from enum import StrEnum
from ipaddress import IPv4Network
from typing import Any, Protocol

from halab.components.variant.problems import Odd, Path, nearest
from halab.debug import ignoring

#: RFC 1918.
PRIVATE = tuple(IPv4Network(cidr) for cidr in ("10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16"))


class Wrong(Exception):
    """A value breaks its rule. `faults` pairs each wrong part of the value with the message about it.

    If the value is a mapping, `below` has the path of keys to each of those parts.
    """

    def __init__(self, *faults: tuple[object, str], below: Iterable[Path] = ()) -> None:
        super().__init__()
        self.below = tuple(below) or ((),) * len(faults)
        self.faults = faults


class Rule(Protocol):
    """The rule for a key's value. Its `str()` completes the sentence "… is needed"."""

    def __str__(self) -> str: ...
    def read(self, value: object) -> Any:
        """Check the value, and convert it to the type that `Stack` stores. Raises Wrong."""
        ...

    def recall(self, value: object) -> Any:
        """Like `read`, for an existing cloud, whose value only an older rule may allow. Raises ValueError if it is
        meaningless.
        """
        ...


def _fault(rule: object, value: object, hint: str = "") -> tuple[object, str]:
    told = value.rule if isinstance(value, Odd) else hint
    return value, f"{rule} is needed{told and '; '}{told}"


def _wrong(rule: object, value: object, hint: str = "") -> Wrong:
    return Wrong(_fault(rule, value, hint))


@dataclass(frozen=True, slots=True)
class Whole:
    """A whole number within two inclusive bounds. Messages name its `unit`."""

    low: int
    high: int
    unit: str

    def __str__(self) -> str:
        return f"a whole number from {self.low} to {self.high} {self.unit}"

    def read(self, value: object) -> int:
        if isinstance(value, bool) or not isinstance(value, int) or not self.low <= value <= self.high:
            raise _wrong(self, value, self._hint(value))
        return value

    def recall(self, value: object) -> int:
        return _of_kind(value, int)

    def _hint(self, value: object) -> str:
        if value is None:
            return "or leave the key out for its default"
        text = f"{value:.0f}" if isinstance(value, float) and value.is_integer() else value
        found = re.match(r"\s*([0-9]{1,9})\s*([Gg]?)", text) if isinstance(text, str) else None
        if found is None:
            return ""
        meant = int(found[1]) * (1024 if found[2] and self.unit == "MiB" else 1)
        return f"write only the number: {meant}, without quotes or unit" if self.low <= meant <= self.high else ""


@dataclass(frozen=True, slots=True)
class Flag:
    """YAML's true and false, none of its other spellings."""

    def __str__(self) -> str:
        return "true or false"

    def read(self, value: object) -> bool:
        if not isinstance(value, bool):
            raise _wrong(self, value)
        return value

    def recall(self, value: object) -> bool:
        return _of_kind(value, bool)


@dataclass(frozen=True, slots=True)
class Choice:
    """One of several words. `kind` converts it, for example into a member of an enum."""

    words: tuple[str, ...]
    kind: Callable[[str], Any] = str

    @classmethod
    def of(cls, kind: type[StrEnum]) -> Choice:
        return cls(tuple(kind), kind)

    def __str__(self) -> str:
        return f"one of {', '.join(self.words)}" if len(self.words) > 1 else f"{self.words[0]} (there is no other)"

    def read(self, value: object) -> Any:
        if not isinstance(value, str) or value not in self.words:
            raise _wrong(self, value, _meant(value, self.words))
        return self.kind(value)

    def recall(self, value: object) -> Any:
        return self.kind(_of_kind(value, str))


@dataclass(frozen=True, slots=True)
class Version:
    """One of several versions such as 2026.1, which YAML reads as a number unless it has quotes."""

    words: tuple[str, ...]

    def __str__(self) -> str:
        return f"one of {', '.join(self.words)}"

    def read(self, value: object) -> str:
        if not isinstance(value, str | float) or str(value) not in self.words:
            raise Wrong((value, f"{self} is needed; a running cloud goes through them in this order"))
        return str(value)

    def recall(self, value: object) -> str:
        if str(value) not in self.words:
            raise ValueError(value)
        return str(value)


@dataclass(frozen=True, slots=True)
class Choices:
    """A list of different words, in any order. They are returned in the order of `words`."""

    words: tuple[str, ...]
    kind: Callable[[str], Any]
    into: Callable[[Iterable[Any]], Collection[Any]] = tuple

    def __str__(self) -> str:
        return f"a list of {', '.join(self.words)}"

    def read(self, value: object) -> Collection[Any]:
        if not isinstance(value, list):
            alone = isinstance(value, str) and value in self.words
            raise _wrong(self, value, f"a list of one: [{value}]" if alone else "")
        faults = []
        for index, item in enumerate(value):
            if not isinstance(item, str) or item not in self.words:
                faults.append(_fault(f"one of {', '.join(self.words)}", item, _meant(item, self.words)))
            elif item in value[:index]:
                faults.append((item, "is listed twice; once is enough"))
        if faults:
            raise Wrong(*faults)
        return self.into(self.kind(word) for word in self.words if word in value)

    def recall(self, value: object) -> Collection[Any]:
        found = []
        for item in _of_kind(value, list):
            with ignoring(ValueError):
                found.append(self.kind(item))
        return self.into(dict.fromkeys((*(self.kind(word) for word in self.words if word in found), *found)))


@dataclass(frozen=True, slots=True)
class Text:
    """A text that matches `pattern`. Messages describe that as `form`."""

    pattern: re.Pattern[str]
    form: str
    hint: Callable[[str], str] = lambda text: ""

    def __str__(self) -> str:
        return self.form

    def read(self, value: object) -> str:
        if not isinstance(value, str) or self.pattern.fullmatch(value) is None:
            raise _wrong(self, value, self.hint(value) if isinstance(value, str) else "")
        return value

    def recall(self, value: object) -> str:
        return _of_kind(value, str)


@dataclass(frozen=True, slots=True)
class Texts:
    """A list of different texts, in any order. Messages describe them as `form`."""

    each: Text
    form: str

    def __str__(self) -> str:
        return self.form

    def read(self, value: object) -> tuple[str, ...]:
        if not isinstance(value, list):
            raise _wrong(self, value, "put it in brackets" if isinstance(value, str) else "")
        faults: list[tuple[object, str]] = []
        for index, item in enumerate(value):
            try:
                if self.each.read(item) in value[:index]:
                    faults.append((item, "is listed twice; once is enough"))
            except Wrong as wrong:
                faults += wrong.faults
        if faults:
            raise Wrong(*faults)
        return self.recall(value)

    def recall(self, value: object) -> tuple[str, ...]:
        return tuple(sorted(map(self.each.recall, _of_kind(value, list))))


@dataclass(frozen=True, slots=True)
class Cidr:
    """A private IPv4 network of a limited size. `auto` is read as None, which derives the network from the stack's
    name.
    """

    longest: int
    example: str
    shortest: int = 16

    def __str__(self) -> str:
        return (
            f"auto, or a private IPv4 network (RFC 1918) from /{self.shortest} to /{self.longest} "
            f"without host bits, like {self.example},"
        )

    def read(self, value: object) -> IPv4Network | None:
        if value == "auto":
            return None
        if isinstance(value, str) and re.fullmatch(r"[0-9]{1,3}(\.[0-9]{1,3}){3}/[0-9]{1,2}", value):
            try:
                network = IPv4Network(value, strict=False)
            except ValueError:
                raise _wrong(self, value) from None
            length = min(max(network.prefixlen, self.shortest), self.longest)
            usable = IPv4Network((network.network_address, length), strict=False)
            if not any(usable.subnet_of(private) for private in PRIVATE):
                raise _wrong(self, value)
            if str(usable) != value:
                raise _wrong(self, value, f"nearest: {usable}")
            return usable
        raise _wrong(self, value)

    def recall(self, value: object) -> IPv4Network | None:
        return None if value == "auto" else IPv4Network(_of_kind(value, str))


def _of_kind[T](value: object, kind: type[T]) -> T:
    """Return the value if it has this type, and otherwise raise ValueError. A boolean does not count as a number."""
    if type(value) is not kind:
        raise ValueError(value)
    return value


def _meant(value: object, words: Iterable[str]) -> str:
    found = nearest(value, words) if isinstance(value, str) else ""
    return f"did you mean {found}?" if found else ""
