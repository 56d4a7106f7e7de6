"""Telemetry as its user sees it: a new image is measured, and an alarm about it goes off. Both are removed again."""

from __future__ import annotations

import secrets as random
from typing import Any

from halab.components.services.openstack import AODH, GLANCE, GNOCCHI
from halab.components.variant import Service
from halab.verify.client import Refused, User, admin, until
from halab.verify.context import Context
from halab.verify.report import Finding

#: Seconds for what glance tells to be a metric, and for an alarm to be evaluated.
_TASK = 900.0


async def _measured(user: User, image: str, size: int) -> Finding:
    """Whether the image's size arrives: glance tells ceilometer, which gives it to gnocchi."""

    async def seen() -> list[list[Any]]:
        answer = await user.ask(GNOCCHI, "GET", f"/resource/image/{image}/metric/image.size/measures?refresh=true")
        return list(answer.json()) if answer.status == 200 else []

    measures = await until(seen, "gnocchi to have the image's size", _TASK)
    evidence = f"image {image} of {size} bytes: {measures[-1][2]:.0f} at {measures[-1][0]}"
    return Finding("ceilometer and gnocchi: a metric of a new image", measures[-1][2] == size, evidence)


async def _alarmed(user: User, image: str) -> Finding:
    """Whether an alarm about the image's size goes off."""
    rule = {
        "resource_type": "image",
        "resource_id": image,
        "metric": "image.size",
        "aggregation_method": "mean",
        "granularity": 300,
        "evaluation_periods": 1,
        "comparison_operator": "gt",
        "threshold": 0,
    }
    kind = "gnocchi_resources_threshold"
    wanted = {"name": f"verify-{image}", "type": kind, f"{kind}_rule": rule}
    made = (await user.get(AODH, "POST", "/alarms", wanted))["alarm_id"]
    user.made.append((AODH, "DELETE", f"/alarms/{made}", None))

    async def gone_off() -> bool:
        return bool(await user.get(AODH, "GET", f"/alarms/{made}/state") == "alarm")

    check = "aodh: an alarm about it goes off"
    try:
        await until(gone_off, "the alarm to go off", _TASK)
    except Refused as error:
        return Finding(check, False, f"alarm {made}: {error}")
    return Finding(check, True, f"alarm {made}")


async def metric(context: Context) -> list[Finding]:
    """A new image has a metric, by which an alarm goes off."""
    if not context.topology.running(Service.CEILOMETER):
        return []
    user, _ = await admin(context)
    content, found = random.token_bytes(65_536), list[Finding]()
    raw = {"container_format": "bare", "disk_format": "raw"}
    try:
        made = await user.get(GLANCE, "POST", "/images", {"name": f"verify-{random.token_hex(4)}", **raw})
        user.made.append((GLANCE, "DELETE", f"/images/{made['id']}", None))
        await user.ask(GLANCE, "PUT", f"/images/{made['id']}/file", content)
        found.append(await _measured(user, made["id"], len(content)))
        if context.topology.running(Service.AODH):
            found.append(await _alarmed(user, made["id"]))
    except Refused as error:
        found.append(Finding("telemetry: a metric of a new image, and an alarm", False, str(error)))
    finally:
        left = await user.leave()
    return [*found, Finding("telemetry: nothing of it is left", not left, "; ".join(left) or "all removed")]


CHECKS = (metric,)
