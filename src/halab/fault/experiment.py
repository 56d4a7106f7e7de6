"""Runs the catalog's faults, each as a scenario with the standard workloads and checkers."""

from __future__ import annotations

import random
import secrets
import threading
from collections.abc import Callable, Generator, Mapping, Sequence
from contextlib import ExitStack
from dataclasses import dataclass, field, replace
from typing import Any

from halab.admission import admission
from halab.api.cloud import Cloud
from halab.components.variant import Service
from halab.components.variant.problems import shown
from halab.debug import ignoring
from halab.errors import HalabError, RefusedError
from halab.fault import catalog, checkers, display, faults, hosts, result, workloads
from halab.fault.catalog.entry import Entry
from halab.fault.checkers import named
from halab.fault.history import History, Kind
from halab.fault.injection import Fault
from halab.fault.result import Result
from halab.fault.runner import Workload
from halab.fault.scenario import Scenario, prepare
from halab.fault.targets import Targets, fencing_cluster
from halab.fault.verdict import Checker, Report, Verdict, judge
from halab.fault.workloads.resources import KINDS, lifecycles
from halab.snapshot import golden
from halab.stack import hypervisors, provenance
from halab.stack.record import now
from halab.stack.workspace import Workspace
from halab.status import failures

#: Seconds, at least and at most, that clients have to find their way around a fault before an operator repairs it.
_LEAST, _MOST = 10.0, result.OPERATOR_PATIENCE
#: Seconds between two attempts at `recover`, and for a cloud to be healthy after its failure records were cleared.
_RECOVER, _CLEARED = 10.0, 60.0
MESSAGES = "rabbitmq: every message sent once is delivered once"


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
    entry = catalog.find(name)
    if lacking := entry.why_not(workspace.topology, hypervisors.expected_kind(workspace)):
        raise RefusedError(f"NAME: {name!r}: does not apply to stack {workspace.stack}: {lacking}")
    if node and node not in (victims := entry.victims(workspace.topology)):
        rule = f"one of {', '.join(victims)} is needed" if victims else f"{name} chooses its own victim"
        raise RefusedError(f"--node: {shown(node)}: {rule}")
    return entry


def run(
    cloud: Cloud, entries: Sequence[Entry], options: Options, say: Callable[[str], None]
) -> Generator[Result, None, None]:
    """Yields each result when it is stored, and ends after the first that is not ok."""
    options = replace(options, seed=secrets.randbelow(2**31)) if options.seed is None else options
    with ExitStack() as held:
        held.enter_context(admission.under_fault(cloud.workspace))
        if options.restore:
            _restore(cloud, options.restore)
        canary = None
        if cloud.topology.running(Service.COMPUTE):
            say("booting a canary instance (a quarter of an hour on emulated VMs)")
            canary = held.enter_context(workloads.canary(cloud))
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
    began, targets = now(), Targets(cloud, options.node)
    prepare(cloud)
    fault = entry.plan(targets, random.Random(options.seed))
    if options.confirmed and options.confirmed != str(fault):
        raise RefusedError(f"{entry.name}: no fault was injected: {options.confirmed!r} was confirmed, not '{fault}'")
    held = {node.name: targets.roles(node) for node in fault.nodes}
    load, commentary = standard_workloads(cloud, fault, canary), display.commentary(say)
    load |= lifecycles(cloud.topology) if canary and entry.lifecycles else {}
    if not entry.logins:
        del load["token"], load["login"], load["project"]
    with Scenario(cloud, load, seed=options.seed, progress=commentary, cancel=options.cancel) as scenario:
        observed = play(scenario, entry, fault, options.timeout)
    history = scenario.history
    judged = judge(history, standard_checkers(entry, load, tuple(held))).verdicts
    healthy = [serves_users(cloud)] if history.of(Kind.RECOVERED) else []
    report = Report((*judged, *observed, *verified(cloud), *healthy))
    if history.of(Kind.RECOVERED) and cloud.topology.clusters:
        # Pacemaker then probes those resources again, which the next fault must wait for.
        with ignoring(HalabError):
            cloud.connection.wait(failures.clear_history(cloud.workspace))
            cloud.wait_healthy(_CLEARED)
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
        _recover(scenario, deadline)
    scenario.wait_recovered(max(deadline - scenario.clock(), _LEAST))
    return observed


