"""A cloud of containers comes back by a cold boot: what prepares for that, and what waits for it."""

from __future__ import annotations

import asyncio
import time

from components.variant import Service
from halab.errors import HalabError
from halab.snapshot.site import Site
from halab.stack import cloud
from halab.stack.workspace import Workspace
from halab.status import command as status

_LIMIT = 600.0
#: A statement that every member notes its position with. After a CREATE TABLE ... SELECT its own member has not:
#: booted from those files it would run it again, and leave the cluster as inconsistent.
_CHECKPOINT = "mysql -e 'DROP DATABASE IF EXISTS halab_checkpoint; FLUSH ENGINE LOGS'\n"


async def checkpoint(site: Site) -> None:
    """Bring the databases' files up to date, of the members that answer."""
    async with site.remote() as remote:
        members = site.workspace.topology.running(Service.GALERA)
        asked = (remote.execute(node.name, _CHECKPOINT, limit=10.0) for node in members)
        await asyncio.gather(*asked, return_exceptions=True)


async def until_well(workspace: Workspace) -> None:
    """Until `status` would say so. Raises HalabError with what was seen last."""
    deadline = time.monotonic() + _LIMIT
    running = {node.name: "running" for node in workspace.topology.nodes}
    async with cloud.remote(workspace) as remote:
        while True:
            began = time.monotonic()
            _, report = await status.ask(workspace, remote, running)
            if report.well:
                return
            if began > deadline:
                raise HalabError(
                    f"awaited for {_LIMIT:.0f} s that all services are well, saw: {'; '.join(report.troubles[:4])}; "
                    "what a node says: ./halab logs NODE"
                )
            # Asking takes the processor from those who start.
            await asyncio.sleep(min(2.0, max(0.5, 2 * (time.monotonic() - began))))
