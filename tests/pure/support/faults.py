"""A stand-in for a cloud, on which faults are only noted."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace

import pytest

from halab import children
from halab.components.model.topology import derive
from halab.components.variant import load
from halab.fault import bridge
from tests.pure.standins.hypervisor import StandIn
from tests.pure.support.scale import example
from tests.pure.support.stacks import PROJECT


def stand_in(stack: str, state: Path) -> StandIn:
    topology = example(stack) if stack == "instances" else derive(load(PROJECT, stack))
    timers = replace(topology.stack.timers, token=1000)
    return StandIn(replace(topology, stack=replace(topology.stack, timers=timers)), state)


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
