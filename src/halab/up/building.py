"""Runs the Pulumi program for `up`: refresh if needed, preview, refuse what would do harm, then apply the rest."""

from __future__ import annotations

import os
import time
from dataclasses import replace

from halab import engines
from halab.admission import impact
from halab.backend import libvirt
from halab.backend.power import Power
from halab.departure.departure import Departure
from halab.embedded.engine.events import Event, Summary
from halab.engines.embedded import Embedded
from halab.errors import RefusedError
from halab.host.files import write_json
from halab.screen.progress import Reporter
from halab.stack import consistency
from halab.stack.record import Record
from halab.stack.timing import CpuTime, History, RunTimes, dependencies, spent
from halab.stack.workspace import Workspace
from halab.up import holdings, repair, resets
from halab.up.boots import Boots, boot_order
from halab.up.options import UpOptions
from halab.up.preflight import Setting
from halab.up.report import Built
from halab.up.views.display import RunDisplay
from halab.up.views.progress import Progress, work


class Build:
    """One run of the program. The calling thread must be in the cloud's network."""

    def __init__(
        self, setting: Setting, before: Workspace, options: UpOptions, targets: tuple[str, ...], reporter: Reporter
    ) -> None:
        """`before` is the stack as it was deployed until now. Without `targets`, the whole program runs."""
        self._workspace = setting.workspace
        self._backend = setting.backend
        self._engine = setting.engine
        self._before = before
        self._options = options
        self._targets = targets
        self._reporter = reporter
        #: After `run`: the user's edits on the nodes that the steps have overwritten.
        self.reset_edits: tuple[str, ...] = ()
        #: After `run`: what `--repair` has undone before the steps.
        self.repaired = repair.Repaired()
        #: After `run`: the nodes that were to be removed.
        self.removed: tuple[str, ...] = ()

    def run(self) -> Built:
        """Run the program. Raises RefusedError if it would lose a quorum or data, or during maintenance mode."""
        workspace = self._workspace
        backend = self._backend
        runner = engines.runner(workspace, self._engine, backend, self._options.parallel)
        if self._engine.name == "cli":
            self._resume_paused_nodes()
        if self._options.refresh or consistency.differs(workspace, backend, backend.power.states()):
            self._reporter.say("refreshing the state from libvirt")
            refreshed = runner.refresh(_ignore)
            if not refreshed.ok:
                return Built(refreshed, None, None)
        # The embedded engine previews for both engines: it is faster, and they keep the same state.
        planner = Embedded(workspace, backend.uri, engines.environment(backend))
        planned = planner.preview(_ignore, self._targets, self._options.replace)
        # A preview does not show the half-made resources of an interrupted run, which up has to remove.
        if planned.ok and not planned.changed and not consistency.unfinished(workspace):
            return Built(planned, None, None)
        if turns := self._prepare(planned):
            runner = engines.runner(workspace, self._engine, backend, self._options.parallel, turns)
        return self._apply(runner, planned)

    def _resume_paused_nodes(self) -> None:
        """Resume the nodes that are paused. Otherwise Pulumi's libvirt plugin would try to start them, and fail."""
        power = self._backend.power
        for node, state in power.states().items():
            if state == "paused":
                power.resume(node)
                self._reporter.say(f"{node} was paused, and is resumed")

    def _prepare(self, planned: Summary) -> tuple[str, ...]:
        """Say what the planned steps will affect, refuse harmful ones, and ready the cloud for the others.

        Returns the computes that the program has to rebuild one after the other.
        """
        workspace = self._workspace
        options = self._options
        change = impact.change(planned.steps)
        self.removed = change.removed
        in_turns = impact.allows_turns(workspace.topology, change) and not (options.at_once or options.replace)
        departure = Departure.foresee(self._before, workspace.topology, change, in_turns=in_turns)
        if not options.replace:  # `halab replace` has said and checked all this already.
            for line in (*impact.words(workspace.topology, change), *departure.plan.lines):
                self._reporter.say(line)
            if not options.at_once:
                self._refuse_losses(change, departure)
        foreseen = resets.foresee(workspace, planned)
        if foreseen.refusals:
            raise RefusedError("\n".join(("up: nothing was changed:", *foreseen.refusals)))
        for line in foreseen.unknown:
            self._reporter.warn(line, "note: ")
        resets.show(foreseen, self._reporter)
        self.reset_edits = foreseen.edits
        # The repair comes first, since steps wait for working services.
        if options.repair and self._all_deployed_nodes_run():
            self.repaired = repair.run(self._before, self._reporter)
        departure.begin(self._reporter.say, forced=options.at_once or options.discard_data)
        if not options.at_once:
            departure.leave(self._reporter.say)
        return departure.turns

    def _refuse_losses(self, change: impact.Change, departure: Departure) -> None:
        override = f"./halab up --at-once --stack {self._workspace.stack}"
        if refusal := impact.refusal(self._before.topology, self._workspace.topology, change, override):
            raise RefusedError(refusal)
        if stuck := departure.refusal(override):
            raise RefusedError("\n".join(["up: nothing was changed:", *stuck]))
        holdings.require(self._before, change.emptied, override, self._reporter)

    def _all_deployed_nodes_run(self) -> bool:
        states = Power(self._before.topology, self._backend.uri).states()
        return set(states.values()) == {"running"}

    def _apply(self, runner: engines.Runner, planned: Summary) -> Built:
        workspace = self._workspace
        cores = len(os.sched_getaffinity(0))
        history = History.read(workspace.history)
        record_before = workspace.record() or Record()
        nodes_cpu_before = self._nodes_cpu()
        own_cpu_before = _own_cpu()
        workspace.note(built="", verified="")

        log = workspace.new_log("up")
        progress = Progress(time.time(), work(planned.steps), history)
        display = RunDisplay(f"up {workspace.stack}", progress, self._reporter, log, verbose=self._options.verbose)
        queued_boots = boot_order(workspace.plan, planned.steps) if self._backend.kind.boots_in_turns else []
        boots = Boots(self._backend.power, queued_boots, cores + 1)

        def feed(event: Event) -> None:
            boots.feed(event)
            display.feed(event)

        with display, boots, display.interruptible(runner):
            summary = runner.up(feed, self._targets, self._options.replace)
        summary = replace(summary, cancelled=summary.cancelled or display.interrupts > 0)
        if not progress.finished:
            if summary.ok:
                workspace.note(built=record_before.built, verified=record_before.verified)
            return Built(summary, None, log)

        nodes_cpu_after = self._nodes_cpu()
        cpu = None
        if nodes_cpu_before is not None and nodes_cpu_after is not None:
            cpu = CpuTime(spent(nodes_cpu_before, nodes_cpu_after), _own_cpu() - own_cpu_before)
        times = RunTimes(tuple(progress.finished), cores, dependencies(workspace.resources().resources), cpu)
        if not self._options.only:
            write_json(workspace.times, times.as_json())
        learned = history.learn(times)
        write_json(workspace.history, {"seconds": learned.seconds, "together": learned.together})
        return Built(summary, times, log)

    def _nodes_cpu(self) -> dict[str, float] | None:
        """The CPU seconds of each running node; None unless all nodes are on this machine, and libvirt answers."""
        if not self._backend.is_local:
            return None
        return libvirt.cpu_seconds(self._backend.uri, [node.domain for node in self._workspace.topology.nodes])


def _own_cpu() -> float:
    """The CPU seconds of this process and of its children that have ended."""
    times = os.times()
    return times.user + times.system + times.children_user + times.children_system


def _ignore(event: Event) -> None:
    pass
