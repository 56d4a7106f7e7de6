"""A rehearsal from its first check to its stored result."""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import ExitStack
from dataclasses import asdict, dataclass, replace
from pathlib import Path

from halab.admission import admission
from halab.api.cloud import Cloud
from halab.api.inputs import translated
from halab.components.services import openstack
from halab.components.upgrade.steps import by_phase
from halab.components.variant import Service
from halab.errors import RefusedError
from halab.fault import checkers, experiment, standard, workloads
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
from halab.upgrade.performance import Performance, Trouble

#: The APIs that the standard probes do not ask.
_FURTHER_APIS = (openstack.PLACEMENT, openstack.NEUTRON, openstack.CINDER, openstack.NOVA)
#: The factor for the intervals and timeouts of the ports, volumes and servers.
_SPACING = 4


@dataclass(frozen=True, slots=True)
class _Plan:
    wanted: Workspace
    #: For `halab up`.
    arguments: tuple[str, ...]
    trouble: Trouble | None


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
            plan = replace(plan, trouble=plan.trouble and replace(plan.trouble, canary=canary))
        result = _measure(cloud, plan, _workloads(cloud, plan.trouble, canary), timeout)
    result = replace(result, until=until, fault=fault, at=at, snapshot=saved)
    write_json(path(cloud.workspace, result), asdict(result))
    return result


def path(workspace: Workspace, result: Rehearsal) -> Path:
    stamp = result.began.replace("-", "").replace(":", "")
    return workspace.state / "upgrades" / workspace.stack / f"{stamp}.json"


def _plan(deployed: Workspace, release: str, until: str, fault: str, at: str) -> _Plan:
    """Raises RefusedError."""
    wanted = target.wanted(deployed, release)
    phases = by_phase(wanted.plan)
    known = points.points(phases)
    order = [step.name for steps in phases.values() for step in steps]
    last = points.find("--until", until, known).last if until else order[-1]
    done = upgrades.done(wanted.topology, wanted.resources())
    left = [name for name in order[: order.index(last) + 1] if name not in done]
    if not left:
        raise RefusedError(f"--until: {until}: the upgrade is past that point")
    if bool(fault) != bool(at):
        raise RefusedError(f"--fault and --at: only {fault or at!r} is given; each needs the other")
    trouble = None
    if fault:
        trouble = Trouble(experiment.applicable(deployed, fault), points.find("--at", at, known).before)
        if trouble.before not in left:
            raise RefusedError(f"--at: {at}: this run goes from {left[0]} to {left[-1]}, and does not come by there")
    return _Plan(wanted, ("--until", last) if last != order[-1] else (), trouble)


def _snapshot(cloud: Cloud, wanted: Workspace, reporter: Reporter) -> str:
    """An upgrade that is continued has its snapshot from before."""
    release = wanted.topology.stack.release
    if wanted.topology.stack.history == cloud.topology.stack.history:
        earlier = way_back.latest(cloud, release)
        return earlier.name if earlier else ""
    reporter.say("saving a snapshot as the way back (--no-snapshot skips this)")
    name = way_back.save(cloud, release)
    cloud.wait_healthy()
    return name


def _workloads(cloud: Cloud, trouble: Trouble | None, canary: workloads.Canary | None) -> dict[str, Workload]:
    """The fault's victims are chosen when it is due, so the messaging probes cannot keep away from them."""
    load = standard.clients(cloud, canary=canary)
    keystone = workloads.Keystone.of(cloud)
    for api in _FURTHER_APIS:
        if cloud.topology.running(api.service):
            load[str(api.service)] = workloads.ApiListings(api, keystone)
    if canary and (trouble is None or trouble.entry.lifecycles):
        load |= {kind: _spaced_out(workload) for kind, workload in lifecycles(cloud.topology).items()}
    return load


def _spaced_out(workload: Workload) -> Workload:
    """An upgrade keeps a small host busy by itself, and what counts here is whether a resource is created at all."""
    workload.interval *= _SPACING
    workload.timeout *= _SPACING
    return workload


def _measure(cloud: Cloud, plan: _Plan, load: Mapping[str, Workload], timeout: float) -> Rehearsal:
    began = now()
    previous, build = plan.wanted.topology.stack.history[-2:]
    older_token = checks.OlderToken.take(cloud)
    log = cloud.workspace.new_log("upgrade")
    cloud.reporter.say(f"upgrading {cloud.name} from {previous.name} to {build.name} under {len(load)} workloads")
    with_server = points.with_mixed_computes(by_phase(plan.wanted.plan).get(Service.NOVA, ()))
    with Performance(cloud, load, plan.trouble, with_server, cloud.reporter.say) as performance:
        target.write_release(cloud.workspace, build.release)
        performance.perform(plan.arguments, log, timeout)
    cloud.follow_file()
    history = performance.history
    course = performance.course
    phases = findings.phases(history, course)
    releases = checks.running_releases(cloud)
    verdicts = [findings.verdict(phases), *performance.observed]
    if not course.failures:
        verdicts += judge(history, _checkers(load, plan.trouble, performance.fault)).verdicts
        verdicts += [*older_token.verdicts(cloud), standard.serves_users(cloud)]
        verdicts += [] if plan.arguments else [checks.only(build.release, releases)]
    report = Report(tuple(verdicts))
    summary = experiment.findings(history, report)
    return Rehearsal(
        stack=cloud.name,
        began=began,
        previous=previous.name,
        release=build.name,
        verdict=report.state,
        ok=report.ok,
        failed_phase=next((phase.name for phase in phases if phase.problem), ""),
        problem=summary["problem"],
        until="",
        fault="",
        at="",
        seconds=phases[-1].began,
        phases=phases,
        lost={probe: round(sum(phase.lost[probe] for phase in phases), 2) for probe in phases[0].lost},
        missed=findings.missed(history, course),
        checks=summary["checks"],
        releases=releases,
        fenced=tuple(history.fenced),
        snapshot="",
        history=str(performance.path),
        log=str(log),
        host=provenance.host(),
    )


def _checkers(load: Mapping[str, Workload], trouble: Trouble | None, fault: Fault | None) -> list[Checker]:
    if trouble and fault:
        return standard.checks(load, [node.name for node in fault.nodes], may_fence=trouble.entry.may_fence)
    chosen = standard.checks(load, may_fence=False)
    if kinds := [kind for kind in KINDS if kind in load]:
        chosen.append(checkers.named("no port, volume or server is stuck", checkers.nothing_stuck(*kinds)))
    return chosen
