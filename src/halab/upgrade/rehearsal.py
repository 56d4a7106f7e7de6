"""A rehearsal from its first check to its stored result."""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import ExitStack
from dataclasses import asdict, dataclass, replace
from itertools import chain
from pathlib import Path

from halab.admission import admission
from halab.api.cloud import Cloud
from halab.api.inputs import translated
from halab.components.services import openstack
from halab.components.upgrade.steps import by_phase
from halab.components.variant import Service
from halab.errors import RefusedError
from halab.fault import additions, checkers, experiment, standard, workloads
from halab.fault.injection import Fault
from halab.fault.runner import Workload
from halab.fault.verdict import Checker, Report, judge
from halab.fault.workloads.resources import KINDS, lifecycles
from halab.host.files import write_json
from halab.screen.progress import Reporter
from halab.stack import image, provenance, upgrades
from halab.stack.record import now
from halab.stack.workspace import Workspace
from halab.status import upgrading
from halab.upgrade import checks, findings, points, target, way_back
from halab.upgrade.findings import Rehearsal
from halab.upgrade.scenario import PlannedFault, UpgradeScenario

#: The APIs that the standard probes do not ask.
_FURTHER_APIS = (openstack.PLACEMENT, openstack.NEUTRON, openstack.CINDER, openstack.NOVA)
#: The workloads that create ports, volumes and servers get intervals and timeouts that are this many times as long.
_SPACING = 4


@dataclass(frozen=True, slots=True)
class _Plan:
    """What a rehearsal will do, once its arguments are checked."""

    #: The stack with the new release.
    wanted: Workspace
    #: The name of the step after which the upgrade stops; "" if it runs to its end.
    stop_after: str
    fault: PlannedFault | None

    @property
    def up_arguments(self) -> tuple[str, ...]:
        return ("--until", self.stop_after) if self.stop_after else ()


@translated()
def rehearse(
    cloud: Cloud,
    release: str,
    *,
    until: str = "",
    fault: str = "",
    at: str = "",
    snapshot: bool = True,
    timeout: float = 1800.0,
) -> Rehearsal:
    """Upgrade the cloud under probes, as `halab upgrade` does, and set the key `release` in its stack file.

    `until` and `at` are a phase or PROJECT.mixed. `timeout`: seconds for the cloud to be healthy after the fault, and
    at the end. Raises RefusedError before anything is changed. An upgrade that fails gives the verdict "fail".
    """
    release = str(release)
    plan = _plan(cloud.workspace, release, until, fault, at)
    reporter = cloud.reporter
    with ExitStack() as held:
        held.enter_context(admission.under_fault(cloud.workspace))
        upgrading.require_healthy(plan.wanted, cloud.workspace, cloud.workspace.resources())
        image.ensure_release(plan.wanted.topology, reporter.console)
        saved = _snapshot(cloud, plan.wanted, reporter) if snapshot else ""
        canary = None
        if cloud.topology.running(Service.COMPUTE):
            reporter.say("booting a canary instance")
            canary = held.enter_context(workloads.canary(cloud))
            if plan.fault:
                plan = replace(plan, fault=replace(plan.fault, canary=canary))
        load = _workloads(cloud, plan.fault, canary)
        result = _measure(cloud, plan, load, timeout)
    result = replace(result, until=until, fault=fault, at=at, snapshot=saved)
    write_json(path(cloud.workspace, result), asdict(result))
    return result


def path(workspace: Workspace, result: Rehearsal) -> Path:
    """The file in which this result is stored."""
    stamp = result.began.replace("-", "").replace(":", "")
    return workspace.state / "upgrades" / workspace.stack / f"{stamp}.json"


def _plan(deployed: Workspace, release: str, until: str, fault: str, at: str) -> _Plan:
    """Check the arguments against the steps that the upgrade has left to run. Raises RefusedError."""
    wanted = target.wanted(deployed, release)
    phases = by_phase(wanted.plan)
    known_points = points.points(phases)
    all_steps = [step.name for step in chain.from_iterable(phases.values())]
    last_step = all_steps[-1]
    if until:
        last_step = points.find("--until", until, known_points).last
    asked_steps = all_steps[: all_steps.index(last_step) + 1]
    done = upgrades.done(wanted.topology, wanted.resources())
    left = [name for name in asked_steps if name not in done]
    if not left:
        raise RefusedError(f"--until: {until}: the upgrade is past that point")
    if bool(fault) != bool(at):
        raise RefusedError(f"--fault and --at: only {fault or at!r} is given; each needs the other")
    planned_fault = None
    if fault:
        entry = experiment.applicable(deployed, fault)
        point = points.find("--at", at, known_points)
        if point.before not in left:
            raise RefusedError(f"--at: {at}: this run goes from {left[0]} to {left[-1]}, and does not come by there")
        planned_fault = PlannedFault(entry, point.before)
    stop_after = "" if last_step == all_steps[-1] else last_step
    return _Plan(wanted, stop_after, planned_fault)


