"""Runs the catalog's faults, each as a scenario with the standard workloads and checkers."""

from __future__ import annotations

import random
import secrets
import threading
from collections.abc import Callable, Generator, Sequence
from contextlib import ExitStack
from dataclasses import dataclass, field, replace
from typing import Any

from halab.admission import admission
from halab.api.cloud import Cloud
from halab.components.variant import Service
from halab.components.variant.problems import shown
from halab.errors import HalabError, RefusedError
from halab.fault import additions, catalog, checkers, display, faults, hosts, result, standard, workloads
from halab.fault.catalog.entry import Entry
from halab.fault.history import History, Kind
from halab.fault.injection import Fault
from halab.fault.result import Result
from halab.fault.scenario import Scenario, prepare
from halab.fault.targets import Targets, fencing_cluster
from halab.fault.verdict import Report, Verdict, judge
from halab.fault.workloads.canary import separate
from halab.fault.workloads.resources import KINDS, lifecycles
from halab.snapshot import golden
from halab.stack import hypervisors, provenance
from halab.stack.record import now
from halab.stack.workspace import Workspace

#: Seconds, at least and at most, that clients have to find their way around a fault before an operator repairs it.
_LEAST, _MOST = 10.0, result.OPERATOR_PATIENCE


@dataclass(frozen=True, slots=True)
class Options:
    """`restore`: the snapshot to begin with, or "" for the cloud as it is. `timeout`: seconds from the injection until
    the cloud must be healthy. `confirmed`: the description of the only injection that is allowed, if any. `node`:
    the victim, for a fault that lets the user choose."""

    restore: str = "golden"
    seed: int | None = None
    timeout: float = 1800.0
    confirmed: str = ""
    cancel: threading.Event = field(default_factory=threading.Event)
    node: str = ""


def applicable(workspace: Workspace, name: str, node: str = "") -> Entry:
    """Raises RefusedError for a fault that does not exist, does not apply to the stack, or cannot hit that node."""
    entry = catalog.find(name, among=additions.of(workspace).catalog)
    if lacking := entry.why_not(workspace.topology, hypervisors.expected_kind(workspace)):
        raise RefusedError(f"NAME: {name!r}: does not apply to stack {workspace.stack}: {lacking}")
    if node and node not in (victims := entry.victims(workspace.topology)):
        rule = f"one of {', '.join(victims)} is needed" if victims else f"{name} chooses its own victim"
        raise RefusedError(f"--node: {shown(node)}: {rule}")
    return entry


def run(cloud: Cloud, entries: Sequence[Entry], options: Options, say: Callable[[str], None]) -> Generator[Result]:
    """Yields each result when it is stored, and ends after the first that is not ok."""
    options = replace(options, seed=secrets.randbelow(2**31)) if options.seed is None else options
    with ExitStack() as held:
        held.enter_context(admission.under_fault(cloud.workspace))
        if options.restore:
            _restore(cloud, options.restore)
        canary = None
        if cloud.topology.running(Service.COMPUTE):
            say("booting a canary instance (a quarter of an hour on emulated VMs)")
            canary = held.enter_context(workloads.canary(cloud, peer=True))
        for entry in entries:
            say(f"{entry.name}: {entry.does}; seed {options.seed}")
            found = _run(cloud, entry, options, canary, say)
            result.write(cloud.workspace, found)
            yield found
            if not found.ok:
                return


def _restore(cloud: Cloud, snapshot: str) -> None:
    try:
        cloud.restore(snapshot)
    except HalabError as error:
        advice = "Restore failed; no fault was injected. --no-restore takes the cloud as it is"
        raise (RefusedError if isinstance(error, RefusedError) else HalabError)(f"{error}\n{advice}") from None


