"""What is kept of a fault: one JSON file per run, below <state>/faults/<stack>/."""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import asdict, dataclass, field
from pathlib import Path
from typing import Any

from halab import debug, overlay
from halab.components.model.topology import role_of
from halab.fault.explain.phases import SATURATED, phases
from halab.fault.history import History, Kind
from halab.fault.measure import pressure
from halab.fault.measure.outage import summary
from halab.host.files import write_json
from halab.stack import values
from halab.stack.workspace import Workspace

#: Raised when the meaning of a key changes.
VERSION = 1
#: Ends the name of the measure for a probe's span. The probe's name alone stands for its lost service.
SPAN = ".span"
#: The same for its longest outage.
LONGEST = ".outage"
#: The operator's action after a full stop, and the seconds for which clients may fail before the operator acts.
RECOVER, OPERATOR_PATIENCE = "./halab recover", 60.0


@dataclass(frozen=True, slots=True)
class Result:
    """One run of a fault (docs/reference/json.md). Times count from the injection; field names are released JSON keys.

    `well`: seconds until the cloud was healthy, also a key of `goals`. `fenced`: seconds until each node that was
    fenced or powered off ran again. `hands`: what an operator would have had to do. `held`: each victim's roles.
    `key`: the beginning of the golden snapshot's key. `limitation`: what this kind of node cannot show of the fault.
    `verdict`: "pass", "fail" or "unknown", and `profile`: of the timers; both are "" in results of older releases.
    `changes`: digests of the user's settings, code and files in force. `stack_digest`: of the stack file's values.
    `phases`: of each probe's lost service. `retries`: by HAProxy's backend. `pressure`: on the host's CPUs.
    `starved`: why the figures are the host's rather than the cloud's, or "".
    """

    fault: str
    stack: str
    variant: str
    began: str
    seed: int
    ok: bool
    problem: str
    victims: tuple[str, ...]
    goals: Mapping[str, float]
    probes: Mapping[str, Mapping[str, Any]]
    fenced: Mapping[str, float]
    steady: float | None
    well: float | None
    ended: float
    hands: tuple[str, ...]
    events: tuple[tuple[float, str], ...]
    acknowledged: int
    lost: int
    checks: tuple[Mapping[str, Any], ...]
    probe_limit: float
    accelerator: str
    host: Mapping[str, Any]
    versions: Mapping[str, str]
    key: str
    limitation: str = ""
    rebooted: tuple[str, ...] = ()
    verdict: str = ""
    held: Mapping[str, Sequence[str]] = field(default_factory=dict)
    stuck: tuple[str, ...] = ()
    history: str = ""
    profile: str = ""
    changes: Mapping[str, str] = field(default_factory=dict)
    stack_digest: str = ""
    phases: Mapping[str, Sequence[Mapping[str, Any]]] = field(default_factory=dict)
    retries: Mapping[str, int] = field(default_factory=dict)
    pressure: Mapping[str, float] | None = None
    starved: str = ""
    version: int = VERSION

    def measured(self, what: str) -> float | None:
        """Seconds for a measure: a probe's lost service, span or longest outage, or until the cloud was healthy.

        Older releases stored only the outages, from which the first two are then taken.
        """
        if what == "well":
            return self.well
        if (probe := self.probes.get(what.removesuffix(SPAN).removesuffix(LONGEST))) is None:
            return None
        if what.endswith(LONGEST):
            return float(probe["outage"])
        lost = float(probe.get("lost", probe.get("total", probe.get("outage"))))
        if not what.endswith(SPAN):
            return lost
        if "span" in probe:
            return float(probe["span"])
        outages = probe.get("outages") or ()
        return max(lost, float((outages[-1]["end"] or self.ended) - outages[0]["start"])) if outages else lost

    def met(self, what: str) -> bool:
        """A probe's goal holds for its longest outage too, as in earlier releases."""
        seconds = self.measured(what)
        outage = self.probes.get(what, {}).get("outage", 0.0)
        return seconds is not None and max(seconds, outage) <= self.goals[what]

    @property
    def role(self) -> str:
        """Of the victims, such as "controller" or "compute and controller"."""
        return " and ".join(sorted({role_of(node) for node in self.victims}))

    @property
    def needed_recover(self) -> bool:
        """Whether clients still failed when the operator began. The operator runs `recover` in any case."""
        return RECOVER in self.hands and (self.steady is None or self.steady >= OPERATOR_PATIENCE)

    @property
    def missed(self) -> list[str]:
        return [what for what in self.goals if not self.met(what)]


