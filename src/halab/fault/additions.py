"""What a stack's extensions add to halab's faults, probes and checkers (docs/guides/own-faults.md).

They come from each extension's faults.py. A service that an extension brings also gets half-dead faults and a probe.
"""

from __future__ import annotations

import math
import random
import re
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Any, NoReturn

from halab import debug
from halab.components import extensions
from halab.components.extensions import Extension, ExtensionError
from halab.components.model.topology import Topology
from halab.components.variant import StackError
from halab.components.variant.problems import did_you_mean, shown
from halab.errors import HalabError, RefusedError
from halab.fault import catalog, checkers
from halab.fault.catalog import half_dead
from halab.fault.catalog.entry import Entry
from halab.fault.history import History
from halab.fault.injection import Fault
from halab.fault.measure import pressure
from halab.fault.named import NamedFault
from halab.fault.nodes import observers
from halab.fault.runner import Workload
from halab.fault.targets import Targets
from halab.fault.verdict import Checker, Verdict
from halab.fault.workloads import ApiListings, Keystone, resources
from halab.fault.workloads.api import KeystoneClient, share_login
from halab.stack.workspace import Workspace

_NAME = re.compile(r"[a-z][a-z0-9-]{0,47}")
_NAME_RULE = "a name of up to 48 of a-z, 0-9 and -, starting with a letter, is needed"
_LONGEST_FAULT = 3600
#: The probes that halab runs on every cloud.
PROBES = ("ping", "api", "token", "login", "listing", "project", "database", "message", "rpc")
#: Those that it adds on a cloud with instances.
_INSTANCE_PROBES = ("instance", "peer", "disk", *resources.KINDS)
#: The other names that halab uses for the workloads and the measures of a run.
_RESERVED = ("counter", "reads", "hosts", observers.POWER, observers.VIPS, pressure.TRACK, "healthy", "well")
_HALAB = "halab"


@dataclass(frozen=True, slots=True)
class Additions:
    """The faults, probes and checkers that one stack has beyond halab's own."""

    faults: tuple[Entry, ...] = ()
    #: By a probe's name, what makes a new workload for one run. It gets the login that halab's probes share.
    probes: Mapping[str, Callable[[Keystone], Workload]] = field(default_factory=dict)
    checkers: tuple[Checker, ...] = ()
    #: The extensions' faults.py files.
    files: tuple[Path, ...] = ()

    @property
    def catalog(self) -> tuple[Entry, ...]:
        """All faults of the stack: halab's, and then these."""
        return (*catalog.FAULTS, *self.faults)


#: Those of a stack without extensions.
NONE = Additions()


def of(workspace: Workspace) -> Additions:
    """Import and check the faults.py of each extension that the stack file names.

    Raises RefusedError, whose one line has the file and the reason.
    """
    reader = _Reader(workspace.topology)
    try:
        reader.add_services()
        for extension in workspace.extensions():
            reader.add(extension)
        reader.check_goals()
    except StackError as error:
        raise RefusedError(str(error)) from None
    return reader.additions()


def if_usable(workspace: Workspace, warn: Callable[[str], object] = lambda line: None) -> Additions:
    """Like `of`, for commands that only show something. If an extension is broken, they go on without any."""
    try:
        return of(workspace)
    except RefusedError as error:
        debug.handled()
        warn(str(error))
        return NONE


