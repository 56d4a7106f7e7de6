"""The questions of a verification, in the order of the report."""

from __future__ import annotations

from collections.abc import Sequence
from importlib import import_module
from pathlib import Path

from halab.components.variant.problems import did_you_mean, shown
from halab.errors import RefusedError
from halab.verify.context import Question

#: Subjects that only look at the cloud, before and after those that make things.
_FIRST = (
    *("health", "cluster", "database", "replication", "messaging", "coordination"),
    *("apis", "keys", "objects", "dashboard", "gateway"),
)
_LAST = ("secrecy", "guide", "design")
_OTHER = sorted({path.stem for path in Path(__file__).parent.glob("[a-z]*.py")} - {*_FIRST, *_LAST})


def _of(subjects: Sequence[str]) -> list[Question]:
    modules = (import_module(f"{__name__}.{name}") for name in subjects)
    return [question for module in modules for question in getattr(module, "QUESTIONS", ())]


#: Those of every other module of this folder. They have the cloud make things, which takes all that an emulated one
#: has: each is asked alone.
MAKING: Sequence[Question] = _of(_OTHER)
QUESTIONS: Sequence[Question] = (*_of(_FIRST), *MAKING, *_of(_LAST))
#: Subjects of `--only` that select more than the module of their name. Quorum, placement and VIPs are part of health.
_SELECTS = {
    "addresses": ("health",),
    "apis": ("apis", "keys"),
    "cluster": ("health", "cluster"),
    "database": ("database", "replication"),
}


def subject(question: Question) -> str:
    """What a question is about: the name of its module."""
    return question.__module__.rpartition(".")[2]


def about(subjects: Sequence[str]) -> Sequence[Question]:
    """The questions about these subjects, all where none is named. Raises RefusedError for one that there is not."""
    known = sorted({subject(question) for question in QUESTIONS} | _SELECTS.keys())
    for name in subjects:
        if name not in known:
            raise RefusedError(f"--only: {shown(name)}: {did_you_mean(name, known)}known: {', '.join(known)}")
    modules = {module for name in subjects for module in _SELECTS.get(name, (name,))}
    return tuple(question for question in QUESTIONS if not subjects or subject(question) in modules)