def _run(
    cloud: Cloud, entry: Entry, options: Options, canary: workloads.Canary | None, say: Callable[[str], None]
) -> Result:
    began, targets = now(), Targets(cloud, options.node, canary)
    added_checkers = additions.of(cloud.workspace).checkers
    prepare(cloud)
    if canary:
        separate(cloud, canary)
    fault = entry.plan(targets, random.Random(options.seed))
    # It was confirmed before there was a canary.
    if options.confirmed and options.confirmed != str(
        entry.plan(Targets(cloud, options.node), random.Random(options.seed))
    ):
        raise RefusedError(f"{entry.name}: no fault was injected: {options.confirmed!r} was confirmed, not '{fault}'")
    held = {node.name: targets.roles(node) for node in fault.nodes}
    load, commentary = standard.clients(cloud, (*fault.nodes, *fault.suspects), canary), display.commentary(say)
    load |= lifecycles(cloud.topology) if canary and entry.lifecycles else {}
    if not entry.logins:
        del load["token"], load["login"], load["project"]
    with Scenario(cloud, load, seed=options.seed, progress=commentary, cancel=options.cancel) as scenario:
        observed = play(scenario, entry, fault, options.timeout)
    history = scenario.history
    own_checkers = standard.checks(load, tuple(held), may_fence=entry.may_fence)
    judged = judge(history, [*own_checkers, *added_checkers]).verdicts
    healthy = [standard.serves_users(cloud)] if history.of(Kind.RECOVERED) else []
    report = Report((*judged, *observed, *standard.verified(cloud), *healthy))
    if history.of(Kind.RECOVERED):
        standard.clear_failures(cloud)
    workspace = cloud.workspace
    kind = cloud.connection.kind
    return Result(
        fault=entry.name,
        stack=cloud.name,
        variant=str(cloud.topology.stack.variant),
        began=began,
        seed=scenario.seed,
        victims=tuple(held),
        held=held,
        goals=dict(entry.goals(cloud.topology)),
        probe_limit=load["api"].pace(cloud).timeout,
        accelerator=kind.value,
        host=provenance.host(),
        versions=provenance.versions(workspace),
        key=golden.known_key(workspace)[:12],
        limitation=entry.limitation(kind),
        history=str(scenario.path),
        profile=str(cloud.topology.timing.profile),
        **result.deployed(workspace),
        **result.timeline(history),
        **result.explanation(history),
        **findings(history, report),
    )


def play(scenario: Scenario, entry: Entry, fault: Fault, timeout: float) -> list[Verdict]:
    """Inject the fault, keep it for as long as the entry says, do an operator's work, and wait for the recovery.

    Returns the verdicts that were reached while the fault lasted.
    """
    cloud, deadline, observed = scenario.cloud, scenario.clock() + timeout, list[Verdict]()
    fenced = [node for node in fault.nodes if fencing_cluster(cloud, node)]

    def give_clients_time() -> None:
        scenario.sleep(_LEAST)
        scenario.wait(lambda: not scenario.failing(), _MOST - _LEAST)

    with ExitStack() as active:
        if entry.without_fencing:
            disabled = active.enter_context(scenario.inject(faults.DisableFencing(fault.nodes[0])))
        injection = active.enter_context(scenario.inject(fault))
        if entry.without_fencing:
            scenario.sleep(entry.without_fencing)
            disabled.undo()
        if isinstance(fault, hosts.HostCut):
            observed = hosts.attend(scenario, fault, deadline)
        elif entry.lasts is not None:
            scenario.sleep(entry.lasts)
            scenario.wait(lambda: not scenario.failing(), entry.until_steady - entry.lasts)
        else:
            if not scenario.wait(lambda: all(map(scenario.restarted, fenced)), deadline - scenario.clock()):
                waiting = ", ".join(node.name for node in fenced if not scenario.restarted(node))
                scenario.note(Kind.TIMEOUT, f"waited {timeout:.0f} s for the fencing of {waiting}")
                return observed
            if len(fenced) < len(fault.nodes):
                give_clients_time()
    if entry.lasts is None and len(fenced) < len(fault.nodes):
        scenario.note(Kind.OPERATOR, "; ".join(injection.repairs) or "the fault was removed")
    if entry.cold_start and not fenced:
        give_clients_time()
        standard.operate(scenario, deadline - scenario.clock())
    scenario.wait_recovered(max(deadline - scenario.clock(), _LEAST))
    return observed


def findings(history: History, report: Report) -> dict[str, Any]:
    """The fields of a result that tell what the checkers found."""
    database, read = history["database"], [track for track in history.tracks.values() if not track.final_error]
    lost = set[int]().union(*checkers.lost_writes(database).values()) if database in read else set()
    problems = [verdict for state in ("fail", "unknown") for verdict in report.verdicts if verdict.state == state]
    return {
        "ok": report.ok,
        "verdict": report.state,
        "problem": "; ".join(map(str, problems)),
        "checks": tuple(
            {"check": one.name, "ok": one.state == "pass", "verdict": one.state, "evidence": str(one.evidence)}
            for one in report.verdicts
        ),
        "acknowledged": len(database.ok),
        "lost": len(lost),
        "stuck": tuple(resource for track in read if track.name in KINDS for resource in track.final),
    }
