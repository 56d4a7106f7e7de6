"""The figures of the comparison. docs/comparison.json stores them, so that other machines can show them."""

from __future__ import annotations

import json
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Annotated, Final, Literal

from pydantic import ConfigDict, Field, NonNegativeInt, TypeAdapter, ValidationError, with_config

from halab import debug
from halab.components.variant.problems import shown

Day = Annotated[str, Field(pattern=r"^\d{4}-\d\d-\d\d$")]
Seconds = Annotated[float, Field(ge=0, allow_inf_nan=False)]

#: The measure that is not a probe: the time until the cloud is healthy.
HEALTHY = "well"
#: What a series' seconds are of. Older releases measured only the longest outage.
LOST: Final = "lost"
OUTAGE: Final = "outage"
MEASURE_WORDS = {LOST: "lost service", OUTAGE: "longest outage"}


@dataclass(frozen=True, slots=True)
class RoleFigures:
    """The runs whose victims had one role. The measures include each probe's span and its longest outage."""

    worst: Mapping[str, Seconds | None]
    median: Mapping[str, Seconds | None]


@dataclass(frozen=True, slots=True)
class Series:
    """The runs of one fault on one stack."""

    #: The worst value of each measure, or None where the cloud did not recover.
    seconds: Mapping[str, Seconds | None]
    runs: Annotated[Mapping[Day, NonNegativeInt], Field(min_length=1)]
    lost: NonNegativeInt
    #: The probes' timeouts.
    limits: tuple[Seconds, ...]
    #: halab's commits.
    halab: tuple[str, ...]
    machines: tuple[str, ...]
    confirmed: NonNegativeInt | None = None
    #: The keys of the golden snapshots, abbreviated.
    clouds: tuple[str, ...] = ()
    #: Why runs failed, by their start time.
    problems: Mapping[str, str] = field(default_factory=dict)
    #: The median of each measure; older files have none.
    median: Mapping[str, Seconds | None] = field(default_factory=dict)
    #: The timer profile; before there were profiles, the timers were those of `patient`.
    profile: str = "patient"
    #: Every node that any run hit; older files have none.
    victims: tuple[str, ...] = ()
    measure: Literal["lost", "outage"] = "outage"
    #: By the victims' role; older files have none.
    roles: Mapping[str, RoleFigures] = field(default_factory=dict)
    #: The number of runs in which clients failed until an operator ran `recover`; older files have none.
    needed_recover: NonNegativeInt = 0

    @property
    def origin(self) -> str:
        commits = " and ".join(commit or "unknown" for commit in self.halab)
        return f"{' and '.join(self.machines)}, commit {commits}"

    @property
    def count(self) -> int:
        return sum(self.runs.values())

    @property
    def worst_probe(self) -> float:
        """The largest figure of any probe in any run."""
        return max((seconds or 0.0 for measure, seconds in self.seconds.items() if measure != HEALTHY), default=0.0)


@dataclass(frozen=True, slots=True)
class Cost:
    """A stack's size, and the times of its last complete `up` if one is on record."""

    vms: NonNegativeInt
    #: MiB.
    memory: NonNegativeInt
    steps: NonNegativeInt
    seconds: Seconds | None = None
    critical: Seconds | None = None
    efficiency: float | None = None
    cpu: Seconds | None = None
    built: Day = ""
    machine: str = ""
    #: The critical path's seconds by stage.
    chain: Mapping[str, Seconds] = field(default_factory=dict)
    #: Unused; a released key of the file and of `--json`.
    beside: Mapping[str, str] = field(default_factory=dict)

    @property
    def memory_in_words(self) -> str:
        return f"{self.memory / 1024:.1f} GiB"


@with_config(ConfigDict(extra="forbid", strict=True))
@dataclass(frozen=True, slots=True)
class Figures:
    """`ups` is keyed by stack, and `faults` by stack and fault."""

    ups: Mapping[str, Cost] = field(default_factory=dict)
    faults: Mapping[str, Mapping[str, Series]] = field(default_factory=dict)


def write(figures: Figures) -> str:
    return TypeAdapter(Figures).dump_json(figures, indent=1, exclude_defaults=True).decode() + "\n"


def read(text: str) -> Figures:
    """Raises ValueError with one line that names the first bad key, its value and the rule."""
    try:
        return TypeAdapter(Figures).validate_json(text)
    except ValidationError as error:
        first = error.errors()[0]
        where = f"{'.'.join(map(str, first['loc']))}: {shown(first['input'])}: " if first["loc"] else ""
        raise ValueError(where + first["msg"]) from None


def read_baseline(text: str) -> Figures:
    """As `read`, but the output of `compare --json` is taken too."""
    try:
        document = json.loads(text)
    except ValueError, RecursionError:
        debug.handled()
        return read(text)
    if isinstance(document, dict) and "left_out" in document:
        raise ValueError("two stacks side by side give no baseline; ./halab compare --stack NAME --json prints one")
    printed = isinstance(document, dict) and {"rows", "faults"} <= set(document)
    return read(json.dumps({"faults": document["faults"]}) if printed else text)
