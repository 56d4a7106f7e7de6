"""Who verify is in the cloud: its tokens end while what it waits for goes on."""

from __future__ import annotations

import asyncio
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pytest

from halab.components.model.secrets import Secrets
from halab.components.services.openstack import KEYSTONE, NOVA
from halab.verify.client import Refused, User
from halab.verify.context import Context, Response
from tests.pure.apis import Apis
from tests.pure.support.scale import example


@dataclass(frozen=True)
class Hours(Context):
    """A cloud whose tokens are each good for two requests. `closed`: keystone gives no more of them."""

    given: list[str] = field(default_factory=list)
    asked: list[str] = field(default_factory=list)
    closed: list[bool] = field(default_factory=list)

    async def http(self, method: str, host: str, port: int, path: str, **options: Any) -> Response:
        if port == KEYSTONE.port:
            self.given.append(f"token-{len(self.given)}")
            return Response(503 if self.closed else 201, {"x-subject-token": self.given[-1]}, b"")
        self.asked.append(options["headers"]["X-Auth-Token"])
        good = self.asked[-1] == self.given[-1] and self.asked.count(self.given[-1]) <= 2
        return Response(200 if good else 401, {}, b"{}")


@pytest.fixture
def hours(secrets: Secrets) -> Hours:
    async def never(node: str, script: str) -> str:
        raise AssertionError

    return Hours(example("instances"), never, secrets, Path("/nowhere"))


def test_a_token_that_has_ended_is_replaced_and_the_request_made_again(hours: Hours) -> None:
    async def work() -> list[int]:
        user = User(hours)
        return [(await user.request(NOVA, "GET", "/servers")).status for _ in range(5)]

    assert asyncio.run(work()) == [200] * 5
    assert len(hours.given) > 1


def test_a_cloud_that_gives_no_token_refuses(hours: Hours) -> None:
    hours.closed.append(True)
    with pytest.raises(Refused, match="no token: the VIP answered 503"):
        asyncio.run(User(hours).request(NOVA, "GET", "/servers"))


@pytest.mark.parametrize(
    "link",
    [
        {"next": "/v2/images?marker=1"},
        {"images_links": [{"rel": "previous", "href": "?marker=0"}, {"rel": "next", "href": "https://a/b?marker=1"}]},
        {"links": {"next": "https://a/b?marker=1"}},
    ],
    ids=["glance", "nova, neutron and cinder", "keystone"],
)
def test_a_list_is_read_to_its_last_page(link: dict[str, Any], hours: Hours) -> None:
    class Pages(Apis):
        def answer(self, method: str, port: int, path: str, body: Any) -> tuple[int, Any]:
            last = {"images": [{"name": "old", "id": "2"}], "links": {"next": None}}
            return 200, last if path.endswith("/images?marker=1") else {"images": [{"name": "new", "id": "1"}], **link}

    user = User(Pages(hours.topology, hours.run, hours.secrets, hours.ca), "token")
    assert asyncio.run(user.id_of(NOVA, "image", "old")) == "2"