class _Reader:
    """Gathers the additions of one stack. Its methods raise ExtensionError."""

    def __init__(self, topology: Topology) -> None:
        self._topology = topology
        self._faults: list[Entry] = []
        self._probes: dict[str, Callable[[Keystone], Workload]] = {}
        self._checkers: list[Checker] = []
        self._files: list[Path] = []
        #: Each fault with its file, until the names of all probes are known.
        self._described: list[tuple[Path, NamedFault]] = []
        #: Who has each name of a fault, a probe or a checker.
        self._owners = {
            "FAULTS": dict.fromkeys(("watch", *(entry.name for entry in catalog.FAULTS)), _HALAB),
            "PROBES": dict.fromkeys((*PROBES, *_INSTANCE_PROBES, *_RESERVED), _HALAB),
            "CHECKERS": {},
        }

    def additions(self) -> Additions:
        return Additions(tuple(self._faults), self._probes, tuple(self._checkers), tuple(self._files))

    def add_services(self) -> None:
        """Add the half-dead faults and the probe of each service that an extension brings."""
        for service in self._topology.stack.brought:
            assert service.api is not None, "an extension's service has an API"
            probe = f"{service}-api"
            self._owners["PROBES"][probe] = _HALAB
            if self._topology.running(service):
                self._probes[probe] = partial(ApiListings, service.api)
            for entry in half_dead.of_api(service.api, probe):
                if entry.name in self._owners["FAULTS"]:
                    rule = f"its fault {entry.name} would have the name of one of halab's; rename the service"
                    raise ExtensionError("extensions", [f"{service}: {rule}"])
                self._owners["FAULTS"][entry.name] = _HALAB
                self._faults.append(entry)

    def add(self, extension: Extension) -> None:
        """Add what the extension's faults.py has, if there is such a file."""
        module = extensions.module(extension, "faults")
        if module is None:
            return
        file = extensions.folder_of(extension) / "faults.py"
        self._files.append(file)
        faults = getattr(module, "FAULTS", ())
        if not isinstance(faults, list | tuple):
            _refuse(file, "FAULTS", faults, "a list of halab.fault.NamedFault is needed")
        for fault in faults:
            _check_fault(file, fault)
            self._claim(file, "FAULTS", fault.name)
            self._described.append((file, fault))
            self._faults.append(_entry(fault, extension, file))
        # Probes and checkers would only fail on a cloud that lacks their service.
        applies = not _lacking(extension, self._topology)
        for name, make in _functions(file, "PROBES", getattr(module, "PROBES", {})).items():
            _check_probe(file, name, make)
            self._claim(file, "PROBES", name)
            if applies:
                self._probes[name] = partial(_workload, file, make)
        for name, checker in _functions(file, "CHECKERS", getattr(module, "CHECKERS", {})).items():
            self._claim(file, "CHECKERS", name)
            if applies:
                self._checkers.append(checkers.named(name, partial(_verdict, file, checker)))

    def check_goals(self) -> None:
        """A goal may name any probe of the stack, so this comes after all extensions were added."""
        measures = [name for name in self._owners["PROBES"] if name not in _RESERVED]
        measures.append("healthy")
        for file, fault in self._described:
            for measure in fault.goals:
                if measure not in measures:
                    rule = f"{did_you_mean(str(measure), measures)}one of {', '.join(measures)} is needed"
                    _refuse(file, f"FAULTS: {fault.name}: goals", measure, rule)

    def _claim(self, file: Path, constant: str, name: str) -> None:
        owners = self._owners[constant]
        if name in owners:
            _refuse(file, constant, name, f"{owners[name]} already has this name; another is needed")
        owners[name] = str(file)


def _refuse(file: Path, key: str, value: object, rule: str) -> NoReturn:
    raise ExtensionError(str(file), [f"{key}: {shown(value)}: {rule}"])


def _check_fault(file: Path, fault: object) -> None:
    if not isinstance(fault, NamedFault):
        _refuse(file, "FAULTS", fault, "each item must be a halab.fault.NamedFault")
    if not isinstance(fault.name, str) or not _NAME.fullmatch(fault.name):
        _refuse(file, "FAULTS: name", fault.name, _NAME_RULE)
    key = f"FAULTS: {fault.name}"
    if not _is_line(fault.does):
        _refuse(file, f"{key}: does", fault.does, "a line of text is needed")
    if not callable(fault.make):
        _refuse(file, f"{key}: make", fault.make, "a function from a Cloud to a Fault is needed")
    if not _is_seconds(fault.lasts) or fault.lasts > _LONGEST_FAULT:
        _refuse(file, f"{key}: lasts", fault.lasts, f"seconds from 0 to {_LONGEST_FAULT} are needed")
    if not isinstance(fault.goals, Mapping) or not all(map(_is_seconds, fault.goals.values())):
        _refuse(file, f"{key}: goals", fault.goals, "a dict from names of probes to seconds is needed")


