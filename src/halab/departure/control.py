"""The requests to a running cloud that moving and forgetting share."""

from __future__ import annotations

import shlex
from collections.abc import Callable
from typing import Any

from halab.components.services.openstack import NOVA, Api
from halab.components.variant import Service
from halab.errors import HalabError
from halab.fleet import records
from halab.fleet.model import Fleet, Worker
from halab.stack.connection import Connection
from halab.stack.connection.remote import RemoteError
from halab.verify.client import Refused, User
from halab.verify.command import context

Say = Callable[[str], None]
#: From nova's 2.95 on, an evacuated server is left stopped. From 1.38 on, placement shows nova's allocations with a
#: consumer type that it does not take back.
_VERSIONS = {"X-OpenStack-Nova-API-Version": "2.94", "OpenStack-API-Version": "placement 1.37, compute 2.94"}
#: Seconds for a login to a node, and for a script.
_LOGIN, _ANSWER = 20.0, 60.0


class Control:
    """Its coroutines run on the connection's event loop, and raise HalabError."""

    def __init__(self, connection: Connection, say: Say) -> None:
        self.connection = connection
        self.topology = connection.topology
        self.say = say
        self.patience = connection.kind.patience
        self._user: User | None = None

    async def fleet(self) -> Fleet:
        if not (query := records.query(self.topology)):
            return Fleet()
        fleet = records.parse(await self.sql(f"SET wsrep_sync_wait = 1; {query}"))
        if fleet is None:
            raise HalabError("the database's answer about nova's servers was cut short")
        return fleet

    async def sql(self, statements: str) -> str:
        return await self.run_on(Service.GALERA, f"mysql --raw -N -B -e {shlex.quote(statements)}")

    async def run_on(self, service: Service, script: str) -> str:
        """The script's output on the first running node of the service on which it succeeds."""
        remote = self.connection.remote
        states = self.connection.power.states()
        problem = "none runs"
        for node in self.topology.running(service):
            if states.get(node.name) != "running":
                continue
            try:
                await remote.dial(node.name, timeout=self.patience(_LOGIN))
                return await remote.run(node.name, script, timeout=self.patience(_ANSWER))
            except RemoteError as error:
                problem = str(error)
        raise HalabError(f"no node of {service} answers ({problem})")

    async def request(self, api: Api, method: str, path: str, body: Any = None, *, or_status: int = 0) -> Any:
        """The JSON of a successful response, as admin. None for an empty one, and for the status `or_status`."""
        self._user = self._user or User(context(self.connection), headers=_VERSIONS)
        try:
            response = await self._user.request(api, method, path, body)
        except (Refused, OSError) as error:
            raise HalabError(f"{api.user}: {error}") from None
        if response.status == or_status:
            return None
        if response.status >= 300:
            said = " ".join(response.body.decode(errors="replace").split())[:300]
            raise HalabError(f"{api.user} answered {response.status} to {method} {path}: {said}")
        return response.json() if response.body else None

    async def set_service(self, worker: Worker, **values: object) -> None:
        await self.request(NOVA, "PUT", f"/os-services/{worker.id}", values)

    async def act(self, server: str, action: str, arguments: object = None) -> None:
        await self.request(NOVA, "POST", f"/servers/{server}/action", {action: arguments})
