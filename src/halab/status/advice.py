"""The command that helps a cloud that is not healthy."""

from __future__ import annotations

from components.topology import Topology
from halab.status.model import Reason, Report


def next_command(topology: Topology, report: Report) -> str:
    """The command for the report's first cause, and a short why; "" for a healthy cloud."""
    if not report.causes:
        return ""
    cause = report.causes[0]
    if cause.reason is Reason.NODE_OFF:
        return "./halab up (starts the nodes that are off)"
    if cause.reason is Reason.NO_PRIMARY:
        return "./halab recover (gives the database a primary component)"
    return f"./halab logs {cause.node or topology.nodes[0].name} (shows what its services say)"
