"""Brings a stack up: check the host, build the images, start the backend, run the program, and verify the cloud."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import replace

from halab.admission import admission
from halab.baseline import marking
from halab.components.documents.hosts import machines
from halab.components.extensions import ExtensionError
from halab.components.model import naming
from halab.components.variant.problems import did_you_mean, shown
from halab.departure import departure
from halab.errors import HalabError, RefusedError
from halab.guests import files as guests
from halab.guests import uploading
from halab.screen.progress import Reporter
from halab.snapshot import golden
from halab.snapshot.store import Snapshot
from halab.stack import hypervisors, image
from halab.stack.connection import Connection, undo
from halab.stack.parts import Parts
from halab.stack.record import STOPPED, Record, now, outputs_in
from halab.stack.workspace import DERIVED, Workspace
from halab.status import resume, upgrading, waiting
from halab.status.drift import command as drift
from halab.up import preflight, repair, stop
from halab.up.acceptance import Acceptance
from halab.up.building import Build
from halab.up.options import UpOptions
from halab.up.preflight import Setting
from halab.up.report import GOLDEN_PART, Accepted, Built, UpResult, note_times, tell


def run(
    workspace: Workspace, options: UpOptions, reporter: Reporter, admitted: Callable[[], None] = lambda: None
) -> UpResult:
    """Bring the stack up. `admitted` is called when the stack is locked, before anything of it is created."""
    parts = Parts()
    workspace = _with_contents(workspace, options, reporter)
    targets = options.only or _targets(workspace, options.until)
    with parts.timed("host"):
        setting = preflight.run(workspace, options, reporter)
        guest_files = [] if options.until else guests.obtain(setting.workspace, setting.backend.kind, reporter.say)
    workspace = setting.workspace
    # Admission replaces the description, so this is the last moment to read what is deployed.
    deployed_topology = workspace.as_deployed().topology if workspace.record() else workspace.topology
    before = replace(workspace, topology=deployed_topology)
    with admission.admitted(
        workspace, setting.backend, setting.engine.name, overcommit=options.overcommit, first=admitted
    ):
        workspace.note(nodes=setting.why_nodes)
        return _Deployment(setting, before, options, targets, parts, reporter).run(guest_files)


def _with_contents(workspace: Workspace, options: UpOptions, reporter: Reporter) -> Workspace:
    """Read the user's files that the stack names. Raises RefusedError if that fails.

    A stopped cloud from an import may name files that this host lacks. Nothing but `up` could start it again, so it is
    started as it was before the error is raised.
    """
    try:
        return workspace.with_contents(fetching=reporter.say)
    except (RefusedError, ExtensionError) as error:
        is_stopped_import = workspace.text.startswith(DERIVED) and (workspace.paths.root / STOPPED).exists()
        if not is_stopped_import:
            raise
        stop.start(workspace.as_deployed(), reporter, overcommit=options.overcommit)
        raise HalabError(f"{error}\n{workspace.stack} was started as it was; no change was applied") from None


def _targets(workspace: Workspace, until: tuple[str, ...]) -> tuple[str, ...]:
    """The engine's targets for `--until`: those steps, all that they need, and every node. Raises RefusedError."""
    if not until:
        return ()
    plan = workspace.plan
    for name in until:
        if name not in plan.by_name:
            suggestion = did_you_mean(name, plan.by_name)
            raise RefusedError(f"--until: {shown(name)}: no such step; {suggestion}see ./halab graph --kind steps")
    steps = {*until, *(ancestor for name in until for ancestor in plan.ancestors(name))}
    stages = {plan.by_name[name].stage for name in steps}
    host_commands = [f"host.attach@{machine.name}" for machine in machines(workspace.topology)]
    host_commands.append("host.tunnels" if host_commands else "fencing")
    if workspace.topology.stack.networks.egress:
        host_commands.append("egress-router")
    fabric = (*host_commands, naming.LAYERS, naming.HOST_LINK, "urn:pulumi:**libvirt:**")
    return (*sorted(steps | stages), "bootstrap", workspace.stack, *fabric)


