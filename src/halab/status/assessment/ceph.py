"""The health of one of Ceph's nodes, from what its daemons and the cluster have answered to gather.sh."""

from __future__ import annotations

import json
from typing import Any

from halab import debug
from halab.components.services.ceph import MONITOR, OSD
from halab.status.answers import NodeAnswer
from halab.status.model import Health, Reason

_STATUS = "ceph-status"


def member(answer: NodeAnswer) -> tuple[str, Health, Reason | None]:
    """The node's own daemons come first. What the cluster lacks, every member that serves reports."""
    for daemon, serving in ((MONITOR, ("leader", "peon")), (OSD, ("active",))):
        if answer.timed_out(daemon):
            return f"{daemon} does not answer in time", Health.UNKNOWN, Reason.TIMEOUT
        if (own := _document(answer, daemon)) is None:
            return f"{daemon} refuses requests", Health.FAILED, Reason.REQUEST_FAILED
        if own["state"] not in serving:
            return f"{daemon} is {own['state']}", Health.FAILED, Reason.NOT_SYNCED
    if (status := _document(answer, _STATUS)) is None:
        return "no answer to ceph status", Health.UNKNOWN, Reason.TIMEOUT
    return _cluster(status)


def _cluster(status: Any) -> tuple[str, Health, Reason | None]:
    groups, checks = status["pgmap"], status["health"]["checks"]
    states = [(state["state_name"].split("+"), state["count"]) for state in groups["pgs_by_state"]]
    total = groups["num_pgs"]
    if not status["mgrmap"]["available"]:
        return "no manager reports on the placement groups", Health.UNKNOWN, Reason.CEPH_WARNING
    if inactive := sum(count for words, count in states if "active" not in words):
        return f"{inactive} of {total} placement groups are inactive", Health.FAILED, Reason.CEPH_WARNING
    if warnings := [check["summary"]["message"] for check in checks.values() if not check["muted"]]:
        stopped = "pause" in "".join(warnings) or not checks.keys().isdisjoint(("OSD_FULL", "POOL_FULL"))
        return "; ".join(warnings), Health.FAILED if stopped else Health.DEGRADED, Reason.CEPH_WARNING
    if unclean := sum(count for words, count in states if "clean" not in words):
        return f"{unclean} of {total} placement groups lack a copy", Health.DEGRADED, Reason.CEPH_WARNING
    return "in quorum, OSD up", Health.HEALTHY, None


def _document(answer: NodeAnswer, section: str) -> Any:
    try:
        return json.loads(answer.said.get(section, ""))
    except ValueError:
        debug.handled()
        return None
