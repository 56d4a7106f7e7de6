"""halab's keystone client: it asks for tokens, and stops sending a password that keystone has rejected.

The caller brings the transport, as an `Issuer`, because each has its own timeouts and its own words for a failure.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass, field, replace
from typing import Any

from halab.stack.connection.account import Login
from halab.transport.http import Response

TOKENS = "/v3/auth/tokens"
#: The header in which keystone sends a new token.
TOKEN_HEADER = "x-subject-token"
#: Seconds for which a token is used: half its life.
RENEWAL = 1800.0


@dataclass(frozen=True, slots=True)
class Issuer:
    """Where a login goes: one backend of keystone, or the VIP."""

    #: What messages call it.
    name: str
    #: Posts a JSON body to a path.
    post: Callable[[str, Any], Awaitable[Response]]


@dataclass(frozen=True, slots=True)
class Token:
    value: str = field(repr=False)
    #: The id of its project.
    project: str
    #: Filled by `with_rights` only, like `catalog`.
    roles: tuple[str, ...] = ()
    catalog: tuple[Mapping[str, Any], ...] = ()

    @classmethod
    def of(cls, issued: Response) -> Token:
        """The token in the response to a successful login."""
        project = issued.json()["token"]["project"]["id"]
        return cls(issued.headers[TOKEN_HEADER], project)

    @classmethod
    def with_rights(cls, issued: Response) -> Token:
        """The token in the response to a successful login, with its roles and its service catalog."""
        document = issued.json()["token"]
        roles = sorted(role["name"] for role in document["roles"])
        return replace(cls.of(issued), roles=tuple(roles), catalog=tuple(document.get("catalog", ())))

    def expand(self, path: str) -> str:
        """The path with the id of the token's project in place of the catalog's placeholder."""
        return path.replace("%(project_id)s", self.project)


class NoToken(ValueError):
    """Keystone has answered a login with the HTTP `status`, and without a token."""

    def __init__(self, message: str, status: int) -> None:
        super().__init__(message)
        self.status = status


class Rejected(NoToken):
    """Keystone has answered 401 to the account's password, which is not sent again."""

    def __init__(self, message: str) -> None:
        super().__init__(message, 401)


@dataclass
class Logins:
    """The logins of one account. Failed logins lock an account out, so none follows a rejection of its password."""

    #: How many more answers of 401 count as a backend's failure, not as a rejection. Above 0 only for an account that
    #: is exempt from the lock-out.
    tolerated: int = 0
    #: Held by `log_in_cautiously` during each login, until one is `accepted`.
    first: asyncio.Lock = field(default_factory=asyncio.Lock)
    accepted: bool = False
    #: Who has rejected the password, as a sentence; "" if nobody has.
    rejection: str = ""

    async def log_in(self, account: Login, issuer: Issuer, *, catalog: bool = True) -> Response:
        """Keystone's response with a token that has the admin role. Raises NoToken, or its subclass Rejected."""
        self.raise_if_rejected()
        path = TOKENS if catalog else f"{TOKENS}?nocatalog"
        response = await issuer.post(path, account.request())
        if response.status == 201:
            self.accepted = True
            return response
        if response.status == 401:
            if not self.tolerated:
                raise self.reject(account, issuer.name)
            self.tolerated -= 1
        raise NoToken(f"{issuer.name} answered {response.status}", response.status)

    async def log_in_cautiously(self, account: Login, issuer: Issuer) -> Response:
        """Like `log_in`, but concurrent logins go one at a time until keystone has accepted the password once."""
        async with self.first:
            if not self.accepted:
                return await self.log_in(account, issuer)
        return await self.log_in(account, issuer)

    def reject(self, account: Login, issuer_name: str) -> Rejected:
        """Record a 401 to the account's password. Returns the error to raise."""
        self.rejection = f"{issuer_name} answered 401 to the login of {account.user}"
        return Rejected(self.rejection)

    def raise_if_rejected(self) -> None:
        if self.rejection:
            raise Rejected(self.rejection)


async def log_in_as_member(account: Login, issuer: Issuer) -> Response:
    """Keystone's response with a token that has only a member's rights. Raises NoToken.

    Call it only after keystone has accepted the password. A 401 then means a missing role or a broken backend.
    """
    response = await issuer.post(TOKENS, account.member_request())
    if response.status != 201:
        raise NoToken(f"{issuer.name} answered {response.status} to a login with the role member", response.status)
    return response
