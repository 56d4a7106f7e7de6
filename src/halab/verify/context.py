"""What a check may use: the topology, a way to run scripts on nodes, and HTTP from the hypervisor's side."""

from __future__ import annotations

import asyncio
import shlex
import ssl
import time
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass, field, replace
from functools import wraps
from pathlib import Path
from typing import Any

from halab import children
from halab.backend.kinds import NodeKind
from halab.components.model.secrets import Secrets
from halab.components.model.topology import Topology
from halab.components.services import keystone
from halab.host.waiting import Wait
from halab.stack.connection.account import Login
from halab.stack.connection.keystone import Logins
from halab.status.model import Report as HealthReport
from halab.transport.http import Response as Response
from halab.transport.http import Target, request
from halab.verify.report import Finding, reason

#: run(node name, bash script) -> stdout; raises with the end of stderr where the script fails.
Run = Callable[[str, str], Awaitable[str]]


@dataclass(frozen=True)
class Context:
    """`ca`: the stack's CA certificate; `state`: files on this host that must hold no secret in the clear.

    `timeout`: seconds for one response; an emulated API can take minutes for its first. `lag`: seconds by which a
    member's view of its cluster may be behind. `health`: observes the cloud as `halab status` does.
    """

    topology: Topology
    run: Run
    secrets: Secrets
    ca: Path
    state: tuple[Path, ...] = ()
    timeout: float = 890.0
    secret_names: Mapping[str, frozenset[str]] = field(default_factory=dict)
    kind: NodeKind = NodeKind.KVM
    lag: float = 20.0
    login: Login | None = None
    health: Callable[[], Awaitable[HealthReport]] | None = None
    logins: Logins = field(default_factory=Logins)

    @property
    def account(self) -> Login:
        """The keystone account of the checks: `login`, or else admin with its initial password."""
        admin = keystone.ADMINISTRATOR
        return self.login or Login(admin.name, self.secrets.value(admin.secret), keystone.PROJECT)

    async def everywhere(self, nodes: tuple[str, ...], script: str) -> dict[str, str]:
        """The script on all the nodes at once: node -> stdout."""
        answers = await asyncio.gather(*(self.run(node, script) for node in nodes))
        return dict(zip(nodes, answers, strict=True))

    async def http(
        self,
        method: str,
        host: str,
        port: int,
        path: str,
        *,
        body: bytes | Any = None,
        headers: Mapping[str, str] | None = None,
        tls_name: str | None = None,
    ) -> Response:
        """One request to an address; `tls_name` turns TLS on, checked against the stack's CA and that name.

        Raises OSError, which names the request.
        """
        try:
            tls = ssl.create_default_context(cafile=str(self.ca)) if tls_name else None
            target = Target(host, port, tls, tls_name)
            return await request(method, target, path, headers=headers, body=body, timeout=self.timeout)
        except OSError as error:
            why = f"no answer within {self.timeout:.0f} s" if isinstance(error, TimeoutError) else reason(error)
            raise OSError(f"{method} {host}:{port}{path.partition('?')[0]}: {why}") from error


async def aside[T](work: Callable[[], T]) -> T:
    """Like asyncio.to_thread, but after Ctrl-C neither the event loop nor Python waits for the thread."""
    return await asyncio.wrap_future(children.in_thread(work))


def script(body: str, **values: str) -> str:
    """A script with values as shell variables: never part of its text."""
    return "".join(f"{name}={shlex.quote(value)}\n" for name, value in values.items()) + body


Check = Callable[[Context], Awaitable[list[Finding]]]


def converging(check: Check) -> Check:
    """Asks again, for the context's `lag`, about a state that members learn by heartbeats or health checks.

    Not for a check about data: what was lost once is lost.
    """

    @wraps(check)
    async def ask(context: Context) -> list[Finding]:
        began = time.monotonic()
        found = await check(context)
        first = {one.check: one.evidence for one in found if not one.ok}
        wait = Wait(f"{', '.join(first)} to converge", context.lag)
        while failing := [finding.evidence for finding in found if not finding.ok]:
            # A slow answer is from a busy node, which needs the time between two questions to catch up.
            respite = min(time.monotonic() - began, context.lag / 8)
            if not await wait.again_async(failing, pause=max(respite, min(context.lag / 20, 5.0))):
                break
            began = time.monotonic()
            found = await check(context)
        return [
            replace(one, evidence=f"{one.evidence} (at first: {first[one.check]})")
            if one.ok and one.check in first
            else one
            for one in found
        ]

    return ask
