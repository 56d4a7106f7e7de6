"""Why members have failed: the last error of each failing unit, and the drift of its node."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import replace

from halab import debug
from halab.access.console import plain
from halab.access.masking import Mask
from halab.components.model.topology import Topology
from halab.components.variant import Service
from halab.stack.connection import Connection
from halab.stack.connection.remote import RemoteError
from halab.status import errors
from halab.status.drift import Fix, compare, facts
from halab.status.model import DIAGNOSED, Diagnosis, Reason, Report, UnitError
from halab.status.polling.script import unit_of

_CLUSTER_UNITS = ("corosync", "pacemaker", "pacemaker_remote")
#: Drift that only repeats that a unit does not run.
_MERELY_STOPPED = ((Fix.START,), (Fix.RECOVER,))
_LONGEST_ERROR = 300


def suspects(report: Report, services: Iterable[Service] = Service) -> dict[str, list[str]]:
    """The failing units of each node that answers. The node of the first cause comes first."""
    silent = {node.name for node in report.nodes if node.problem}
    units: dict[str, list[str]] = {cause.node: [] for cause in report.causes}
    for node, unit in _failing(report, services):
        if node not in silent and unit not in units.setdefault(node, []):
            units[node].append(unit)
    return {node: failing for node, failing in units.items() if failing}


def _failing(report: Report, services: Iterable[Service]) -> Iterator[tuple[str, str]]:
    for service in report.services:
        for member in service.members:
            if member.reason in DIAGNOSED and not member.only_lacks_peers:
                yield member.node, member.unit or unit_of(service.service, services)
    for node in report.nodes:
        if node.reason in (Reason.CLUSTER_STOPPED, Reason.NODE_OFFLINE):
            yield from ((node.name, unit) for unit in _CLUSTER_UNITS)
        yield from ((node.name, unit.removesuffix(".service")) for unit in node.failed_units)


async def diagnosed(connection: Connection, report: Report, timeout: float) -> Report:
    """The report with a diagnosis of each node that has a failing unit, if it answers within `timeout` seconds."""
    if not (failing := suspects(report, connection.topology.stack.services)):
        return report
    topology, plan = connection.topology, connection.workspace.known_plan
    mask = Mask.of(connection.keys.secrets, plan)

    async def output(node: str, script: str) -> str:
        try:
            return (await connection.remote.execute(node, script, timeout=timeout)).stdout
        except RemoteError:
            debug.handled()
            return ""

    async def diagnose(node: str, units: Sequence[str]) -> Diagnosis:
        drift_script = facts.script(topology, plan, topology.node(node), with_cib=False)
        logs, drift = await asyncio.gather(output(node, errors.script(units)), output(node, drift_script))
        return diagnosis(topology, node, logs, drift, lambda line: _printable(mask, line))

    diagnoses = await asyncio.gather(*(diagnose(node, units) for node, units in failing.items()))
    return replace(report, diagnoses=tuple(diagnoses))


def diagnosis(topology: Topology, node: str, logs: str, drift: str, printable: Callable[[str], str]) -> Diagnosis:
    """From the outputs of the node's two scripts."""
    node_facts = facts.read(drift)
    differences = compare.of_node(topology, topology.node(node), node_facts) if node_facts else []
    edits = [difference for difference in differences if difference.fixes not in _MERELY_STOPPED]
    return Diagnosis(
        node,
        errors=tuple(UnitError(unit, printable(line)) for unit, line in errors.last_errors(logs).items()),
        drift=tuple(plain(edit.description) for edit in edits),
        repairable=any(edit.by_repair for edit in edits),
    )


def _printable(mask: Mask, line: str) -> str:
    """Masked before it is cut, which could leave half a secret."""
    return " ".join(mask.text(line).split())[:_LONGEST_ERROR]
