"""The screen of `halab status`."""

from __future__ import annotations

from rich.console import Group, RenderableType
from rich.text import Text

from halab.screen.model import table
from halab.screen.text import duration
from halab.status.assessment import stuck
from halab.status.model import Health, Member, Report, ServiceLine

_STYLES = {Health.HEALTHY: "green", Health.DEGRADED: "yellow", Health.FAILED: "bold red", Health.UNKNOWN: "magenta"}
#: How many troubles are listed under the verdict; the tables have the others.
_LISTED = 8


def _word(word: str, health: Health) -> Text:
    return Text(word, style=_STYLES[health])


def _members(members: tuple[Member, ...]) -> Text:
    """Members in the same state share a line."""
    groups: dict[tuple[str, Health], list[str]] = {}
    for member in members:
        groups.setdefault((member.state, member.health), []).append(member.node)
    return Text("\n").join(Text.assemble(f"{', '.join(nodes)}: ", _word(*key)) for key, nodes in groups.items())


def _releases(line: ServiceLine) -> str:
    if len(line.releases) < 2:
        return "".join(line.releases)
    return "\n".join(f"{release} on {', '.join(nodes)}" for release, nodes in line.releases.items())


def screen(report: Report) -> RenderableType:
    placed = any(node.host for node in report.nodes)
    host_column = ["host"] if placed else []
    nodes = table("node", *host_column, "health", "power", "cluster", "up")
    for node in report.nodes:
        up = "" if node.up is None else duration(node.up)
        host = [node.host] if placed else []
        nodes.add_row(node.name, *host, _word(node.health, node.health), node.vm, node.cluster, up)
    vips = table("VIP", "health", "address", "held by")
    for vip in report.vips:
        vips.add_row(vip.name, _word(vip.health, vip.health), vip.address, vip.owner)
    services = table("service", "health", "run by", "release", "members", "")
    for line in report.services:
        health = _word(line.health, line.health)
        services.add_row(line.service, health, line.how, _releases(line), _members(line.members), line.note)
    parts: list[RenderableType] = [nodes, "", vips, "", services]
    if report.fencing:
        fencing = table("fence target", "devices", "state", "last fence test")
        for one in report.fencing:
            proof = f"{one.proof:.1f} s" if one.proof is not None else Text("never", style="yellow")
            fencing.add_row(one.target, str(one.devices), _word(one.state, one.health), proof)
        parts += ["", fencing]
    parts += ["", *(Text(f"cluster {line}") for line in report.clusters)]
    parts += [Text(f"history: {line}", style="dim") for line in report.history]
    parts += [Text(f"known limitation, {one.name}: {one.text}", style="dim") for one in report.limits]
    parts += [Text(f"warning: {line}", style="yellow") for line in report.warnings]
    parts += [Text(line, style="yellow") for line in stuck.lines(report.stuck)]
    parts += [Text(f"full: {line}", style="yellow") for line in report.full]
    parts.append(_word(verdict(report), report.health))
    troubles = report.troubles
    listed = [*troubles[:_LISTED], *(text for text in troubles[_LISTED:] if text in {p.text for p in report.problems})]
    parts += [Text(f"  {text}") for text in listed]
    if len(troubles) > len(listed):
        parts.append(Text(f"  and {len(troubles) - len(listed)} more, which --json lists"))
    parts += [Text(f"  {line}") for line in report.explanations]
    return Group(*parts)


def verdict(report: Report) -> str:
    if report.health is Health.UNKNOWN:
        return f"the health of {report.stack} is unknown"
    return f"{report.stack} {'has' if report.health is Health.FAILED else 'is'} {report.health}"
