"""What `halab recover` shows: what each member says of itself, and what follows from it."""

from __future__ import annotations

from rich.console import Group, RenderableType
from rich.table import Table
from rich.text import Text

from halab.components.model.topology import Topology
from halab.components.variant import Service
from halab.recover import Database, Decision, Queue, What
from halab.recover.carry_out import Seen
from halab.screen.model import table
from halab.status import Reason, Report

_ABSENT = (Reason.STANDBY, Reason.MAINTENANCE, Reason.CLUSTER_STOPPED, Reason.NODE_OFFLINE)
_WORDS = {
    What.NOTHING: "all members are up",
    What.JOIN: "these members rejoin",
    What.FIRST: "{first} first",
    What.FORCE: "{first} first, by force",
    What.TOGETHER: "all at once",
    What.REFUSE: "cannot decide without --trust",
}


def seen_table(seen: Seen) -> Table:
    shown = table("member", "unit", "says")
    for database in seen.databases:
        shown.add_row(f"galera {database.node}", database.unit, database.problem or _database(database))
    for queue in seen.queues:
        shown.add_row(f"rabbitmq {queue.node}", queue.unit, queue.problem or _queue(queue))
    return shown


def _database(member: Database) -> str:
    if not member.member:
        return "was never in the cluster"
    at = f"history {member.uuid or 'none'} at {'?' if member.position is None else member.position}"
    if member.component:
        return f"{member.component}, {member.state}; {at}"
    return at + ("; the last to leave" if member.last else "")


def _queue(member: Queue) -> str:
    if member.listens or member.pauses:
        return "runs" if member.listens else "pauses without a majority"
    if not member.members:
        return "was never in the cluster"
    return f"stopped no later than {', '.join(sorted(member.later))}" if member.later else "was the last to stop"


def awaited(topology: Topology, report: Report) -> list[str]:
    """A line for each service of Pacemaker's that no member serves, with the members that its cluster lacks."""
    absent = {node.name: node.state for node in report.nodes if node.problem or node.reason in _ABSENT}
    lines = []
    for service in (Service.GALERA, Service.RABBITMQ):
        if topology.managed(service) and not report.serving(service):
            names = [f"{node.name} ({absent[node.name]})" for node in topology.running(service) if node.name in absent]
            lines.append(
                f"{service}: no member serves" + (f"; Pacemaker waits for {', '.join(names)}" if names else "")
            )
    return lines


def decision_lines(service: str, decision: Decision) -> RenderableType:
    """The decision and its reasons."""
    head = _WORDS[decision.what].format(first=decision.first)
    if decision.then and decision.what is not What.TOGETHER:
        head += f": {', '.join(decision.then)}" if decision.what is What.JOIN else f", then {', '.join(decision.then)}"
    style = "bold red" if decision.what is What.REFUSE else "bold"
    return Group(Text(f"{service}: {head}", style=style), *(Text(f"  because {why}") for why in decision.why))
