"""What the port, volume and server workloads list as stuck after a scenario."""

from __future__ import annotations

from types import SimpleNamespace
from typing import Any
from unittest.mock import Mock

import pytest

from halab.backend.kinds import NodeKind
from halab.fault.workloads import Servers, resources


def server(name: str, status: str, task: str | None = None) -> SimpleNamespace:
    return SimpleNamespace(id=name, status=status, task_state=task)


def stuck(*listings: list[SimpleNamespace]) -> list[str]:
    """The first listing is from before the scenario. The final read must use all the others, and no more."""
    answers, found = iter(listings), SimpleNamespace(id="tiny")
    compute = SimpleNamespace(servers=lambda **_: next(answers), find_flavor=lambda *_, **__: found)
    image, session = SimpleNamespace(find_image=compute.find_flavor), SimpleNamespace(additional_headers={})
    network = Mock(**{"get_network.return_value.subnet_ids": ["subnet"]})
    api = SimpleNamespace(compute=compute, image=image, network=network, session=session)
    cloud: Any = SimpleNamespace(openstack=lambda **_: api, connection=SimpleNamespace(kind=NodeKind.CONTAINERS))
    workload = Servers()
    workload.setup(cloud)
    result = workload.final_read()
    assert next(answers, None) is None
    return result


def test_a_new_error_is_listed_at_once_and_an_old_error_is_not() -> None:
    old = server("old", "ERROR")
    assert stuck([old], [old, server("new", "ERROR"), server("fine", "ACTIVE")]) == ["server new: ERROR"]


def test_a_transition_that_ends_is_not_listed(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(resources, "_POLL", 0.0)
    assert stuck([], [server("a", "BUILD", "spawning")], [server("a", "ACTIVE")]) == []


def test_a_transition_that_outlasts_the_grace_time_is_listed(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(resources, "_GRACE", 0.0)
    assert stuck([], [server("a", "ACTIVE", "deleting")]) == ["server a: ACTIVE (deleting)"]
