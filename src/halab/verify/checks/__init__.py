"""The checks of a verification, in the order of the report."""

from __future__ import annotations

from collections.abc import Sequence
from importlib import import_module
from pathlib import Path

from halab.components.variant.problems import did_you_mean, shown
from halab.errors import RefusedError
from halab.verify.context import Check

#: The subjects that only observe the cloud. The report lists them before and after those that create resources.
_FIRST = (
    *("health", "cluster", "database", "replication", "messaging", "coordination"),
    *("apis", "keys", "objects", "dashboard", "gateway"),
)
_LAST = ("secrecy", "guide", "design")
_OTHER = sorted({path.stem for path in Path(__file__).parent.glob("[a-z]*.py")} - {*_FIRST, *_LAST})


def _of(subjects: Sequence[str]) -> list[Check]:
    modules = (import_module(f"{__name__}.{name}") for name in subjects)
    return [check for module in modules for check in getattr(module, "CHECKS", ())]


#: The checks of every other module in this folder. They create resources, which keeps a core busy and saturates an
#: emulated cloud, so they take turns.
CREATING: Sequence[Check] = _of(_OTHER)
#: It starts first, and the others use the processor while it waits.
(LONGEST,) = _of(["instances"])
CHECKS: Sequence[Check] = (*_of(_FIRST), *CREATING, *_of(_LAST))
#: Subjects of `--only` that select more than the module of their name. Quorum, placement and VIPs are part of health.
_SELECTS = {
    "addresses": ("health",),
    "apis": ("apis", "keys"),
    "cluster": ("health", "cluster"),
    "database": ("database", "replication"),
}


def subject(check: Check) -> str:
    """A check's subject for `--only`: the name of its module."""
    return check.__module__.rpartition(".")[2]


def about(subjects: Sequence[str]) -> Sequence[Check]:
    """The checks of these subjects, or all checks if none is named. Raises RefusedError for an unknown subject."""
    known = sorted({subject(check) for check in CHECKS} | _SELECTS.keys())
    for name in subjects:
        if name not in known:
            raise RefusedError(f"--only: {shown(name)}: {did_you_mean(name, known)}known: {', '.join(known)}")
    modules = {module for name in subjects for module in _SELECTS.get(name, (name,))}
    return tuple(check for check in CHECKS if not subjects or subject(check) in modules)
