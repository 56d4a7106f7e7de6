"""A cloud of containers comes back by a cold boot: what prepares for that."""

from __future__ import annotations

import asyncio

from halab.components.variant import Service
from halab.snapshot.site import Site

#: A statement that every member notes its position with. After a CREATE TABLE ... SELECT its own member has not:
#: booted from those files it would run it again, and leave the cluster as inconsistent.
_CHECKPOINT = "mysql -e 'DROP DATABASE IF EXISTS halab_checkpoint; FLUSH ENGINE LOGS'\n"


async def checkpoint(site: Site) -> None:
    """Bring the databases' files up to date, of the members that answer."""
    async with site.remote() as remote:
        members = site.workspace.topology.running(Service.GALERA)
        asked = (remote.execute(node.name, _CHECKPOINT, limit=10.0) for node in members)
        await asyncio.gather(*asked, return_exceptions=True)
