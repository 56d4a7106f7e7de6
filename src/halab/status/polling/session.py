"""halab's keystone token, which all polls of a process share: a login costs keystone a password hash."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable, Mapping

from halab import debug
from halab.stack.connection.account import Login
from halab.stack.connection.keystone import RENEWAL, Issuer, Logins, NoToken, Rejected, Token
from halab.status.answers import Reply
from halab.status.model import Reason
from halab.status.polling import clients

#: Seconds for which a refused password is not tried again.
_REFUSAL = 600.0


class Session:
    def __init__(self) -> None:
        self._token: Token | None = None
        self._refusal: Reply | None = None
        #: The node that issued the token.
        self.issuer = ""
        self._until = 0.0

    @property
    def token(self) -> Token | None:
        return self._token if time.monotonic() < self._until else None

    def forget_token(self) -> None:
        self._token = None

    def forget_refusal(self) -> None:
        self._refusal = None

    async def log_in(
        self, login: Callable[[], Login], backends: Mapping[str, tuple[str, int]], timeout: float
    ) -> dict[str, Reply]:
        """Gets a `token` from the first backend that gives one. Returns the failures, by node.

        The next backend is tried when one fails or is slow. A 401 ends it, because keystone locks accounts after
        several. halab's own account is exempt, and so only the last backend's 401 counts against its password.
        """
        if self._refusal and time.monotonic() < self._until:
            return dict.fromkeys(backends, self._refusal)
        self._token = self._refusal = None
        account = login()
        waiting = list(backends)
        logins = Logins(tolerated=len(backends) - 1 if account.member else 0)
        tasks: dict[str, asyncio.Task[Reply]] = {}
        try:
            while not self._token and not self._refusal:
                if waiting:
                    node = waiting.pop(0)
                    request = self._request(logins, account, clients.keystone(node, *backends[node]))
                    tasks[node] = asyncio.create_task(clients.within(timeout, request))
                if not (pending := [task for task in tasks.values() if not task.done()]):
                    break
                await asyncio.wait(pending, timeout=timeout / 3 if waiting else None, return_when="FIRST_COMPLETED")
        finally:
            for task in tasks.values():
                task.cancel()
            debug.handled_among(await asyncio.gather(*tasks.values(), return_exceptions=True))
        if self._refusal:
            return dict.fromkeys(backends, self._refusal)
        return {node: task.result() for node, task in tasks.items() if not task.cancelled() and task.result().reason}

    async def _request(self, logins: Logins, account: Login, backend: Issuer) -> Reply:
        try:
            issued = await logins.log_in(account, backend, catalog=False)
        except Rejected:
            debug.handled()
            self._refusal = Reply(f"refuses the password of {account.user}", Reason.LOGIN_REFUSED)
            self._until = time.monotonic() + _REFUSAL
            return self._refusal
        except NoToken as error:
            if error.status == 401:
                return Reply("refuses a login (HTTP 401)", Reason.REQUEST_FAILED)
            return Reply(f"answers HTTP {error.status}", Reason.REQUEST_FAILED)
        self._token = Token.of(issued)
        self._until = time.monotonic() + RENEWAL
        self.issuer = backend.name
        return Reply("answers")
