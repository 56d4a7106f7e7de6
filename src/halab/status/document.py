"""A report as JSON."""

from __future__ import annotations

from dataclasses import asdict
from typing import Any

from halab.status.model import Health, Member, NodeLine, Report, ServiceLine, VipLine


def document(report: Report) -> dict[str, Any]:
    """What `status --json` prints. `well` is the released name of `health == "healthy"`."""
    return {
        **asdict(report),
        "nodes": [{**_line(node), "state": node.state} for node in report.nodes],
        "vips": [{**_line(vip), "owner": vip.owner} for vip in report.vips],
        "services": [{**_line(line), "members": [_line(one) for one in line.members]} for line in report.services],
        "problems": [problem.text for problem in report.problems],
        "troubles": list(report.troubles),
        "health": report.health,
        "reason": report.reason,
        "well": report.healthy,
    }


def _line(line: NodeLine | VipLine | ServiceLine | Member) -> dict[str, Any]:
    fields = {name: value for name, value in asdict(line).items() if name != "advice"}
    return {**fields, "well": line.health is Health.HEALTHY}