def _snapshot(cloud: Cloud, wanted: Workspace, reporter: Reporter) -> str:
    """Save the snapshot that is the way back, and return its name.

    An upgrade that is continued saves none: it returns the name of the snapshot from before its start, or "".
    """
    release = wanted.topology.stack.release
    is_continued = wanted.topology.stack.history == cloud.topology.stack.history
    if is_continued:
        earlier = way_back.latest(cloud, release)
        return earlier.name if earlier else ""
    reporter.say("saving a snapshot as the way back (--no-snapshot skips this)")
    name = way_back.save(cloud, release)
    cloud.wait_healthy()
    return name


def _workloads(cloud: Cloud, fault: PlannedFault | None, canary: workloads.Canary | None) -> dict[str, Workload]:
    """The standard probes, a listing of each further API, and with computes the creation of resources."""
    # The fault's victims are chosen only when it is due, so the messaging probes cannot keep away from them.
    load = standard.clients(cloud, canary=canary)
    keystone = workloads.Keystone.of(cloud)
    for api in _FURTHER_APIS:
        if cloud.topology.running(api.service):
            load[str(api.service)] = workloads.ApiListings(api, keystone)
    if canary and (fault is None or fault.entry.lifecycles):
        for kind, workload in lifecycles(cloud.topology).items():
            load[kind] = _slowed_down(workload)
    return load


def _slowed_down(workload: Workload) -> Workload:
    """The workload with longer intervals and timeouts.

    An upgrade keeps a small host busy by itself, and what counts here is whether a resource is created at all.
    """
    workload.interval *= _SPACING
    workload.timeout *= _SPACING
    return workload


def _measure(cloud: Cloud, plan: _Plan, load: Mapping[str, Workload], timeout: float) -> Rehearsal:
    """Run the upgrade under the workloads, and judge it. The caller fills in its own arguments and the snapshot."""
    began = now()
    previous, build = plan.wanted.topology.stack.history[-2:]
    older_token = checks.OlderToken.take(cloud)
    log = cloud.workspace.new_log("upgrade")
    cloud.reporter.say(f"upgrading {cloud.name} from {previous.name} to {build.name} under {len(load)} workloads")
    nova_steps = by_phase(plan.wanted.plan).get(Service.NOVA, ())
    server_steps = points.with_mixed_computes(nova_steps)
    with UpgradeScenario(cloud, load, plan.fault, server_steps, cloud.reporter.say) as scenario:
        target.write_release(cloud.workspace, build.release)
        scenario.perform(plan.up_arguments, log, timeout)
    cloud.follow_file()

    history = scenario.history
    timeline = scenario.timeline
    phases = findings.phases(history, timeline)
    failed_phase = findings.first_failed(phases)
    releases = checks.running_releases(cloud)
    verdicts = [findings.verdict(phases), *scenario.observed]
    if not timeline.failures:
        own_checkers = _checkers(load, plan.fault, scenario.fault)
        added_checkers = additions.of(cloud.workspace).checkers
        verdicts += judge(history, [*own_checkers, *added_checkers]).verdicts
        verdicts += older_token.verdicts(cloud)
        verdicts.append(standard.serves_users(cloud))
        if not plan.stop_after:
            verdicts.append(checks.only(build.release, releases))
    report = Report(tuple(verdicts))
    summary = experiment.findings(history, report)
    return Rehearsal(
        stack=cloud.name,
        began=began,
        previous=previous.name,
        release=build.name,
        verdict=report.state,
        ok=report.ok,
        failed_phase=failed_phase.name if failed_phase else "",
        problem=summary["problem"],
        until="",
        fault="",
        at="",
        seconds=phases[-1].began,
        phases=phases,
        lost=findings.total_lost(phases),
        missed=findings.missed(history, timeline),
        checks=summary["checks"],
        releases=releases,
        fenced=tuple(history.fenced),
        snapshot="",
        history=str(scenario.path),
        log=str(log),
        host=provenance.host(),
    )


def _checkers(load: Mapping[str, Workload], planned: PlannedFault | None, injected: Fault | None) -> list[Checker]:
    """The standard checkers. Without a fault, no node may be fenced and no resource may be stuck."""
    if planned and injected:
        victims = [node.name for node in injected.nodes]
        return standard.checks(load, victims, may_fence=planned.entry.may_fence)
    chosen = standard.checks(load, may_fence=False)
    if kinds := [kind for kind in KINDS if kind in load]:
        chosen.append(checkers.named("no port, volume or server is stuck", checkers.nothing_stuck(*kinds)))
    return chosen