class _Deployment:
    """The `up` of a stack that has been admitted and locked."""

    def __init__(
        self,
        setting: Setting,
        before: Workspace,
        options: UpOptions,
        targets: tuple[str, ...],
        parts: Parts,
        reporter: Reporter,
    ) -> None:
        """`before` is the stack as it was deployed until now."""
        self._workspace = setting.workspace
        self._backend = setting.backend
        self._engine = setting.engine
        self._before = before
        self._options = options
        self._parts = parts
        self._reporter = reporter
        self._build = Build(setting, before, options, targets, reporter)

    def run(self, guest_files: Sequence[guests.File]) -> UpResult:
        workspace = self._workspace
        options = self._options
        restored = self._start()
        had_faults = undo.pending(workspace.paths)
        self._undo_faults()
        is_starting = had_faults or "start" in self._parts.seconds
        upgrading.require_healthy(workspace, self._before, workspace.resources(), wait=is_starting)
        with self._parts.timed("build"), self._backend.inside():
            built = self._build.run()
        self._undo_faults()  # Nodes that were off are running now.
        is_built = built.summary.ok
        if is_built and had_faults and options.verify:
            waiting.health(workspace, wait=True)
        tell(workspace, built, self._reporter)
        if is_built and not options.until:
            self._finish_build(guest_files)

        repaired = self._build.repaired
        if is_built and options.repair:
            with self._parts.timed("repair"):
                repaired = self._finish_repair(repaired, has_changed=built.times is not None)
        if is_built and not options.until and not workspace.untouched:
            self._settle()
        accepted = Accepted(is_built)
        if is_built and not options.until:
            accepted = Acceptance(workspace, self._backend, options, self._parts, self._reporter).run(built, restored)
            if accepted.ok:
                workspace.hand_over()
        if built.times and not options.only:
            note_times(workspace, built.times, self._backend.kind, self._parts, ok=accepted.ok and repaired.ok)
        return self._result(built, accepted, repaired, restored)

    def _start(self) -> Snapshot | None:
        """Make all that exists of the cloud run. Returns the golden snapshot, if that was restored."""
        workspace = self._workspace
        backend = self._backend
        with self._parts.timed("images"):
            image.ensure(workspace, backend, self._reporter)
        with self._parts.timed("hypervisor"):
            backend.start()
        restored = golden.settle(workspace, backend, self._reporter)
        for line in hypervisors.repair_networks(workspace, backend, workspace.resources()):
            self._reporter.warn(f"{line}: repaired")
        if (workspace.paths.root / STOPPED).exists():
            with self._parts.timed("start"):
                resume.run(self._before, backend.uri, self._reporter.say)
        if not (workspace.checkpoint.exists() or self._options.fresh or self._options.until):
            with self._parts.timed(GOLDEN_PART):
                restored = golden.use(workspace, backend, self._reporter)
        return restored

    def _finish_build(self, guest_files: Sequence[guests.File]) -> None:
        workspace = self._workspace
        # A golden snapshot has brought its images along.
        if lacking := [file for file in guest_files if file.guest in guests.lacking(workspace)]:
            with self._parts.timed("guests"):
                uploading.run(workspace, lacking, self._reporter.say)
        if (workspace.record() or Record()).is_new:
            with self._parts.timed("baseline"):
                marking.mark_new_cloud(workspace, self._reporter.warn)
        workspace.note(built=now())

    def _undo_faults(self) -> None:
        if undo.pending(self._workspace.paths):
            with Connection(self._before) as connection:
                for line in undo.replay(connection):
                    self._reporter.warn(line)

    def _settle(self) -> None:
        workspace = self._workspace
        evacuate = self._options.repair or bool(self._build.removed)
        try:
            departure.settle(workspace, self._reporter.say, staying=workspace.resources().domains, evacuate=evacuate)
        except HalabError as error:
            self._reporter.warn(departure.unsettled(workspace.stack, error))

    def _finish_repair(self, earlier: repair.Repaired, *, has_changed: bool) -> repair.Repaired:
        """The repair after the program. `earlier` is the one before it, and `has_changed` whether any step ran."""
        try:
            last = repair.run(self._workspace, self._reporter, booting=has_changed)
        except RefusedError as error:
            if has_changed:  # A refusal would claim that nothing was changed.
                raise HalabError(str(error)) from None
            raise
        repaired = repair.Repaired(earlier.undone + last.undone, last.left)
        repair.tell(self._workspace, repaired, self._reporter)
        return repaired

    def _result(
        self, built: Built, accepted: Accepted, repaired: repair.Repaired, restored: Snapshot | None
    ) -> UpResult:
        if not built.summary.ok:
            verdict = "is not fully built"
        elif not accepted.ok:
            verdict = "is not healthy"
        elif not repaired.ok:
            verdict = "is not fully repaired"
        else:
            verdict = accepted.verdict
        topology = self._workspace.topology
        return UpResult(
            stack=self._workspace.stack,
            ok=accepted.ok and repaired.ok,
            verdict=verdict,
            seconds=self._parts.total,
            parts=self._parts.seconds,
            engine=self._engine.name,
            built=built,
            accepted=accepted,
            restored=restored,
            outputs=outputs_in(self._workspace.checkpoint),
            resets=self._build.reset_edits,
            repaired=tuple(drift.row(topology, edit) for edit in repaired.undone),
            not_repaired=tuple(drift.row(topology, edit) for edit in repaired.left.differences),
        )
