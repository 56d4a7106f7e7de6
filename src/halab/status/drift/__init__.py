"""Drift: what differs on the nodes from what `up` made of the stack file."""

from __future__ import annotations

from dataclasses import dataclass
from enum import StrEnum, auto


class Kind(StrEnum):
    FILE = auto()
    UNIT = auto()
    CIB = auto()
    PACKAGE = auto()


class Fix(StrEnum):
    """What undoes a difference."""

    CONTENT = auto()
    PERMISSIONS = auto()
    OVERRIDE = auto()
    UNMASK = auto()
    ENABLE = auto()
    DISABLE = auto()
    START = auto()
    RESTART = auto()
    PUSH = auto()
    END_MAINTENANCE = auto()
    RECOVER = auto()
    REPLACE = auto()

    @property
    def by_repair(self) -> bool:
        return self not in (Fix.END_MAINTENANCE, Fix.RECOVER, Fix.REPLACE)


@dataclass(frozen=True, slots=True)
class Difference:
    """One edit. `where` is a node, or for the CIB a cluster; `problem` continues the sentence that `subject` begins.

    `path`: the file that overrides a unit.
    """

    where: str
    kind: Kind
    subject: str
    problem: str
    fixes: tuple[Fix, ...]
    path: str = ""

    @property
    def by_repair(self) -> bool:
        return all(fix.by_repair for fix in self.fixes)

    @property
    def description(self) -> str:
        """What differs, without the node or cluster."""
        noun = "package " if self.kind is Kind.PACKAGE else ""
        return f"{noun}{self.subject} {self.problem}"

    def __str__(self) -> str:
        place = f"cluster {self.where}" if self.kind is Kind.CIB else self.where
        return f"{place}: {self.description}"


@dataclass(frozen=True, slots=True)
class Unknown:
    """A node or a cluster that was not compared in full. `silent`: it gave no answer; otherwise it lacks a record."""

    where: str
    why: str
    silent: bool

    def __str__(self) -> str:
        return f"{self.where}: unknown: {self.why}"


@dataclass(frozen=True, slots=True)
class Drift:
    differences: tuple[Difference, ...] = ()
    unknown: tuple[Unknown, ...] = ()

    @property
    def clean(self) -> bool:
        return not self.differences and not self.unknown
