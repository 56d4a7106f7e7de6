"""Bring a stack up: host, images, hypervisor, program, acceptance, and what took how long."""

from __future__ import annotations

import json
import os
import time
from dataclasses import replace

from rich.console import Console
from rich.text import Text

from halab.admission import admission, doctor, impact, sharing
from halab.components.topology import Topology
from halab.components.variant.problems import did_you_mean, shown
from halab.embedded.engine.events import Event
from halab.errors import DONE, FAILED, RefusedError
from halab.screen import text
from halab.snapshot import golden
from halab.stack import cloud, consistency, cpu, engines, hypervisors, image, networks, nodes, startup
from halab.stack.deployed import Deployed
from halab.stack.engines import config
from halab.stack.engines.embedded import Embedded
from halab.stack.power import Power
from halab.stack.timing import CpuTime, History, RunTimes, dependencies, spent
from halab.stack.workspace import Record, Workspace, now, write_json
from halab.up import holdings, leaving
from halab.up.acceptance import accept
from halab.up.boots import Boots, turns
from halab.up.display import RunDisplay
from halab.up.edits import Edits
from halab.up.interrupt import interruptible
from halab.up.options import UpOptions
from halab.up.progress import Progress, work
from halab.up.report import Accepted, Built, Parts, document, note_times, tell, what_next
from halab.up.times import times


def run(workspace: Workspace, options: UpOptions) -> int:
    parts = Parts()
    console = text.console(error=options.json)
    targets = options.only or _targets(workspace, options.until)
    containers = options.engine != "cli" or engines.has_plugins(workspace.project)
    if not containers and workspace.topology.stack.hypervisor.domain_type == nodes.CONTAINERS:
        raise RefusedError(f"--engine cli: {engines.NO_PLUGINS}; use --engine embedded")
    engines.choose(options.engine, nodes.expected(workspace) if containers else "")
    hypervisor = hypervisors.choose(workspace, containers=containers)
    consistency.require(workspace, embedded=hypervisor.embedded)
    with parts.timed("host"):
        for line in (*config.notes(workspace.file), *_room(workspace, hypervisor, options)):
            console.print(Text.assemble(("note: ", "yellow"), line))
        if options.doctor:
            doctor.require(workspace, hypervisor, options.install, console)
        # the check has found out whether KVM works
        kind = nodes.choose(workspace, containers=containers)
        checked, hypervisor = hypervisor, hypervisors.choose(workspace, containers=kind.domain_type == nodes.CONTAINERS)
        if options.doctor and hypervisor.embedded != checked.embedded:
            doctor.require(workspace, hypervisor, options.install, console)
    domain_type = kind.domain_type
    engine = engines.choose(options.engine, domain_type)
    if options.doctor and not hypervisor.embedded:
        sharing.require(workspace, hypervisor.uri, engine.name)
    console.print(f"{engine}\n{hypervisor}\n{kind}")
    emulated = domain_type == nodes.EMULATED
    before = workspace.as_it_stands().topology
    with admission.admitted(workspace, hypervisor.name, engine.name, emulated, overcommit=options.overcommit):
        workspace.note(nodes=kind.why)
        return _bring_up(workspace, before, options, engine, hypervisor, domain_type, targets, parts, console)


def _room(workspace: Workspace, hypervisor: hypervisors.Choice, options: UpOptions) -> list[str]:
    """What is let pass of what stands against it. Raises RefusedError for the rest, before anything is made."""
    emulated = admission.emulates(workspace)
    return admission.refuse(workspace, hypervisor.name, emulated, overcommit=options.overcommit)


def _bring_up(
    workspace: Workspace,
    before: Topology,
    options: UpOptions,
    engine: engines.Engine,
    hypervisor: hypervisors.Choice,
    domain_type: str,
    targets: tuple[str, ...],
    parts: Parts,
    console: Console,
) -> int:
    with parts.timed("images"):
        image.ensure(workspace, console, containers=domain_type == nodes.CONTAINERS)
    with parts.timed("hypervisor"):
        if embedded := startup.hypervisor(workspace, hypervisor, domain_type):
            embedded.enter()  # before any thread is started
        hypervisor = hypervisors.choose(workspace)
    source = golden.settle(workspace, hypervisor, console)
    for line in networks.mend(workspace, hypervisor, Deployed.of(workspace)):
        console.print(Text(f"{line}: it is again as it was made", style="yellow"))
    if engine.name == "cli":
        _resume(workspace, hypervisor.uri, console)
    if not (workspace.checkpoint.exists() or options.fresh or options.until):
        with parts.timed("golden cloud"):
            source = golden.bring_back(workspace, hypervisor, domain_type, console)
    edits = Edits(workspace, before, hypervisor.uri, console, repairs=options.repair)
    with parts.timed("build"):
        runner = engines.runner(workspace, engine, hypervisor, domain_type, options.parallel)
        refresh = _refresh_needed(workspace, hypervisor, options)
        uri = hypervisor.uri
        built = _build(workspace, before, runner, uri, domain_type, options, targets, refresh, edits, console)
    ok = built.summary.ok
    if ok and not options.until:
        workspace.note(built=now())
    tell(workspace, built, console)
    found, repaired = Accepted(ok), True
    if ok and options.repair:
        with parts.timed("repair"):
            repaired = edits.after(changed=built.times is not None)
    if ok and not options.until:
        found = accept(workspace, options, hypervisor, built, source, parts, console)
        if found.ok:
            workspace.hand_over()
    verdict = "is not healthy" if not found.ok else found.verdict if repaired else "is not fully repaired"
    ok = found.ok and repaired
    if built.times is not None:
        if not options.only:
            note_times(workspace, built.times, domain_type, parts, ok=ok)
        console.print()
        console.print(times(built.times, every_step=options.every_step))
        console.print(f"parts: {parts}")
    console.print()
    console.print(
        Text.assemble(
            (f"{workspace.stack} {verdict}", "bold green" if ok else "bold red"),
            f" after {text.duration(parts.total)}",
        )
    )
    if options.json:
        told = {"from": source and source.name, "kept": found.kept and found.kept.name}
        result = {**document(workspace, runner, built, found, parts), **edits.document(), "ok": ok, "golden": told}
        print(json.dumps(result, indent=1))
    elif ok and built.times is not None:
        what_next(workspace, runner, console)
    return DONE if ok else FAILED