def deployed(workspace: Workspace) -> dict[str, Any]:
    """The fields of a result that tell which configuration was measured."""
    stack = workspace.as_deployed().topology.stack
    record = workspace.record()
    changes = overlay.digests(stack)
    if stack.contents and record and not record.built:
        changes["unfinished up"] = "some nodes may have other changes"
    return {"changes": dict(sorted(changes.items())), "stack_digest": values.digest(workspace.description)}


def timeline(history: History) -> dict[str, Any]:
    """The fields of a result that are read off the history of one injection."""
    zero = history.injected
    events = sorted((event for event in history.events if event.at >= zero), key=lambda event: event.at)
    recovered = bool(history.of(Kind.RECOVERED))

    def last(*kinds: Kind) -> float | None:
        return next((round(event.at - zero, 1) for event in reversed(events) if event.kind in kinds), None)

    tracks = [track for track in history.tracks.values() if track.probe]
    probes = {track.name: summary(track.operations, zero, track.usual) for track in tracks}
    ends = [outage.end for probe in probes.values() for outage in probe.outages]
    return {
        "probes": {name: _rounded(asdict(probe)) for name, probe in probes.items()},
        "fenced": {node: round(at - zero, 1) for node, at in history.fenced.items()},
        "rebooted": tuple(event.node for event in history.of(Kind.REBOOT)),
        "steady": None if None in ends else round(max(filter(None, ends), default=0.0), 1),
        "well": last(Kind.HEALTHY) if recovered else None,
        "ended": last(Kind.RECOVERED, Kind.TIMEOUT) or round(history.ended - zero, 1),
        "hands": tuple(event.text for event in history.of(Kind.OPERATOR)),
        "events": tuple((round(event.at - zero, 1), event.text) for event in events),
    }


def explanation(history: History) -> dict[str, Any]:
    """The fields of a result that tell where its seconds went."""
    explained = {name: phases(history, name) for name, track in history.tracks.items() if track.probe}
    saturated = [
        (probe, sum(phase.seconds for phase in its_phases if phase.name == SATURATED))
        for probe, its_phases in explained.items()
    ]
    load = pressure.summary(history)
    return {
        "phases": {probe: [asdict(phase) for phase in its_phases] for probe, its_phases in explained.items()},
        "retries": dict(history.logs.retries) if history.logs else {},
        "pressure": asdict(load) if load else None,
        "starved": pressure.starvation(load, saturated),
    }


def _rounded(value: Any) -> Any:
    if isinstance(value, float):
        return round(value, 3)
    if isinstance(value, dict):
        return {key: _rounded(one) for key, one in value.items()}
    return [_rounded(one) for one in value] if isinstance(value, list | tuple) else value


def label(measure: str) -> str:
    """A measure's name for people. Stored files keep the released key."""
    return "healthy" if measure == "well" else measure


def folder(state: Path, stack: str) -> Path:
    """Where a stack's results are kept, a file each; it need not exist."""
    return state / "faults" / stack


def path(workspace: Workspace, result: Result) -> Path:
    stamp = result.began.replace("-", "").replace(":", "")
    return folder(workspace.state, workspace.stack) / f"{stamp}-{result.fault}.json"


def write(workspace: Workspace, result: Result) -> Path:
    """Store a result beside the earlier ones, named by its time and fault."""
    write_json(file := path(workspace, result), asdict(result))
    return file


def read(file: Path) -> Result | None:
    """None for a file of another version, or one that is no result."""
    try:
        found = json.loads(file.read_text())
        if found.get("version") != VERSION:
            return None
        return Result(**{key: found[key] for key in Result.__dataclass_fields__ if key in found})
    except OSError, ValueError, KeyError, TypeError, AttributeError:
        debug.handled()
        return None


def read_all(state: Path, stacks: Iterable[str]) -> list[Result]:
    """Of these stacks, oldest first."""
    files = [file for stack in stacks for file in folder(state, stack).glob("*.json")]
    found = [result for file in files if (result := read(file)) is not None]
    return sorted(found, key=lambda result: result.began)
