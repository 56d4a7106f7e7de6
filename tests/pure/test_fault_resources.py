"""What the port, volume and server workloads list as stuck after a scenario."""

from __future__ import annotations

import threading
from types import SimpleNamespace
from typing import Any
from unittest.mock import MagicMock, Mock

import pytest

from halab.backend.kinds import NodeKind
from halab.fault.runner import Pace
from halab.fault.workloads import Servers, resources
from halab.host.waiting import wait_for
from tests.pure.support.fault_runner import running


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


class Slow(Servers):
    """Its first server is never ready."""

    def __init__(self, *, is_too_full: bool) -> None:
        self._under_way, self._abandoned, self._api = set(), set(), Mock()
        self._is_too_full = lambda: self.looked.set() or is_too_full
        self.looked, self.ended = threading.Event(), threading.Event()

    def _create_and_delete(self) -> str:
        if self._under_way == {1}:
            self.ended.wait()
        return "id"


@pytest.mark.parametrize(("is_too_full", "recorded_requests"), [(False, [1, 2]), (True, [1])])
def test_a_second_server_is_asked_for_only_if_there_is_room_and_its_omission_is_no_outage(
    is_too_full: bool, recorded_requests: list[int]
) -> None:
    workload = Slow(is_too_full=is_too_full)
    with running(workload.invoke, Pace(600, 600, 600)) as (runner, recorded):
        assert wait_for(lambda: workload._under_way, 60)
        runner.request_now()
        assert workload.looked.wait(60)
        assert wait_for(lambda: is_too_full or recorded, 60)
        workload.ended.set()
        runner.stop()
        runner.join()
    assert sorted(operation.n for operation in recorded) == recorded_requests
    assert all(operation.ok for operation in recorded)


@pytest.mark.parametrize(("status", "is_deleted"), [("ACTIVE", True), ("BUILD", False), ("ERROR", False)])
def test_a_server_that_is_built_too_late_is_deleted_by_the_next_request_and_a_stuck_one_stays(
    status: str, is_deleted: bool
) -> None:
    api, late = MagicMock(), server("late", status)
    api.network.get_network.return_value.subnet_ids = ["subnet"]
    api.compute.create_server.return_value = api.compute.find_server.return_value = late
    api.compute.wait_for_server.side_effect = TimeoutError
    workload = Servers()
    workload.setup(SimpleNamespace(openstack=lambda **_: api, connection=SimpleNamespace(kind=NodeKind.CONTAINERS)))
    for n in (1, 2):
        with pytest.raises(TimeoutError):
            workload.invoke(n)
    assert api.compute.delete_server.called is is_deleted


@pytest.mark.parametrize(
    ("seconds", "kind", "interval"),
    [
        ((9.0, 0.3, 0.5), NodeKind.CONTAINERS, 20),
        ((9.0, 1.2, 1.5), NodeKind.CONTAINERS, 40),
        ((9.0, 9.0, 9.0), NodeKind.KVM, 80),
        ((), NodeKind.EMULATED, 100),
    ],
)
def test_a_cloud_that_is_slow_to_make_a_port_gets_fewer_servers_and_more_time_for_each(
    seconds: tuple[float, ...], kind: NodeKind, interval: float
) -> None:
    api, workload = MagicMock(), Servers()
    api.network.get_network.return_value.subnet_ids = ["subnet"]
    cloud = Mock(**{"openstack.return_value": api, "connection.kind": kind})
    workload._time_a_port = iter(seconds).__next__
    workload.setup(cloud)
    pace = workload.pace(cloud)
    assert pace.interval == interval
    assert cloud.openstack.call_args.kwargs == {"timeout": pace.timeout}
    assert pace.timeout >= 2 * interval


def test_a_new_error_is_listed_at_once_and_an_old_error_is_not() -> None:
    old = server("old", "ERROR")
    assert stuck([old], [old, server("new", "ERROR"), server("fine", "ACTIVE")]) == ["server new: ERROR"]


def test_a_transition_that_ends_is_not_listed(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(resources, "_POLL", 0.0)
    assert stuck([], [server("a", "BUILD", "spawning")], [server("a", "ACTIVE")]) == []


def test_a_transition_that_outlasts_the_grace_time_is_listed(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(resources, "_GRACE", 0.0)
    assert stuck([], [server("a", "ACTIVE", "deleting")]) == ["server a: ACTIVE (deleting)"]
