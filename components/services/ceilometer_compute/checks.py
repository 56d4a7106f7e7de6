"""Looks for the test instance's traffic in gnocchi."""

from __future__ import annotations

from typing import Any

from halab.components.services.ceilometer_compute import SERVICE
from halab.components.services.gnocchi import GNOCCHI
from halab.verify.client import Refused, User, until
from halab.verify.report import Finding

#: Seconds for the measures to arrive.
_TASK = 600.0


async def counted(user: User, server: str, boot_id: str) -> list[Finding]:
    """Check that gnocchi has the bytes which the instance has received and sent."""
    if not user.context.topology.running(SERVICE):
        return []

    async def count(interface: Any, direction: str) -> float:
        metric = interface["metrics"].get(f"network.{direction}.bytes")
        if not metric:
            return 0.0
        measures = await user.request_json(GNOCCHI, "GET", f"/metric/{metric}/measures?refresh=true")
        return float(measures[-1][2]) if measures else 0.0

    async def counts() -> list[float]:
        query = {"=": {"instance_id": server}}
        interfaces = await user.request_json(GNOCCHI, "POST", "/search/resource/instance_network_interface", query)
        found = []
        for interface in interfaces:
            found += [await count(interface, "incoming"), await count(interface, "outgoing")]
        return found if all(found) else []

    check = "ceilometer and gnocchi: an instance's traffic is counted"
    try:
        received, sent, *_ = await until(counts, f"gnocchi to have the traffic of instance {server}", _TASK)
    except Refused as error:
        return [Finding(check, False, str(error))]
    return [Finding(check, True, f"{received:.0f} bytes received, {sent:.0f} sent")]


INSTANCE_CHECKS = (counted,)
