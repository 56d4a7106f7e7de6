"""An ordinary user's logins: at every keystone backend, with each token offered to another backend."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace

from halab.components.model.topology import Node
from halab.components.services.openstack import KEYSTONE, NOVA, PLACEMENT, Api
from halab.stack.connection.account import Login
from halab.stack.connection.keystone import NoToken, Token, log_in_as_member
from halab.status.answers import Reply
from halab.status.model import Reason
from halab.status.polling import clients

#: These APIs have no request for an ordinary user.
ADMIN_ONLY = (PLACEMENT,)
#: Where `Api.listing` is only for admins, or is subject to no policy.
_LISTINGS: Mapping[Api, str] = {KEYSTONE: "/v3/auth/projects", NOVA: "/v2.1/servers?limit=1"}
_LOGIN_REFUSED = Reply("refuses a user's login (HTTP 401)", Reason.REQUEST_FAILED)
_NO_ROLE = Reply("refuses halab's login with the role member (HTTP 401)", Reason.ROLE_MISSING)


def listing(api: Api) -> str:
    """The path of the list that a user asks this API for."""
    return _LISTINGS.get(api, api.listing)


def _padded(token: Token) -> Token:
    """Tokens are cached under their text. With base64 padding it is the same token, but has to be decrypted again."""
    return replace(token, value=f"{token.value}=")


@dataclass
class User:
    """One poll's logins. `tokens` and `replies` are its results, by node.

    `admin_tokens`: what backends have just issued for the password. A second login there would only cost time.
    """

    backends: Sequence[Node]
    account: Login
    timeout: float
    admin_tokens: Mapping[str, Token] = field(default_factory=dict)
    tokens: dict[str, Token] = field(default_factory=dict)
    replies: dict[str, Reply] = field(default_factory=dict)
    _logged_in: asyncio.Event = field(default_factory=asyncio.Event)

    async def log_in_everywhere(self) -> None:
        untried = [backend for backend in self.backends if backend.name not in self.admin_tokens]
        logins = asyncio.gather(*map(self._log_in, untried))
        # The other APIs need not wait for a backend that hangs.
        await asyncio.wait([logins], timeout=self.timeout / 3)
        if self.tokens:
            self._logged_in.set()
        await logins
        if not self.tokens:
            await asyncio.gather(*(self._log_in(backend) for backend in self.backends if backend not in untried))
        self._logged_in.set()
        if self.account.member and set(self.replies.values()) == {_LOGIN_REFUSED}:
            self.replies = dict.fromkeys(self.replies, _NO_ROLE)
        await self._exchange_tokens()

    async def token(self, number: int = 0) -> Token | None:
        """Another token for each number, as far as there are any: the backends of an API share a cache of tokens, which
        would hide one that cannot ask keystone."""
        await self._logged_in.wait()
        issued = list(self.tokens.values())
        spellings = [*issued, *map(_padded, issued)]
        return spellings[number % len(spellings)] if issued else None

    @property
    def _issued(self) -> Mapping[str, Token]:
        return {**self.admin_tokens, **self.tokens}

    async def _log_in(self, backend: Node) -> None:
        async def request() -> Reply:
            issuer = clients.keystone(backend.name, str(backend.ip), KEYSTONE.port)
            try:
                issued = await log_in_as_member(self.account, issuer)
            except NoToken as error:
                if error.status == 401:
                    return _LOGIN_REFUSED
                return Reply(f"answers HTTP {error.status} to a user's login", Reason.REQUEST_FAILED)
            self.tokens[backend.name] = Token.with_rights(issued)
            return Reply("answers")

        self.replies[backend.name] = await clients.within(self.timeout, request())

    async def _exchange_tokens(self) -> None:
        issuers = [backend for backend in self.backends if backend.name in self._issued]
        validators = issuers[1:] + issuers[:1]
        answers = await asyncio.gather(*map(self._offer, issuers, validators, strict=True))
        for issuer, validator, reply in zip(issuers, validators, answers, strict=True):
            if reply.reason is Reason.KEYS_DIFFER and await self._others_refuse_too(issuer, validator, issuers):
                self.replies[issuer.name] = Reply("issues tokens that the other backends refuse", Reason.KEYS_DIFFER)
            elif reply.reason:
                self.replies[validator.name] = reply
            else:
                self.replies.setdefault(validator.name, reply)

    async def _others_refuse_too(self, issuer: Node, validator: Node, backends: Sequence[Node]) -> bool:
        others = [backend for backend in backends if backend not in (issuer, validator)]
        answers = await asyncio.gather(*(self._offer(issuer, other) for other in others))
        return {reply.reason for reply in answers} == {Reason.KEYS_DIFFER}

    async def _offer(self, issuer: Node, validator: Node) -> Reply:
        token = _padded(self._issued[issuer.name])

        async def request() -> Reply:
            headers = {"X-Auth-Token": token.value}
            response = await clients.http(str(validator.ip), KEYSTONE.port, listing(KEYSTONE), headers)
            if response.status in (401, 404):
                return Reply(f"refuses a token of {issuer.name}", Reason.KEYS_DIFFER)
            return clients.listed(response, listing(KEYSTONE), token.roles)

        return await clients.within(self.timeout, request())