def _targets(workspace: Workspace, until: tuple[str, ...]) -> tuple[str, ...]:
    """What the engine is limited to: the steps of `until`, all before them, and every VM. Raises RefusedError."""
    if not until:
        return ()
    plan = workspace.plan
    for name in until:
        if name not in plan.by_name:
            near = did_you_mean(name, plan.by_name)
            raise RefusedError(f"--until: {shown(name)}: no such step; {near}see ./halab graph --kind steps")
    needed = {*until, *(before for name in until for before in plan.ancestors(name))}
    stages = {plan.by_name[name].stage for name in needed}
    return (*sorted(needed | stages), "bootstrap", "fencing", workspace.stack, "urn:pulumi:**libvirt:**")


def _resume(workspace: Workspace, uri: str, console: Console) -> None:
    """Pulumi's libvirt plugin would try to start a paused VM, and fail."""
    power = Power(workspace.topology, uri)
    for node, vm in power.vms().items():
        if vm.state == "paused":
            power.thaw(node)
            console.print(f"{node} was paused: it goes on")


def _refresh_needed(workspace: Workspace, hypervisor: hypervisors.Choice, options: UpOptions) -> bool:
    """Whether what is there must be looked at, because what the state says of it may not be so."""
    return options.refresh or consistency.differs(workspace, hypervisor.uri, cloud.domains(workspace, hypervisor.uri))


def _build(
    workspace: Workspace,
    standing: Topology,
    runner: engines.Runner,
    uri: str,
    domain_type: str,
    options: UpOptions,
    targets: tuple[str, ...],
    refresh: bool,
    edits: Edits,
    console: Console,
) -> Built:
    """Refresh where asked, preview, and run what the preview found to do."""
    history = History.read(workspace.history)
    if refresh:
        console.print("looking at what is really there")
        refreshed = runner.refresh(lambda event: None)
        if not refreshed.ok:
            return Built(refreshed, None, None)
    # The embedded engine's, whichever runs: it takes a second or two, and both keep the same state.
    planner = Embedded(workspace, uri, engines.environment(uri, domain_type))
    planned = planner.preview(lambda event: None, targets, options.replace)
    # What an earlier run began and nobody wants any more shows in no preview: up takes it back.
    if planned.ok and not planned.changed and not consistency.unfinished(workspace):
        return Built(planned, None, None)
    touched = impact.change(planned.steps)
    if not options.replace:
        for line in impact.words(workspace.topology, touched):
            console.print(line)
    if not (options.at_once or options.replace):
        override = f"./halab up --at-once --stack {workspace.stack}"
        if refusal := impact.refusal(standing, workspace.topology, touched, override):
            raise RefusedError(refusal)
        holdings.require(replace(workspace, topology=standing), touched.emptied, override, console)
    edits.before(planned)
    if not options.at_once:
        leaving.ahead(workspace, touched, console)
    domains = [node.domain for node in workspace.topology.nodes]
    cores = len(os.sched_getaffinity(0))
    vms, own = cpu.of_domains(uri, domains), cpu.own()
    progress = Progress(time.time(), work(planned.steps), history)
    before = workspace.record() or Record()
    workspace.note(built="", verified="")
    log = workspace.new_log("up")
    display = RunDisplay(f"up {workspace.stack}", progress, console, log, verbose=options.verbose)
    order = turns(workspace.plan, planned.steps) if domain_type == nodes.EMULATED else []
    boots = Boots(Power(workspace.topology, uri), order, cores + 1)

    def feed(event: Event) -> None:
        boots.feed(event)
        display.feed(event)

    with display, boots, interruptible(runner, console):
        summary = runner.up(feed, targets, options.replace)
    used, own = cpu.of_domains(uri, domains), cpu.own() - own
    found = RunTimes(
        tuple(progress.finished),
        cores,
        dependencies(runner.resources()),
        CpuTime(spent(vms, used), own) if vms is not None and used is not None else None,
    )
    if found.steps:
        if not options.only:
            write_json(workspace.times, found.as_json())
        learned = history.learn(found)
        write_json(workspace.history, {"seconds": learned.seconds, "together": learned.together})
    elif summary.ok:
        workspace.note(built=before.built, verified=before.verified)
    return Built(summary, found if found.steps else None, log)
