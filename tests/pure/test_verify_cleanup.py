"""How the checks' client deletes what it has created."""

from __future__ import annotations

import asyncio
from types import SimpleNamespace

import pytest

from halab.components.services.openstack import CINDER, NEUTRON, NOVA
from halab.verify import client

DELETING, STUCK = ({"server": {"OS-EXT-STS:task_state": state}} for state in ("deleting", None))


@pytest.mark.parametrize(
    "exchange",
    [
        [("DELETE", 204, None), ("GET", 200, DELETING), ("GET", 200, DELETING), ("GET", 404, None)],
        [("DELETE", 204, None), ("GET", 200, STUCK), ("DELETE", 204, None), ("GET", 404, None)],
        [("DELETE", 204, None), ("GET", 200, {"server": {"status": "DELETED"}}), ("GET", 404, None)],
        [("DELETE", 409, None), ("DELETE", 404, None)],
    ],
    ids=["under way", "abandoned", "nearly done", "refused"],
)
def test_a_deletion_is_repeated_only_while_nova_is_not_at_work_on_it(exchange, monkeypatch) -> None:
    left = list(exchange)

    async def request(self, api, method, path, body=None):
        expected, status, answer = left.pop(0)
        assert method == expected
        return SimpleNamespace(status=status, json=lambda: answer)

    monkeypatch.setattr(client, "_PAUSE", 0)
    monkeypatch.setattr(client.User, "request", request)
    user = client.User(None, undo=[(NOVA, "DELETE", "/servers/1", None)])
    assert (asyncio.run(user.cleanup()), left) == ([], [])


def test_a_server_goes_while_its_router_does_and_its_port_waits_for_both(monkeypatch) -> None:
    events, seconds = [], {"/router": 0.05, "/server": 0.01}

    async def request(self, api, method, path, body=None):
        events.append(f"{path} begins")
        await asyncio.sleep(seconds.get(path, 0))
        events.append(f"{path} ends")
        return SimpleNamespace(status=404)

    monkeypatch.setattr(client.User, "request", request)
    created = ((CINDER, "/volume"), (NEUTRON, "/port"), (NOVA, "/server"), (NEUTRON, "/router"))
    user = client.User(None, undo=[(api, "DELETE", path, None) for api, path in created])
    assert asyncio.run(user.cleanup()) == []
    assert events.index("/server begins") < events.index("/router ends") < events.index("/port begins")
    assert events.index("/server ends") < min(events.index("/volume begins"), events.index("/port begins"))
