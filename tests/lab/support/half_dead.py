"""Runs of the faults that leave a member half dead, and what the nodes' logs must say of them."""

from __future__ import annotations

from dataclasses import replace

import pytest

from halab import Cloud
from halab.fault import experiment, faults, store
from halab.fault.catalog import find
from halab.fault.catalog.entry import Entry
from halab.fault.result import Result

#: The numbers of two controllers, the senior first.
PAIRS = [(1, 2), (1, 3), (2, 3)]
#: A run during which the host was starved is tried so many times in all.
_ATTEMPTS = 3


def measure(cloud: Cloud, entry: Entry, node: str = "", *, limit: float = 0.0) -> Result:
    """A starved host only adds seconds, so a starved run counts if it stays within the `limit` all the same."""
    for _ in range(_ATTEMPTS):
        cloud.wait_healthy(300)
        options = experiment.Options(restore="", timeout=400, node=node)
        (result,) = experiment.run(cloud, [entry], options, lambda line: None)
        figures = " ".join(f"{name} {probe['lost']:.1f}" for name, probe in result.probes.items())
        print(f"[lab] {entry.name} {result.victims}: {figures}{', starved' * bool(result.starved)} {result.problem}")
        assert result.ok, result.problem
        if not result.starved or worst(result) <= limit:
            return result
    pytest.fail(f"{entry.name} was starved in {_ATTEMPTS} runs, last thus: {result.starved}")


def worst(result: Result) -> float:
    return max(float(probe["lost"]) for probe in result.probes.values())


def assert_only_its_victim_has_restarted(result: Result) -> None:
    logs = store.load(result.history).logs
    assert logs is not None
    stops = {"rabbitmq-paused", "rabbitmq-started", "monitor-failed"}
    assert {event.node for event in logs.events if event.kind in stops} == set(result.victims)


def cut_link(cloud: Cloud, pair: tuple[int, int], *, limit: float) -> Result:
    """The junior must be fenced once, and the others must keep Galera's primary component."""
    senior, junior = (cloud.node(f"controller-{number}") for number in pair)
    entry = replace(find("database-peer-cut"), plan=lambda targets, chance: faults.LinkCut(senior, junior))
    result = measure(cloud, entry, limit=limit)
    logs = store.load(result.history).logs
    assert logs is not None
    assert {event.node for event in logs.events if event.kind == "galera-not-primary"} <= {junior.name}
    assert [event.subject for event in logs.events if event.kind == "fencing-requested"] == [junior.name]
    return result
