"""A new image gets a metric and triggers an alarm. Both are removed afterwards."""

from __future__ import annotations

import secrets as random
from typing import Any

from halab.components.services.aodh import AODH
from halab.components.services.ceilometer import SERVICE
from halab.components.services.gnocchi import GNOCCHI
from halab.components.services.openstack import GLANCE
from halab.verify.client import Refused, User, admin, until
from halab.verify.context import Context
from halab.verify.report import Finding, cleaned_up

#: Seconds to wait for glance's notification to become a metric, and for an alarm to be evaluated.
_TASK = 900.0


async def _measured(user: User, image: str, size: int) -> Finding:
    """Check that the image's size travels from glance through ceilometer to gnocchi."""

    async def seen() -> list[list[Any]]:
        answer = await user.request(GNOCCHI, "GET", f"/resource/image/{image}/metric/image.size/measures?refresh=true")
        return list(answer.json()) if answer.status == 200 else []

    measures = await until(seen, "the image's size metric in gnocchi", _TASK)
    # A measure is a list of timestamp, granularity and value.
    timestamp, _, value = measures[-1]
    evidence = f"image {image} of {size} bytes: {value:.0f} at {timestamp}"
    return Finding("ceilometer and gnocchi: a new image gets a metric", value == size, evidence)


async def _alarmed(user: User, image: str) -> Finding:
    """Check that an alarm on the image's size fires."""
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
    made = (await user.request_json(AODH, "POST", "/alarms", wanted))["alarm_id"]
    user.undo.append((AODH, "DELETE", f"/alarms/{made}", None))

    async def gone_off() -> bool:
        return bool(await user.request_json(AODH, "GET", f"/alarms/{made}/state") == "alarm")

    check = "aodh: an alarm on the metric fires"
    try:
        await until(gone_off, "the alarm to fire", _TASK)
    except Refused as error:
        return Finding(check, False, f"alarm {made}: {error}")
    return Finding(check, True, f"alarm {made}")


async def metric(context: Context) -> list[Finding]:
    """A new image gets a metric, which triggers an alarm."""
    if not context.topology.running(SERVICE):
        return []
    user, _ = await admin(context)
    content = random.token_bytes(65_536)
    found: list[Finding] = []
    raw = {"container_format": "bare", "disk_format": "raw"}
    try:
        made = await user.request_json(GLANCE, "POST", "/images", {"name": f"verify-{random.token_hex(4)}", **raw})
        user.undo.append((GLANCE, "DELETE", f"/images/{made['id']}", None))
        await user.request(GLANCE, "PUT", f"/images/{made['id']}/file", content)
        found.append(await _measured(user, made["id"], len(content)))
        if context.topology.running(AODH.service):
            found.append(await _alarmed(user, made["id"]))
    except Refused as error:
        found.append(Finding("telemetry: a metric of a new image, and an alarm", False, str(error)))
    finally:
        left = await user.cleanup()
    return [*found, cleaned_up("telemetry: the test image and alarm are removed", left)]


SUBJECT = "telemetry"
CHECKS = (metric,)
