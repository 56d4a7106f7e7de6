"""Bring a stack up: check the host, build the images, start the hypervisor, run the program, verify the cloud."""

from __future__ import annotations

import os
import time
from collections.abc import Callable
from dataclasses import dataclass, field, replace

from halab.admission import admission, doctor, hosts, impact, moves, sharing
from halab.components import naming
from halab.components.hosts import machines
from halab.components.variant import stack_file
from halab.components.variant.problems import did_you_mean, shown
from halab.embedded.engine.events import Event, Summary
from halab.errors import HalabError, RefusedError
from halab.screen.progress import Reporter
from halab.snapshot import golden
from halab.stack import consistency, cpu, engines, hypervisors, image, networks, nodes, startup, undo
from halab.stack.connection import Connection, network
from halab.stack.deployed import Deployed
from halab.stack.engines import config
from halab.stack.engines.embedded import Embedded
from halab.stack.own import ineffective
from halab.stack.power import Power
from halab.stack.record import STOPPED, outputs_in
from halab.stack.timing import CpuTime, History, RunTimes, dependencies, spent
from halab.stack.workspace import DERIVED, Record, Workspace, now, write_json
from halab.status import resume, waiting
from halab.status.drift import command as drift
from halab.up import holdings, leave, repair, resets, stop
from halab.up.acceptance import accept
from halab.up.boots import Boots, boot_order
from halab.up.display import RunDisplay
from halab.up.options import UpOptions
from halab.up.progress import Progress, work
from halab.up.report import Accepted, Built, Parts, UpResult, note_times, tell


def run(
    workspace: Workspace, options: UpOptions, reporter: Reporter, admitted: Callable[[], None] = lambda: None
) -> UpResult:
    """`admitted` is called when the stack is locked, before anything of it is created."""
    parts = Parts()
    try:
        workspace = workspace.with_contents()
    except RefusedError as error:
        if not (workspace.text.startswith(DERIVED) and (workspace.paths.root / STOPPED).exists()):
            raise
        # An imported cloud names files that this host lacks, and nothing else would start it again.
        stop.start(workspace.as_deployed(), reporter, overcommit=options.overcommit)
        raise HalabError(f"{error}\n{workspace.stack} was started as it was; no change was applied") from None
    targets = options.only or _targets(workspace, options.until)
    containers = options.engine != "cli" or engines.has_plugins(workspace.project)
    if not containers and workspace.topology.stack.hypervisor.domain_type == nodes.CONTAINERS:
        raise RefusedError(f"--engine cli: {engines.NO_PLUGINS}; use --engine embedded")
    engines.choose(options.engine, nodes.expected(workspace) if containers else "")
    hypervisor = hypervisors.choose(workspace, containers=containers)
    consistency.require(workspace, embedded=hypervisor.embedded)
    with parts.timed("host"):
        moves.require(workspace)
        hosts.require(workspace, overcommit=options.overcommit)
        room = admission.refuse(
            workspace, hypervisor.name, admission.emulates(workspace), overcommit=options.overcommit
        )
        for line in (*config.notes(workspace.file), *room):
            reporter.warn(line, "note: ")
        if workspace.text.startswith(DERIVED) and stack_file(workspace.project, workspace.stack).exists():
            reporter.say(f"{workspace.stack} came from Python or an import: its stack file is {workspace.description}")
        if options.doctor:
            doctor.require(workspace, hypervisor, options.install, reporter.console)
        # The doctor has found out whether KVM works, which may change the hypervisor.
        kind = nodes.choose(workspace, containers=containers)
        checked, hypervisor = hypervisor, hypervisors.choose(workspace, containers=kind.domain_type == nodes.CONTAINERS)
        if options.doctor and hypervisor.embedded != checked.embedded:
            doctor.require(workspace, hypervisor, options.install, reporter.console)
    engine = engines.choose(options.engine, kind.domain_type)
    workspace = workspace.timed(kind.domain_type).sized(kind.domain_type)
    for line in ineffective.warnings(workspace.topology):
        reporter.warn(line, "warning: ")
    if options.doctor and not hypervisor.embedded:
        sharing.require(workspace, hypervisor.uri, engine.name)
    reporter.say(f"{engine}\n{hypervisor}\n{kind}\ntimers: {workspace.topology.timing.profile}")
    before = replace(workspace, topology=workspace.as_deployed().topology if workspace.record() else workspace.topology)
    emulated, overcommit = kind.domain_type == nodes.EMULATED, options.overcommit
    with admission.admitted(workspace, hypervisor.name, engine.name, emulated, overcommit=overcommit, first=admitted):
        workspace.note(nodes=kind.why)
        return _Up(workspace, before, options, reporter, engine, hypervisor, kind.domain_type, targets, parts).run()


