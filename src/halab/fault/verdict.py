"""Verdicts on a history: pass, fail or unknown. Pure."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import dataclass, replace
from enum import StrEnum
from typing import Literal

from halab.fault.history import History, Kind, UnavailableError

State = Literal["pass", "fail", "unknown"]
NOT_REACHED = "not reached"


class Concern(StrEnum):
    """What a verdict is about. Code that acts on a verdict goes by this, so that a check's name can be reworded."""

    OTHER = "other"
    #: The seconds for which a probe's clients were not served.
    LOST_SERVICE = "lost service"
    DATABASE = "galera"
    MESSAGING = "rabbitmq"
    INSTANCES = "nova"
    VIP_OWNERS = "VIP owners"
    CRASHES = "crashes"


@dataclass(frozen=True, slots=True)
class Verdict:
    """`ok` is None if the history does not decide the matter. `name` defaults to the checker's.

    `concern` is for halab's own use, and a checker need not set it.
    """

    ok: bool | None
    evidence: object = ""
    name: str = ""
    concern: Concern = Concern.OTHER

    @property
    def state(self) -> State:
        return "unknown" if self.ok is None else "pass" if self.ok else "fail"

    def __str__(self) -> str:
        return f"{self.state}: {self.name}" + (f": {self.evidence}" if self.evidence else "")


Checker = Callable[[History], Verdict]


@dataclass(frozen=True, slots=True, repr=False)
class Report:
    """It fails if any verdict fails, and passes only if all pass."""

    verdicts: tuple[Verdict, ...]

    @property
    def state(self) -> State:
        states = {verdict.state for verdict in self.verdicts}
        return "fail" if "fail" in states else "pass" if states == {"pass"} else "unknown"

    @property
    def ok(self) -> bool:
        return self.state == "pass"

    def __bool__(self) -> bool:
        return self.ok

    def __repr__(self) -> str:
        return "\n".join(map(str, self.verdicts))


def judge(history: History, checkers: Iterable[Checker]) -> Report:
    """Apply each checker to the history. One that has missed its moment cannot pass."""
    verdicts = [Verdict(None, event.text, NOT_REACHED) for event in history.of(Kind.MISSED)]
    for checker in checkers:
        try:
            verdict = checker(history)
        except UnavailableError as error:
            verdict = Verdict(None, str(error))
        verdicts.append(replace(verdict, name=verdict.name or getattr(checker, "__name__", repr(checker))))
    return Report(tuple(verdicts))
