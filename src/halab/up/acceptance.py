"""Decides whether a built cloud is good: it has to work, and each of its nodes has to be fenceable."""

from __future__ import annotations

import os
from collections.abc import Sequence
from contextlib import nullcontext
from dataclasses import replace

from halab.backend.deployed import DOMAIN
from halab.backend.interface import Backend
from halab.labels import type_of
from halab.screen.progress import Reporter
from halab.snapshot import golden, store
from halab.snapshot.store import Snapshot
from halab.stack.connection import Connection, connected
from halab.stack.parts import Parts
from halab.stack.record import Record
from halab.stack.workspace import Workspace
from halab.status import failures, waiting
from halab.up import fence_proof
from halab.up.options import UpOptions
from halab.up.report import Accepted, Built
from halab.verify import command as verify

#: Fenced nodes that may boot at once, for each of the host's cores.
_BOOTS_PER_CORE = 2


class Acceptance:
    """The part of `up` that follows the program."""

    def __init__(
        self, workspace: Workspace, backend: Backend, options: UpOptions, parts: Parts, reporter: Reporter
    ) -> None:
        self._workspace = workspace
        self._backend = backend
        self._options = options
        self._parts = parts
        self._reporter = reporter
        self._result = Accepted(True)

    def run(self, built: Built, restored: Snapshot | None) -> Accepted:
        """Verify the cloud, save it as a golden snapshot, test the fencing that is untested, and report its health.

        `restored` is the golden snapshot from which this up has taken the cloud, if any.
        """
        options = self._options
        unproven = self._unproven_nodes() if options.fence_proof else ()
        if options.verify:
            with self._parts.timed("verification"):
                may_be_starting = restored is not None or options.repair or "start" in self._parts.seconds
                self._verify(built, may_be_starting=may_be_starting)
        if self._result.ok and self._result.checks and options.golden:
            with self._parts.timed("saving"):
                self._save(replace_existing=options.fresh or (bool(unproven) and self._workspace.untouched))
        if self._result.ok and unproven:
            is_as_restored = built.times is None
            self._prove_fencing(unproven, self._result.kept or (restored if is_as_restored else None))
        self._report_health()
        return self._result

    def _unproven_nodes(self) -> tuple[str, ...]:
        proven = self._record().fenced
        return tuple(node for node in fence_proof.targets(self._workspace.topology) if node not in proven)

    def _verify(self, built: Built, *, may_be_starting: bool) -> None:
        """Run all checks, unless the cloud is unchanged since its last verification. Then it only has to serve.

        With `may_be_starting`, its services get time to start first.
        """
        workspace = self._workspace
        has_changed = built.times is not None
        powered_on = any(op == "update" and type_of(urn) == DOMAIN for op, urn, _ in built.summary.steps)
        if powered_on:
            self._reporter.say("nodes were powered on: waiting for their services (./halab status shows them)")
        if powered_on or not has_changed:
            self._observe_health(wait=powered_on or may_be_starting)
        if not self._result.ok:
            return
        if powered_on and self._result.health and self._result.health.history:
            connected(workspace, lambda connection: failures.clear_history(workspace))
        if not has_changed and (verified := self._record().verified):
            self._reporter.say(f"last verified {verified}; ./halab verify repeats every check")
            return
        self._run_checks()
        # Verification does not see what a user has set by hand, such as an unmanaged resource.
        if self._result.ok and self._result.health is None and not workspace.untouched:
            self._observe_health(wait=True)

    def _run_checks(self) -> None:
        """After a failed check this also takes the cloud's health, which names the cause."""
        with Connection(self._workspace) as connection:
            report = verify.run(connection, self._reporter, settling=verify.SETTLING)
        health = self._result.health if report.ok else waiting.health(self._workspace)
        self._result = replace(self._result, ok=report.ok, checks=report.findings, health=health)

    def _observe_health(self, *, wait: bool) -> None:
        health = waiting.health(self._workspace, wait=wait)
        self._result = replace(self._result, ok=self._result.ok and health.serves, health=health)

    def _save(self, *, replace_existing: bool) -> None:
        snapshot = golden.keep(self._workspace, self._backend, self._reporter, anew=replace_existing)
        if snapshot:
            self._result = replace(self._result, kept=snapshot)
            self._observe_health(wait=True)

    def _prove_fencing(self, nodes: Sequence[str], copy: Snapshot | None) -> None:
        """Fence each of the nodes once. `copy` is a golden snapshot that equals the running cloud.

        If there is one, it is restored afterwards. Otherwise the cloud has to recover by itself, and is verified again.
        """
        workspace = self._workspace
        health = self._result.health
        if health and not health.healthy:
            self._reporter.say(f"the fence proof of {', '.join(nodes)} is postponed to the next up of a healthy cloud")
            return
        with self._parts.timed("fencing"):
            with golden.returning(workspace, self._backend, copy, self._reporter) if copy else nullcontext():
                seconds = fence(workspace, nodes, self._reporter, copy, disposable=copy is not None)
            all_fenced = len(seconds) == len(nodes)
            self._result = replace(self._result, ok=all_fenced, proof=seconds, health=None)
            if all_fenced and self._options.verify:
                self._observe_health(wait=True)
        if copy and not all_fenced:
            self._reporter.say(
                f"the cloud was restored to its state before the fencing; ./halab up --stack {workspace.stack} fences "
                "the nodes that failed again, without a restore"
            )
        if not copy and self._result.ok and self._options.verify:
            with self._parts.timed("verification"):
                self._run_checks()

    def _report_health(self) -> None:
        """Say what the last poll has found. A cloud that does not serve no longer counts as verified."""
        say = self._reporter.say
        stack = self._workspace.stack
        health = self._result.health
        if not self._options.verify:
            say(f"health was not checked (--no-verify); ./halab status --stack {stack} shows it")
        elif health and not health.healthy:
            say(waiting.summary(self._workspace.topology, health), "warning" if health.serves else "error")
            if not health.serves:
                self._workspace.note(verified="")
        elif health and not self._result.ok:
            say(f"every service answers, but checks failed; next: ./halab status --drift --stack {stack}")
        elif health:
            say(waiting.summary(self._workspace.topology, health))

    def _record(self) -> Record:
        return self._workspace.record() or Record()


