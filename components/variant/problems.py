"""The mistakes in a stack file, each as one printable line with its key, its value and the rule that it breaks."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass

#: The keys from the top to a value: ("roles", "compute", "count").
Path = tuple[str, ...]
#: Stands for any one key of a path.
ANY = "*"

_PLAIN = re.compile(r"[A-Za-z0-9_:*<-]{1,40}")
_SECRET = re.compile(
    r"pass?w|passphr|pwd|secret|credential|private|token|api_?key|(^|_)(key|pw|secure)$", re.IGNORECASE
)
#: What the keys and services are called elsewhere.
_SYNONYMS = {
    "ram": "memory",
    "mem": "memory",
    "cpu": "vcpus",
    "cpus": "vcpus",
    "cores": "vcpus",
    "nodes": "count",
    "mysql": "galera",
    "mariadb": "galera",
    "rabbit": "rabbitmq",
}
_LOGIN = re.compile(r"://([^/@\s]*):[^/@\s]*@")
_LONGEST = 60


@dataclass(frozen=True, slots=True)
class Problem:
    """One mistake. `value` comes from `shown`, or is "". `line` counts from 1, and is 0 if it is unknown."""

    path: Path
    value: str
    rule: str
    line: int = 0

    @property
    def key(self) -> str:
        """The key's path as the message shows it, such as "roles.compute.count"."""
        return ".".join(key if _PLAIN.fullmatch(key) else shown(key) for key in self.path)

    def __str__(self) -> str:
        return ": ".join(part for part in (self.key, self.value, self.rule) if part)


@dataclass(frozen=True, slots=True)
class Odd:
    """A value that YAML 1.1 and 1.2 read differently, or that is never allowed. `rule` says what to write instead of
    `text`.
    """

    text: str
    rule: str


class StackError(ValueError):
    """A stack file cannot be used. `found` has its mistakes, and `problems` has them as lines of text."""

    def __init__(self, source: str, problems: Iterable[str | Problem]) -> None:
        self.source = source
        self.found = tuple(Problem((), "", one) if isinstance(one, str) else one for one in problems)
        self.problems = tuple(map(str, self.found))
        places = (f"{source}:{one.line}" if one.line else source for one in self.found)
        super().__init__("\n".join(f"{place}: {text}" for place, text in zip(places, self.problems, strict=True)))


def is_secret(key: str) -> bool:
    """Whether the key's name suggests a secret, whose value must not be printed."""
    return _SECRET.search(key) is not None


def shown(value: object, longest: int = 60) -> str:
    """The value for a message: as YAML, shortened to one line, without control characters and private keys."""
    if value is None:
        return "nothing"
    if isinstance(value, bool):
        return "true" if value else "false"
    if isinstance(value, Odd):
        return shown(value.text)
    if isinstance(value, Mapping):
        return "a mapping"
    if isinstance(value, list | tuple):
        return "a list"
    text = str.__str__(value) if isinstance(value, str) else str(value)
    if "-----BEGIN" in text:
        return "***"
    text = _LOGIN.sub(r"://\1:***@", text)
    short = text if len(text) <= longest else f"{text[:longest]}…"
    # What Python finds unprintable is what could move a cursor or turn the line around.
    return repr(short) if isinstance(value, str) else short


def nearest(word: str, known: Iterable[str], alike: float = 0.7) -> str:
    """The known word that is most like `word`, or "". `alike` is the least similarity that counts, from 0 to 1."""
    from difflib import get_close_matches

    plain = {re.sub(r"[\W_]", "", one.lower()): one for one in known}
    sought = re.sub(r"[\W_]", "", word[:_LONGEST].lower())
    if _SYNONYMS.get(sought) in plain:
        return _SYNONYMS[sought]
    found = get_close_matches(sought, plain, 1, alike)
    return plain[found[0]] if found else ""


def did_you_mean(word: str, known: Iterable[str]) -> str:
    """A "did you mean …?" to put before the rest of a message, or "" if no known word is close."""
    meant = nearest(word, known)
    return f"did you mean {meant}? " if meant else ""


def meets(pattern: Path, path: Path) -> bool:
    """Whether one of the two paths begins with the other. `ANY` in the pattern matches every key."""
    return all(ANY in (one, other) or one == other for one, other in zip(pattern, path, strict=False))