def _recover(scenario: Scenario, deadline: float) -> None:
    """Again and again, as an operator would, until the booting nodes answer."""
    while scenario.clock() < deadline:
        try:
            if (recovery := scenario.cloud.recover()).ok:
                scenario.note(Kind.OPERATOR, result.RECOVER)
                return
            problem = recovery.problem or "; ".join(recovery.health.troubles[:2])
        except HalabError as error:
            problem = str(error).splitlines()[0]
        scenario.note(Kind.UNHEALTHY, f"./halab recover failed: {problem}")
        scenario.sleep(_RECOVER)


def standard_workloads(cloud: Cloud, fault: Fault, canary: workloads.Canary | None = None) -> dict[str, Workload]:
    """The messaging probes run on a survivor and use a victim's RabbitMQ, if a victim has one."""
    keystone, counter = workloads.Keystone.of(cloud), workloads.SqlCounter()
    members = {member.name for member in cloud.topology.voters(Service.RABBITMQ)}
    victims = (*fault.nodes, *fault.suspects)
    broker = next((node for node in victims if node.name in members), None)
    load: dict[str, Workload] = {
        "ping": workloads.Pings(),
        "api": workloads.ApiRequests(keystone),
        "token": workloads.Tokens(keystone),
        "login": workloads.Logins(keystone),
        "listing": workloads.Listings(keystone),
        "project": workloads.ProjectUpdates(keystone),
        "database": workloads.SqlInserts(),
        "message": workloads.Messages(broker),
        "rpc": workloads.RpcCalls(broker, avoid=victims),
        "counter": counter,
        "reads": workloads.SqlReads(counter),
    }
    if canary:
        load |= {"instance": workloads.CanaryRequests(canary), "hosts": workloads.CanaryHosts(canary)}
        load |= {"disk": workloads.CanaryWrites(canary)} if canary.volume else {}
    return load


def standard_checkers(entry: Entry, load: Mapping[str, object], victims: Sequence[str] = ()) -> list[Checker]:
    found = {
        "the cloud recovers": checkers.recovered,
        "no VIP has two owners": checkers.single_vip_owner,
        "galera: no member lacks an acknowledged write": checkers.no_lost_writes("database"),
        "galera: no member has lost an update": checkers.no_lost_updates("counter"),
        "galera: no read is stale": checkers.no_stale_reads("reads", "counter"),
        MESSAGES: checkers.delivered_once("message"),
        # A watched command names no victims, and may end any daemon on any node.
        "no daemon crashes": checkers.no_crashes(*victims, fatal_only=not victims),
    }
    if not entry.may_fence:
        found["no node is fenced"] = checkers.nobody_fenced
    elif victims:
        found["no healthy node is fenced"] = checkers.only_fenced(*victims)
    if "project" in load:
        found["keystone: a change is read back"] = checkers.no_stale_resources("project")
    if "instance" in load:
        survived = checkers.instance_survived("instance", "hosts")
        found["nova: the instance answers, and rebooted only if its compute was lost"] = survived
        found["nova: no two computes ran the instance at once"] = checkers.single_instance_host("hosts")
    if "disk" in load:
        found["ceph: no block that the instance synced is lost"] = checkers.no_lost_blocks("disk")
    return [named(name, checker) for name, checker in found.items()]


def serves_users(cloud: Cloud) -> Verdict:
    """The health checks of a scenario spare its probes, and so leave out a user's logins and the catalog."""
    name = "status: a user's requests work on every member"
    try:
        cloud.wait_healthy(cloud.connection.kind.paced(_CLEARED, emulated=10 * _CLEARED))
    except HalabError as error:
        return Verdict(False, " ".join(str(error).split()), name)
    return Verdict(True, "", name)


def verified(cloud: Cloud) -> list[Verdict]:
    """Whether the database and the queue are whole again."""
    try:
        with Cloud(cloud.workspace) as quiet:
            found = quiet.verify(only=("database", "messaging")).findings
    except HalabError as error:
        return [Verdict(None, str(error), "galera and rabbitmq are verified")]
    return [Verdict(finding.ok, finding.evidence, finding.check) for finding in found]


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