def _targets(workspace: Workspace, until: tuple[str, ...]) -> tuple[str, ...]:
    """The engine's targets: the steps of `until`, their dependencies, and every node. Raises RefusedError."""
    if not until:
        return ()
    plan = workspace.plan
    for name in until:
        if name not in plan.by_name:
            near = did_you_mean(name, plan.by_name)
            raise RefusedError(f"--until: {shown(name)}: no such step; {near}see ./halab graph --kind steps")
    needed = {*until, *(before for name in until for before in plan.ancestors(name))}
    stages = {plan.by_name[name].stage for name in needed}
    router = ["egress-router"] if workspace.topology.stack.networks.egress else []
    attached = [f"host.attach@{machine.name}" for machine in machines(workspace.topology)]
    attached += ["host.tunnels"] if attached else ["fencing"]
    fabric = (*attached, *router, naming.LAYERS, naming.HOST_LINK, "urn:pulumi:**libvirt:**")
    return (*sorted(needed | stages), "bootstrap", workspace.stack, *fabric)


@dataclass
class _Up:
    """The `up` of an admitted stack. `before`: the stack as it was deployed until now."""

    workspace: Workspace
    before: Workspace
    options: UpOptions
    reporter: Reporter
    engine: engines.Engine
    hypervisor: hypervisors.Choice
    domain_type: str
    targets: tuple[str, ...]
    parts: Parts
    edits: tuple[str, ...] = ()
    repaired: repair.Repaired = field(default_factory=repair.Repaired)

    def run(self) -> UpResult:
        workspace, options, reporter, parts = self.workspace, self.options, self.reporter, self.parts
        with parts.timed("images"):
            image.ensure(workspace, reporter, containers=self.domain_type == nodes.CONTAINERS)
        with parts.timed("hypervisor"):
            embedded = startup.hypervisor(workspace, self.hypervisor, self.domain_type)
            self.hypervisor = hypervisor = hypervisors.choose(workspace)
        source = golden.settle(workspace, hypervisor, reporter)
        for line in networks.repair(workspace, hypervisor, Deployed.of(workspace)):
            reporter.warn(f"{line}: repaired")
        if (workspace.paths.root / STOPPED).exists():
            with parts.timed("start"):
                resume.run(self.before, hypervisor.uri, reporter.say)
        if not (workspace.checkpoint.exists() or options.fresh or options.until):
            with parts.timed("golden cloud"):
                source = golden.use(workspace, hypervisor, self.domain_type, reporter)
        faulted = undo.pending(workspace)
        self._undo_faults()
        with parts.timed("build"), network(embedded):
            built = self._build()
        self._undo_faults()  # Nodes that were off are running now.
        ok = built.summary.ok
        if ok and faulted and options.verify:
            waiting.health(workspace, wait=True)
        if ok and not options.until:
            workspace.note(built=now())
        tell(workspace, built, reporter)
        found = Accepted(ok)
        if ok and options.repair:
            with parts.timed("repair"):
                self._repair(changed=built.times is not None)
        if ok and not options.until:
            found = accept(workspace, options, hypervisor, built, source, parts, reporter)
            if found.ok:
                workspace.hand_over()
        ok = found.ok and self.repaired.ok
        if built.times and not options.only:
            note_times(workspace, built.times, self.domain_type, parts, ok=ok)
        failure = (
            "is not fully repaired" if found.ok else "is not healthy" if built.summary.ok else "is not fully built"
        )
        return UpResult(
            stack=workspace.stack,
            ok=ok,
            verdict=found.verdict if ok else failure,
            seconds=parts.total,
            parts=parts.seconds,
            engine=self.engine.name,
            built=built,
            accepted=found,
            restored=source,
            outputs=outputs_in(workspace.checkpoint),
            resets=self.edits,
            repaired=tuple(drift.row(workspace.topology, edit) for edit in self.repaired.undone),
            not_repaired=tuple(drift.row(workspace.topology, edit) for edit in self.repaired.left.differences),
        )

    def _undo_faults(self) -> None:
        if undo.pending(self.workspace):
            with Connection(self.before) as connection:
                for line in undo.replay(connection):
                    self.reporter.warn(line)

    def _build(self) -> Built:
        """Refresh if needed, preview, and run what the preview found to do."""
        workspace, options, uri = self.workspace, self.options, self.hypervisor.uri
        runner = engines.runner(workspace, self.engine, self.hypervisor, self.domain_type, options.parallel)
        power = Power(workspace.topology, uri)
        for node, state in power.states().items() if self.engine.name == "cli" else ():
            if state == "paused":  # Pulumi's libvirt plugin would try to start it, and fail
                power.resume(node)
                self.reporter.say(f"{node} was paused, and is resumed")
        if options.refresh or consistency.differs(workspace, uri, power.states()):
            self.reporter.say("refreshing the state from libvirt")
            if not (refreshed := runner.refresh(lambda event: None)).ok:
                return Built(refreshed, None, None)
        # The embedded engine previews for both: that takes a second or two, and they keep the same state.
        planner = Embedded(workspace, uri, engines.environment(workspace, uri, self.domain_type))
        planned = planner.preview(lambda event: None, self.targets, options.replace)
        # A preview does not show the half-made resources of an interrupted run, which up has to remove.
        if planned.ok and not planned.changed and not consistency.unfinished(workspace):
            return Built(planned, None, None)
        self._prepare(planned)
        return self._apply(runner, power, planned)

    def _prepare(self, planned: Summary) -> None:
        """Raises RefusedError if the plan would lose a quorum or data, or during maintenance mode."""
        workspace, options, reporter = self.workspace, self.options, self.reporter
        touched = impact.change(planned.steps)
        for line in () if options.replace else impact.words(workspace.topology, touched):
            reporter.say(line)
        if not (options.at_once or options.replace):
            override = f"./halab up --at-once --stack {workspace.stack}"
            if refusal := impact.refusal(self.before.topology, workspace.topology, touched, override):
                raise RefusedError(refusal)
            holdings.require(self.before, touched.emptied, override, reporter)
        foreseen = resets.foresee(workspace, planned)
        if foreseen.refusals:
            raise RefusedError("\n".join(("up: nothing was changed:", *foreseen.refusals)))
        for line in foreseen.unknown:
            reporter.warn(line, "note: ")
        resets.show(foreseen, reporter)
        self.edits = foreseen.edits
        # The repair comes first, since steps wait for working services.
        if options.repair and set(Power(self.before.topology, self.hypervisor.uri).states().values()) == {"running"}:
            self.repaired = repair.run(self.before, reporter)
        if not options.at_once:
            leave.ahead(workspace, touched, reporter)

    def _apply(self, runner: engines.Runner, power: Power, planned: Summary) -> Built:
        workspace, options, uri = self.workspace, self.options, self.hypervisor.uri
        domains, cores = [node.domain for node in workspace.topology.nodes], len(os.sched_getaffinity(0))
        vms, own, history = cpu.of_domains(uri, domains), cpu.own(), History.read(workspace.history)
        progress, record = Progress(time.time(), work(planned.steps), history), workspace.record() or Record()
        workspace.note(built="", verified="")
        log = workspace.new_log("up")
        display = RunDisplay(f"up {workspace.stack}", progress, self.reporter, log, verbose=options.verbose)
        order = boot_order(workspace.plan, planned.steps) if self.domain_type == nodes.EMULATED else []
        boots = Boots(power, order, cores + 1)

        def feed(event: Event) -> None:
            boots.feed(event)
            display.feed(event)

        with display, boots, display.interruptible(runner):
            summary = runner.up(feed, self.targets, options.replace)
        used, own = cpu.of_domains(uri, domains), cpu.own() - own
        here = not workspace.topology.stack.hosts
        seconds = CpuTime(spent(vms, used), own) if here and vms is not None and used is not None else None
        found = RunTimes(tuple(progress.finished), cores, dependencies(Deployed.of(workspace).resources), seconds)
        if found.steps:
            if not options.only:
                write_json(workspace.times, found.as_json())
            learned = history.learn(found)
            write_json(workspace.history, {"seconds": learned.seconds, "together": learned.together})
        elif summary.ok:
            workspace.note(built=record.built, verified=record.verified)
        summary = replace(summary, cancelled=summary.cancelled or display.interrupts > 0)
        return Built(summary, found if found.steps else None, log)

    def _repair(self, *, changed: bool) -> None:
        """`changed`: whether the program has run."""
        try:
            last = repair.run(self.workspace, self.reporter, booting=changed)
        except RefusedError as error:
            # A refusal would claim that nothing was changed.
            raise HalabError(str(error)) if changed else error from None
        self.repaired = repair.Repaired(self.repaired.undone + last.undone, last.left)
        repair.tell(self.workspace, self.repaired, self.reporter)
