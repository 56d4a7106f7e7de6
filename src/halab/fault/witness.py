"""The instance that a fault's clients ask: booted before it where most run, removed after it."""

from __future__ import annotations

import asyncio
import secrets
from collections.abc import AsyncIterator, Callable, Collection, Mapping
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass, field

from halab.components.services import cloud
from halab.components.services.openstack import NOVA
from halab.components.variant import Service
from halab.errors import HalabError
from halab.fault.compute_faults import busiest
from halab.fault.probe import Page
from halab.stack.power import Vm
from halab.verify.checks import instances
from halab.verify.client import Refused, User
from halab.verify.context import Context, script
from halab.verify.report import Finding

#: Seconds between two looks at who runs it.
_LOOK = 10.0
_RUNS = 'pgrep -fc "qemu-system.*$server" || :\n'


@dataclass
class Witness:
    """`server`: its id; `host`, `boot_id`: where it ran when it was last asked, and its boot then; `vms`: the stack's
    VMs by node, blocking.

    `twice`: what must never be: that several computes run it at once.
    """

    user: User
    server: str
    address: str
    host: str
    boot_id: str
    vms: Callable[[], Mapping[str, Vm]]
    twice: set[str] = field(default_factory=set)
    #: By compute the run of its VM in which the instance was last seen there.
    _seen: dict[str, str] = field(default_factory=dict)

    def probe(self, limit: float) -> Page:
        return Page(self.address, "/boot-id", limit)

    async def watch(self) -> None:
        """Looks who runs it; never ends by itself."""
        while True:
            with suppress(HalabError):
                running = await self.look()
                if len(running) > 1:
                    self.twice.add(" and ".join(running))
            await asyncio.sleep(_LOOK)

    async def look(self) -> list[str]:
        """The computes that run it. One that does not answer still runs what it ran, unless its VM was off since."""
        context = self.user.context
        nodes = [node.name for node in context.topology.running(Service.COMPUTE)]
        before = await asyncio.to_thread(self.vms)
        found = await asyncio.gather(
            *(context.run(node, script(_RUNS, server=self.server)) for node in nodes), return_exceptions=True
        )
        now = await asyncio.to_thread(self.vms)
        for node, said in zip(nodes, found, strict=True):
            if isinstance(said, str):
                self._seen[node] = before[node].id if int(said or 0) else ""
        return [node for node in nodes if self._seen.get(node) and self._seen[node] == now[node].id]

    async def findings(self, lost: Collection[str]) -> list[Finding]:
        """What has become of it since it was last asked; `lost`: the nodes that were off meanwhile."""
        server = (await self.user.get(NOVA, "GET", f"/servers/{self.server}"))["server"]
        status, host = server["status"], server["OS-EXT-SRV-ATTR:host"]
        boot_id = await instances.says(self.user.context, self.address, "/boot-id")
        booted_anew = bool(boot_id) and boot_id != self.boot_id
        well = status == "ACTIVE" and bool(boot_id) and booted_anew is (self.host in lost)
        evidence = f"{status} on {host}, was on {self.host}; boot id {boot_id or 'none'}, was {self.boot_id}"
        found = [
            Finding("nova: the instance answers, booted anew only if its compute was lost", well, evidence),
            Finding("nova: no two computes ran the instance at once", not self.twice, ", ".join(sorted(self.twice))),
        ]
        self.host, self.boot_id, self.twice = host, boot_id, set()
        return found


@asynccontextmanager
async def present(context: Context, vms: Callable[[], Mapping[str, Vm]]) -> AsyncIterator[Witness | None]:
    """An instance that answers, marked to be evacuated; None in a cloud that runs none.

    Raises HalabError where it does not come to that. What was made for it is removed in the end.
    """
    if not context.topology.running(Service.COMPUTE):
        yield None
        return
    user, name = User(context), f"fault-{secrets.token_hex(4)}"
    try:
        host = await busiest(context.topology, context.run)
        flavor = await user.make(NOVA, "flavor", name=name, **cloud.SIZE)
        await user.get(NOVA, "POST", f"/flavors/{flavor['id']}/os-extra_specs", {"extra_specs": {"evacuable": "true"}})
        server, address = await instances.boot(user, name, flavorRef=flavor["id"], availability_zone=f"nova:{host}")
        boot_id = await instances.answering(user, server, address)
        witness = Witness(user, server, address, host, boot_id, vms)
        watching = asyncio.create_task(witness.watch())
        try:
            yield witness
        finally:
            watching.cancel()
    except (Refused, OSError, ValueError) as error:
        raise HalabError(f"no instance for the fault: {error}") from None
    finally:
        with suppress(HalabError, OSError, ValueError):
            await user.leave()