def fence(
    workspace: Workspace, nodes: Sequence[str], reporter: Reporter, kept: Snapshot | None, *, disposable: bool
) -> dict[str, float]:
    """Have the clusters fence each node once. Returns the seconds of each fencing that succeeded.

    These are also written into the stack's record, and into that of the snapshot `kept`. A `disposable` cloud will be
    restored afterwards, so the fenced nodes' services need not start.
    """
    afterwards = "then the cloud is restored" if disposable else "and has to rejoin"
    reporter.say(f"fencing: each of {len(nodes)} nodes is fenced once, {afterwards} (--no-fence-proof skips this)")
    seconds: dict[str, float] = {}

    def note(proof: fence_proof.Proof) -> None:
        if proof.problem or proof.fenced is None:
            reporter.say(f"{proof.node} by {proof.device}: {proof.problem}", "error")
            return
        seconds[proof.node] = proof.fenced
        proven_before = (workspace.record() or Record()).fenced
        workspace.note(fenced={**proven_before, proof.node: proof.fenced})
        if kept is not None:
            store.note_fenced(kept, {proof.node: proof.fenced})
        reporter.say(f"{proof.node} fenced by {proof.device} in {proof.fenced:.1f} s, back after {proof.back:.0f} s")

    abreast = _BOOTS_PER_CORE * len(os.sched_getaffinity(0))
    with Connection(workspace) as connection:
        run = connection.remote.run
        connection.wait(
            fence_proof.prove(workspace.topology, run, nodes, abreast=abreast, disposable=disposable, done=note)
        )
    return seconds
