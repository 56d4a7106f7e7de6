"""The keystone client that `status` and `verify` share, against an issuer whose answers the test chooses."""

import asyncio
import json
from typing import Any

import pytest

from halab.stack.connection.account import Login
from halab.stack.connection.keystone import Issuer, Logins, NoToken, Rejected, Token, log_in_as_member
from halab.transport.http import Response

ACCOUNT = Login("halab", "secret", "admin", member=True)
ISSUED = {"token": {"project": {"id": "p"}, "roles": [{"name": "reader"}, {"name": "member"}], "catalog": [{}]}}


class Keystone:
    """Answers the logins with these statuses, in their order."""

    def __init__(self, *statuses: int) -> None:
        self.statuses = statuses
        self.paths: list[str] = []
        self.issuer = Issuer("controller-1", self._post)

    async def _post(self, path: str, body: Any) -> Response:
        status = self.statuses[len(self.paths)]
        self.paths.append(path)
        await asyncio.sleep(0)
        return Response(status, {"x-subject-token": "t"}, json.dumps(ISSUED).encode())


def concurrent_logins(logins: Logins, keystone: Keystone, count: int) -> list[type]:
    async def all_at_once() -> list[Any]:
        attempts = [logins.log_in_cautiously(ACCOUNT, keystone.issuer) for _ in range(count)]
        return await asyncio.gather(*attempts, return_exceptions=True)

    return [type(result) for result in asyncio.run(all_at_once())]


def test_concurrent_logins_send_a_wrong_password_once() -> None:
    keystone = Keystone(401)
    logins = Logins()
    assert concurrent_logins(logins, keystone, 3) == [Rejected] * 3
    assert len(keystone.paths) == 1
    assert logins.rejection == "controller-1 answered 401 to the login of halab"


def test_another_failure_does_not_stop_the_logins() -> None:
    assert concurrent_logins(Logins(), Keystone(503, 201, 201), 3) == [NoToken, Response, Response]


def test_only_the_401_after_the_tolerated_ones_is_a_rejection() -> None:
    keystone = Keystone(401, 503, 401)
    assert concurrent_logins(Logins(tolerated=1), keystone, 4) == [NoToken, NoToken, Rejected, Rejected]
    assert len(keystone.paths) == 3


def test_a_login_can_do_without_the_catalog() -> None:
    keystone = Keystone(201)
    issued = asyncio.run(Logins().log_in(ACCOUNT, keystone.issuer, catalog=False))
    assert keystone.paths == ["/v3/auth/tokens?nocatalog"]
    assert Token.of(issued) == Token("t", "p")


def test_a_members_token_comes_with_its_roles_and_catalog() -> None:
    issued = asyncio.run(log_in_as_member(ACCOUNT, Keystone(201).issuer))
    assert Token.with_rights(issued) == Token("t", "p", ("member", "reader"), ({},))


def test_a_401_to_a_members_login_is_no_rejection_of_the_password() -> None:
    with pytest.raises(NoToken, match="controller-1 answered 401 to a login with the role member") as raised:
        asyncio.run(log_in_as_member(ACCOUNT, Keystone(401).issuer))
    assert (type(raised.value), raised.value.status) == (NoToken, 401)
