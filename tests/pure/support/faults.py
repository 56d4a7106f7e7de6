"""A stand-in for a cloud, on which faults are only noted."""

from __future__ import annotations

import io
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace

import pytest

from halab import children
from halab.components.model.topology import derive
from halab.components.variant import load
from halab.fault import bridge, experiment
from halab.fault import runner as runners
from halab.fault import scenario as scenarios
from halab.fault.nodes import observers
from tests.pure.standins.hypervisor import StandIn
from tests.pure.support.scale import example
from tests.pure.support.stacks import PROJECT

EXAMPLE = PROJECT / "examples/own_fault"
#: How much faster than the wall clock a scenario's time passes.
SPEED = 20


def quicken_scenarios(monkeypatch: pytest.MonkeyPatch) -> None:
    """No guard process, no raw socket, and short waits."""

    def stopwatch() -> Callable[[], float]:
        clock = runners.stopwatch()
        return lambda: SPEED * clock()

    monkeypatch.setattr(children, "start", lambda *_, **__: SimpleNamespace(wait=int, stdin=io.BytesIO()))
    monkeypatch.setattr(observers, "os", SimpleNamespace(geteuid=lambda: 1000))
    monkeypatch.setattr(observers.PowerStates, "interval", 0.02)
    monkeypatch.setattr(observers.PowerStates, "timeout", 1e4)
    # At this speed, a second in which other tests keep the host busy would make a run count as starved.
    monkeypatch.setattr(observers, "_stalled_seconds", lambda: 0.0)
    monkeypatch.setattr(observers, "_stolen_seconds", lambda: 0.0)
    monkeypatch.setattr(scenarios, "stopwatch", stopwatch)
    monkeypatch.setattr(scenarios, "next_command", lambda *_: "./halab recover")
    for name, seconds in (("_TICK", 0.005), ("_BASELINE", 0.1), ("_CHECKS", 0.1), ("_BOOT", 0.1), ("_SEEN", 0)):
        monkeypatch.setattr(scenarios, name, seconds)
    monkeypatch.setattr(scenarios, "slowest_detector", lambda topology: topology.timing.detection(3))
    monkeypatch.setattr(experiment, "_LEAST", 0.1)


def stand_in(stack: str, state: Path) -> StandIn:
    topology = example(stack) if stack == "instances" else derive(load(PROJECT, stack))
    timers = replace(topology.stack.timers, token=1000)
    return StandIn(replace(topology, stack=replace(topology.stack, timers=timers)), state)


def with_extensions(state: Path, *folders: Path, service: str = "") -> StandIn:
    """`collapsed` with these extensions, and `service` on its controllers. The state folder is also its project."""
    text = (PROJECT / "stacks/Pulumi.collapsed.yaml").read_text()
    if service:
        text = text.replace("placement]", f"placement, {service}]")
    (state / "stacks").mkdir(exist_ok=True)
    (state / "stacks/Pulumi.mine.yaml").write_text(f"{text}    extensions: [{', '.join(map(str, folders))}]\n")
    return StandIn(derive(load(state, "mine")), state)


@pytest.fixture
def cloud(state: Path) -> StandIn:
    return stand_in("collapsed", state)


@pytest.fixture
def on_host(monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """What would have been run on the host, with its input."""
    commands: list[str] = []

    def ask(command: list[str], input: str = "", **_: object) -> SimpleNamespace:
        commands.append(" ".join(command) + f"\n{input}")
        return SimpleNamespace(returncode=0)

    monkeypatch.setattr(children, "ask", ask)
    monkeypatch.setattr(bridge, "os", SimpleNamespace(geteuid=lambda: 0))
    return commands
