"""Containers that were booted from a snapshot's files: waiting until their cloud works again."""

from __future__ import annotations

import asyncio
import time

from halab.errors import HalabError
from halab.snapshot.site import Site
from halab.status import command as status

_LIMIT = 600.0


async def until_well(site: Site) -> None:
    """Until `status` would say so. Raises HalabError with what was seen last."""
    workspace, deadline = site.workspace, time.monotonic() + _LIMIT
    running = {node.name: "running" for node in workspace.topology.nodes}
    async with site.remote() as remote:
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
