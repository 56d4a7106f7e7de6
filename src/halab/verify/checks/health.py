"""The health model of `halab status`, which sends a request to every member and backend."""

from __future__ import annotations

import asyncio

from halab.debug import ignoring
from halab.status.advice import next_command
from halab.status.model import Reason
from halab.verify.context import Context, converging
from halab.verify.report import Finding, Topic, all_of

SERVES = "health: clients can use every service"
HEALTHY = "health: every node, member and backend is healthy"


async def _first_login(context: Context) -> None:
    """The health model logs in too, and must not repeat a rejected login. It waits for the first, unless that hangs."""
    await asyncio.sleep(0)
    with ignoring(TimeoutError):
        async with asyncio.timeout(context.lag / 2), context.logins.first:
            pass


@converging
async def backends(context: Context) -> list[Finding]:
    """Every node, member and backend is healthy."""
    assert context.health is not None, "the caller of this check gives the context a health model"
    await _first_login(context)
    context.logins.raise_if_rejected()
    report = await context.health()
    if any(cause.reason is Reason.LOGIN_REFUSED for cause in report.causes):
        raise context.logins.reject(context.account, "keystone")
    down = [f"{line.service}: {line.health}" for line in report.services if not line.health.serves]
    down += [f"VIP {vip.name}: {vip.health}" for vip in report.vips if not vip.health.serves]
    members = sum(len(line.members) for line in report.services)
    owners = ", ".join(f"VIP {vip.name} on {vip.owner}" for vip in report.vips)
    return [
        all_of(SERVES, down, f"{len(report.services)} services; {owners}", topic=Topic.AVAILABILITY),
        all_of(
            HEALTHY,
            report.troubles,
            f"{members} members of services on {len(report.nodes)} nodes",
            next_command(context.topology, report),
            Topic.HEALTH,
        ),
    ]


CHECKS = (backends,)
