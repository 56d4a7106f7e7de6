"""Whether nodes on KVM are as slow as emulated ones, as on a host that is itself a slow VM."""

from __future__ import annotations

import asyncio

from halab import debug
from halab.components.model.topology import Topology
from halab.components.variant import Service
from halab.debug import ignoring
from halab.errors import HalabError
from halab.stack.connection.remote import Remote

#: Prints the processor seconds that Python takes to start: hundredths on real hardware.
_YARDSTICK = "python3 -c 'import json, time; print(time.process_time())'"
_SLOW = 0.25
_TIMEOUT = 30.0


async def is_slow(topology: Topology, remote: Remote) -> bool:
    """By the first of keystone's nodes that answers. False if none does, which the checks will report."""
    nodes = topology.running(Service.KEYSTONE)
    requests = [asyncio.create_task(remote.run(node.name, _YARDSTICK, timeout=_TIMEOUT)) for node in nodes]
    try:
        for answer in asyncio.as_completed(requests):
            with ignoring(HalabError, ValueError):
                return float(await answer) > _SLOW
        return False
    finally:
        for request in requests:
            request.cancel()
        debug.handled_among(await asyncio.gather(*requests, return_exceptions=True))
