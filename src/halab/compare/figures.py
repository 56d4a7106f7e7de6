"""The measured figures that the comparison is made of, and docs/comparison.json: what machines that are gone measured.

Pure.
"""

from __future__ import annotations

import json
import math
import re
from collections.abc import Mapping
from dataclasses import MISSING, asdict, dataclass, field, fields
from types import NoneType
from typing import Annotated, Any, get_args, get_origin, get_type_hints

from halab.components.variant.problems import shown
from halab.fault.faults import FAULTS

#: What a row is about, in the order of rows within a fault: the probes, then the cluster.
MEASURES = ("ping", "api", "token", "login", "database", "message", "instance", "well")
_FAULTS = tuple(fault.name for fault in FAULTS)

#: Types whose values must pass a check; behind it stands what is needed.
Day = Annotated[str, re.compile(r"\d{4}-\d\d-\d\d").fullmatch, "a day like 2026-11-21"]
FaultName = Annotated[str, _FAULTS.__contains__, f"one of {', '.join(_FAULTS)}"]
Measure = Annotated[str, MEASURES.__contains__, f"one of {', '.join(MEASURES)}"]
Seconds = Annotated[float, lambda value: 0 <= value < math.inf, "a number of seconds"]
Count = Annotated[int, lambda value: value >= 0, "a whole number from 0 on"]
_KINDS = {str: "text", int: "a whole number", float: "a number"}


@dataclass(frozen=True, slots=True)
class Series:
    """All runs of one fault on one stack.

    `seconds`: the worst of each measure, None where the cloud did not come back; `runs`: how many on each day; `lost`:
    writes that were confirmed and are gone; `limits`: seconds after which a question had failed; `halab`: its commits;
    `confirmed`: writes, None where that was not noted; `clouds`: the beginnings of their golden clouds' keys;
    `problems`: of runs that failed, by their time.
    """

    seconds: Mapping[Measure, Seconds | None]
    runs: Annotated[Mapping[Day, Count], len, "a run at least"]
    lost: Count
    limits: tuple[Seconds, ...]
    halab: tuple[str, ...]
    machines: tuple[str, ...]
    confirmed: Count | None = None
    clouds: tuple[str, ...] = ()
    problems: Mapping[str, str] = field(default_factory=dict)

    @property
    def count(self) -> int:
        return sum(self.runs.values())


@dataclass(frozen=True, slots=True)
class Cost:
    """What a stack takes: `seconds` of its last whole up, its critical path, CPU seconds of its VMs; None where no up
    is on record. `memory` in MiB.

    `built`: the day of that up, on `machine`, "" where that is not known. `chain`: the critical path by stage, seconds.
    `beside`: what was said of it beside another up, by that one's stack and day, where no `chain` was kept.
    """

    vms: Count
    memory: Count
    steps: Count
    seconds: Seconds | None = None
    critical: Seconds | None = None
    efficiency: float | None = None
    cpu: Seconds | None = None
    built: Day = ""
    machine: str = ""
    chain: Mapping[str, Seconds] = field(default_factory=dict)
    beside: Mapping[str, str] = field(default_factory=dict)


Up = Annotated[Cost, lambda cost: cost.built and cost.seconds is not None, "an up with `seconds` and `built`"]


@dataclass(frozen=True, slots=True)
class Figures:
    """`ups` by stack, `faults` by stack and fault."""

    ups: Mapping[str, Up] = field(default_factory=dict)
    faults: Mapping[str, Mapping[FaultName, Series]] = field(default_factory=dict)


def write(figures: Figures) -> str:
    """JSON with a line for each up and each series; the same figures give the same text."""
    return _text({"ups": figures.ups, "faults": figures.faults}, "\n") + "\n"


def _text(value: Mapping[str, Any] | Cost | Series, margin: str) -> str:
    """`margin`: a new line and what it begins with."""
    if isinstance(value, Cost | Series):
        told = {key: one for key, one in asdict(value).items() if one not in (None, "", (), {})}
        return json.dumps(told, ensure_ascii=False)
    inside = margin + " "
    lines = (f"{inside}{json.dumps(key)}: {_text(value[key], inside)}" for key in sorted(value))
    return f"{{{','.join(lines)}{margin}}}"


def read(text: str) -> Figures:
    """What `write` wrote. Raises ValueError in one line: where it is no JSON, or a key, its value and the rule."""
    found: Figures = _read(Figures, json.loads(text), ())
    return found


def _read(kind: Any, value: Any, path: tuple[str, ...]) -> Any:
    """The value as that type, checked all the way down; `path`: the keys that lead to it."""
    origin, inner, rule = get_origin(kind), get_args(kind), _KINDS.get(kind, "a mapping")
    if NoneType in inner:
        return None if value is None else _read(inner[0], value, path)
    if origin is Annotated:
        plain, fits, rule = inner
        if fits(found := _read(plain, value, path)):
            return found
    elif origin is tuple:
        rule = "a list"
        if isinstance(value, list):
            return tuple(_read(inner[0], one, path) for one in value)
    elif origin is Mapping and isinstance(value, dict):
        name, content = inner
        return {_read(name, key, (*path, key)): _read(content, one, (*path, key)) for key, one in value.items()}
    elif kind in _RECORDS and isinstance(value, dict):
        return kind(**_fields(kind, value, path))
    elif type(value) is kind or (kind is float and type(value) is int):
        return value
    raise ValueError(f"{'.'.join(path) or 'all of it'}: {shown(value)}: {rule} is needed")


def _fields(kind: type[Cost | Series | Figures], value: Mapping[str, Any], path: tuple[str, ...]) -> dict[str, Any]:
    known = get_type_hints(kind, include_extras=True)
    needed = {one.name: None for one in fields(kind) if one.default is one.default_factory is MISSING}
    for key in value:
        if key not in known:
            raise ValueError(f"{'.'.join((*path, key))}: unknown key; known here: {', '.join(known)}")
    return {key: _read(known[key], one, (*path, key)) for key, one in {**needed, **value}.items()}


_RECORDS = (Figures, Cost, Series)
