"""Finds the checks of a verification, and groups them into the subjects of `verify --only`.

A module of checks has `CHECKS`. It is in halab.verify.checks, or it is the checks.py of a service or an extension. One
of halab's own may also name its `SUBJECT`, and have `INSTANCE_CHECKS` that need the running test instance.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Collection, Mapping, Sequence
from functools import cache, update_wrapper
from importlib import import_module
from inspect import iscoroutinefunction
from pathlib import Path
from types import ModuleType

from halab.components import extensions
from halab.components.extensions import Extension, ExtensionError
from halab.components.model.topology import Topology
from halab.components.services import registry
from halab.components.variant.problems import did_you_mean, shown
from halab.errors import RefusedError
from halab.verify.client import User
from halab.verify.context import Check, Context
from halab.verify.report import Finding

#: A check that gets the test instance's owner, its id and its boot id. It may raise Refused.
type InstanceCheck = Callable[[User, str, str], Awaitable[list[Finding]]]

#: The subjects that only observe the cloud. The report lists them before and after all others, which create resources.
_FIRST = (
    *("health", "cluster", "database", "replication", "messaging", "coordination"),
    *("apis", "keys", "objects", "dashboard", "gateway"),
)
_LAST = ("secrecy", "guide", "design")
#: The subject whose check takes longest. It starts first, and the others use the processor while it waits.
_LONGEST = "instances"
#: The words of `--only` that select more than the subject of their name. Quorum, placement and VIPs are part of health.
_SELECTS = {
    "addresses": ("health",),
    "apis": ("apis", "keys"),
    "cluster": ("health", "cluster"),
    "database": ("database", "replication"),
}


class _ExtensionCheck:
    """A check of an extension. A result of the wrong type fails this check, and not the whole verification."""

    def __init__(self, check: Check) -> None:
        self._check = check
        self.__name__ = "a check"
        update_wrapper(self, check)

    async def __call__(self, context: Context) -> list[Finding]:
        findings = await self._check(context)
        if not isinstance(findings, list | tuple) or not all(isinstance(one, Finding) for one in findings):
            raise TypeError(f"it returned {shown(findings)}; a list of Finding is needed")
        return list(findings)


@cache
def built_in() -> Mapping[str, Sequence[Check]]:
    """halab's own checks by subject, in the order of the report."""
    found: dict[str, Sequence[Check]] = {}
    for file in Path(__file__).with_name("checks").glob("[a-z]*.py"):
        found[file.stem] = getattr(import_module(f"halab.verify.checks.{file.stem}"), "CHECKS", ())
    for module in _modules_of_services():
        folder = module.__name__.split(".")[-2]
        found[getattr(module, "SUBJECT", folder)] = getattr(module, "CHECKS", ())
    creating = sorted(found.keys() - {*_FIRST, *_LAST})
    return {subject: found[subject] for subject in (*_FIRST, *creating, *_LAST) if found[subject]}


def instance_checks() -> Sequence[InstanceCheck]:
    """The services' checks that use the test instance.

    They run in the reverse order of their folders' names, which puts load balancing before the count of its traffic.
    """
    modules = reversed(_modules_of_services())
    return [check for module in modules for check in getattr(module, "INSTANCE_CHECKS", ())]


def _modules_of_services() -> Sequence[ModuleType]:
    return registry.modules("*checks")


def creates_resources(check: Check) -> bool:
    """Such checks keep a core busy and saturate an emulated cloud, so they take turns. Every extension's check does."""
    if isinstance(check, _ExtensionCheck):
        return True
    return any(check in checks for subject, checks in built_in().items() if subject not in (*_FIRST, *_LAST))


def is_longest(check: Check) -> bool:
    return check in built_in()[_LONGEST]


def checks_of(topology: Topology, only: Collection[str] | None = None) -> Sequence[Check]:
    """The checks of the subjects `only`, or all checks, in the order of the report.

    Only the extensions that are asked about are imported. Raises RefusedError for an unknown subject, and
    ExtensionError.
    """
    known = sorted({*built_in(), *_SELECTS, *map(_subject_of, topology.stack.extensions)})
    wanted: set[str] = set()
    for name in known if only is None else only:
        if name not in known:
            raise RefusedError(f"--only: {shown(name)}: {did_you_mean(name, known)}known: {', '.join(known)}")
        wanted.update(_SELECTS.get(name, (name,)))
    checks: list[Check] = []
    last: list[Check] = []
    for subject, own in built_in().items():
        if subject in wanted:
            (last if subject in _LAST else checks).extend(own)
    for extension in topology.stack.extensions:
        if only is None and not extension.source:  # An imported snapshot brings a service, but not its checks.
            continue
        is_unused = extension.service is not None and not topology.running(extension.service)
        if _subject_of(extension) in wanted and not is_unused:
            checks += of_extension(extension)
    if only and not checks and not last:
        raise RefusedError(f"--only: {', '.join(only)}: no checks.py, or no node runs the service")
    return (*checks, *last)


def require_sound_extensions(topology: Topology) -> None:
    """Raises ExtensionError for a broken checks.py, which would otherwise show only when the cloud has been built."""
    for extension in topology.stack.extensions:
        if extension.source:
            of_extension(extension)


def _subject_of(extension: Extension) -> str:
    if extension.service:
        return extension.service.value
    return Path(extension.folder).name or extension.package


def of_extension(extension: Extension) -> Sequence[Check]:
    """The checks in an extension's checks.py, if it has one. Raises ExtensionError."""
    module = extensions.module(extension, "checks")
    if module is None:
        return ()
    checks = getattr(module, "CHECKS", None)
    if not isinstance(checks, list | tuple) or not all(map(iscoroutinefunction, checks)):
        raise ExtensionError(str(module.__file__), ["CHECKS: a list of async functions that take a Context is needed"])
    return [_ExtensionCheck(check) for check in checks]