def _check_probe(file: Path, name: str, make: object) -> None:
    if not _NAME.fullmatch(name):
        _refuse(file, "PROBES", name, _NAME_RULE)
    if not isinstance(make, type) or not issubclass(make, Workload):
        _refuse(file, f"PROBES: {name}", make, "a subclass of halab.fault.Workload is needed")


def _functions(file: Path, constant: str, given: object) -> Mapping[str, Any]:
    """The value of PROBES or CHECKERS, once it is known to map names to something that can be called."""
    kind = "subclass of halab.fault.Workload" if constant == "PROBES" else "function from a History to a Verdict"
    if not isinstance(given, Mapping):
        _refuse(file, constant, given, f"a dict is needed, with a {kind} for each name")
    for name, value in given.items():
        if not _is_line(name):
            _refuse(file, constant, name, "each key must be a line of text")
        if not callable(value):
            _refuse(file, f"{constant}: {name}", value, f"a {kind} is needed")
    return given


def _is_line(value: object) -> bool:
    return isinstance(value, str) and bool(value) and value.isprintable()


def _is_seconds(value: object) -> bool:
    return isinstance(value, int | float) and not isinstance(value, bool) and 0 <= value < math.inf


def _lacking(extension: Extension, topology: Topology) -> str:
    """Why the extension's faults do not apply to such a cloud, or ""."""
    if extension.service and not topology.running(extension.service):
        return f"no node runs {extension.service}"
    return ""


def _entry(fault: NamedFault, extension: Extension, file: Path) -> Entry:
    # Results have the seconds until the cloud is healthy under their released key.
    goals = {"well" if measure == "healthy" else measure: seconds for measure, seconds in fault.goals.items()}
    return Entry(
        fault.name,
        fault.does,
        "the cloud recovers; nothing acknowledged is lost",
        partial(_plan, file, fault),
        lambda topology: goals,
        lasts=fault.lasts,
        lacking=partial(_lacking, extension),
        goal_source=extension.source,
    )


@contextmanager
def _users_code(file: Path) -> Iterator[None]:
    """Turns an error of the extension's code into a HalabError with its file and line. It is also a decorator."""
    try:
        with extensions.blamed(file):
            yield
    except StackError as error:
        raise HalabError(str(error)) from error


def _plan(file: Path, described: NamedFault, targets: Targets, chance: random.Random) -> Fault:
    with _users_code(file):
        fault: Any = described.make(targets.cloud)
    if not isinstance(fault, Fault):
        raise RefusedError(f"{file}: FAULTS: {described.name}: make returned {shown(fault)}: a Fault is needed")
    fault.inject = _users_code(file)(fault.inject)  # type: ignore[method-assign]
    return fault


def _workload(file: Path, make: Callable[[], Workload], keystone: Keystone) -> Workload:
    """A scenario survives an error in any method of a workload but `setup`, so only that one is wrapped."""
    with _users_code(file):
        workload = make()
    if isinstance(workload, KeystoneClient):
        share_login(workload, keystone)
    workload.setup = _users_code(file)(workload.setup)  # type: ignore[method-assign]
    return workload


def _verdict(file: Path, checker: Callable[[History], object], history: History) -> Verdict:
    """A checker that fails gives the verdict "unknown", so that the run's other results are not lost with it."""
    try:
        with _users_code(file):
            verdict = checker(history)
    except HalabError as error:
        debug.handled()
        return Verdict(None, str(error))
    if not isinstance(verdict, Verdict):
        return Verdict(None, f"{file}: the checker returned {shown(verdict)}: a Verdict is needed")
    return verdict
