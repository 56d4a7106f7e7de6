"""How the checks' client waits for a server's deletion."""

from __future__ import annotations

import asyncio
from types import SimpleNamespace

import pytest

from halab.components.services.openstack import NOVA
from halab.verify import client

DELETING, STUCK = ({"server": {"OS-EXT-STS:task_state": state}} for state in ("deleting", None))


@pytest.mark.parametrize(
    "exchange",
    [
        [("DELETE", 204, None), ("GET", 200, DELETING), ("GET", 200, DELETING), ("GET", 404, None)],
        [("DELETE", 204, None), ("GET", 200, STUCK), ("DELETE", 204, None), ("GET", 404, None)],
        [("DELETE", 409, None), ("DELETE", 404, None)],
    ],
    ids=["under way", "abandoned", "refused"],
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
