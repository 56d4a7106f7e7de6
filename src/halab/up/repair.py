"""halab up --repair: undoes the drift of files, units and the CIB. It works over SSH, and needs no engine."""

from __future__ import annotations

import asyncio
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from pathlib import Path

from halab.components.cluster import pacemaker
from halab.components.model.topology import Cluster
from halab.components.recipes.recipe import File, Recipe
from halab.components.recipes.steps import Step
from halab.components.variant import Service
from halab.debug import ignoring
from halab.departure import moving
from halab.departure.control import Control
from halab.errors import HalabError, RefusedError
from halab.host.waiting import Wait
from halab.screen.progress import Reporter
from halab.stack.connection import Connection, connected
from halab.stack.connection.remote import RemoteError
from halab.stack.record import now
from halab.stack.workspace import Workspace
from halab.status import command as status
from halab.status import failures, waiting
from halab.status.advice import next_command
from halab.status.answers import NodeAnswer
from halab.status.drift import Difference, Drift, Fix, Kind, compare, facts
from halab.status.drift import command as drift
from halab.status.drift.facts import Facts
from halab.status.model import Reason, Report
from halab.status.polling import pacing
from halab.up import repair_plan, resets, votes

RECIPE = Recipe(Path(__file__).with_suffix(".sh"), (*pacemaker.RECIPE.shared, pacemaker.RECIPE.path))
#: Where a node keeps the edited files that a repair replaced, in a folder for each run.
KEPT = "/var/lib/halab/edited"
#: Seconds for one action on a node, for a restarted service to be healthy, and for a started node to answer.
_ACTION = 2700.0
_RECOVERY = 600.0
_BOOT = 600.0
#: One repair can uncover more drift. For example, the CIB can be compared only after Pacemaker has been started.
_ROUNDS = 4
_VOTING_UNITS = frozenset(
    f"{unit}.service" for unit in ("corosync", "pacemaker", "mariadb", "garb", "rabbitmq-server", "ovn-databases")
)
#: The causes of bad health that are cured by running keystone's bootstrap step again.
_ACCOUNT_TROUBLES = (Reason.LOGIN_REFUSED, Reason.ROLE_MISSING, Reason.ENDPOINT_WRONG)


@dataclass(frozen=True, slots=True)
class Repaired:
    """`undone` has the differences that the repair has removed, and `left` is the drift that remains."""

    undone: tuple[Difference, ...] = ()
    left: Drift = field(default_factory=Drift)

    @property
    def ok(self) -> bool:
        """Whether no drift remains. Changed packages do not count, because only `replace` restores them."""
        return not self.left.unknown and all(change.kind is Kind.PACKAGE for change in self.left.differences)


def run(workspace: Workspace, reporter: Reporter, *, booting: bool = False) -> Repaired:
    """Repair the cloud, whose nodes must all run. With `booting`, wait for nodes that do not answer yet.

    Raises RefusedError during maintenance mode, before anything is changed. Raises HalabError if an action fails.
    """
    return connected(workspace, lambda connection: Repair(connection, reporter).run(_BOOT if booting else 0.0))


def tell(workspace: Workspace, repaired: Repaired, reporter: Reporter) -> None:
    """Print the drift that remains, and the commands that remove it."""
    if not repaired.undone and repaired.left.clean:
        reporter.say("files, units, the CIB and packages have no drift")
    for line in (*repaired.left.differences, *repaired.left.unknown):
        reporter.warn(str(line), "not repaired: ")
    for command in drift.commands(workspace.topology, repaired.left):
        reporter.say(f"next: {command}")


class Repair:
    """One repair. It first undoes the edits on all nodes at once, and then restarts services node by node."""

    def __init__(self, connection: Connection, reporter: Reporter) -> None:
        self._connection = connection
        self._workspace = connection.workspace
        self._topology = connection.topology
        self._remote = connection.remote
        self._reporter = reporter
        self._say = reporter.say
        self._running = {node.name: "running" for node in self._topology.nodes}
        self._kept = f"{KEPT}/{now()}"

    async def run(self, patience: float) -> Repaired:
        """`patience` is the number of seconds for which nodes may stay silent at the start."""
        answers, remaining = await self._compare(patience)
        self._refuse_maintenance_mode(remaining)
        tried: list[Difference] = []
        for _ in range(_ROUNDS):
            due = [edit for edit in remaining.differences if _needs_no_restart(edit) and edit not in tried]
            if not due:
                break
            self._workspace.note(verified="")
            tried += due
            await self._put_back(answers, due)
            answers, remaining = await self._compare(_RECOVERY if _starts_a_cluster(due) else 0.0)
            for edit in due:
                if edit not in remaining.differences:
                    self._say(str(edit), "success", "repaired: ")

        stale = {node: answer.stale for node, answer in answers.items() if isinstance(answer, Facts) and answer.stale}
        report = await self._restart(stale, await self._settle())
        if stale:
            _, remaining = await self._compare(0.0)

        if paused := [cause.node for cause in report.causes if cause.reason is Reason.WORKER_PAUSED]:
            await moving.readmit(Control(self._connection, self._say), paused, automatic=True)

        account_is_wrong = not remaining.unknown and any(cause.reason in _ACCOUNT_TROUBLES for cause in report.causes)
        if account_is_wrong:
            await self._restore_account()
        if (tried or account_is_wrong) and not report.healthy:
            report = await waiting.look(self._connection, wait=True)
        if (tried or stale) and report.history:
            await failures.clear_history(self._workspace)
        if repair_plan.subjects(tried, Fix.CONTENT, Fix.OVERRIDE):
            self._say(f"the edited files are kept on their nodes in {self._kept}")
        undone = tuple(edit for edit in tried if edit not in remaining.differences)
        return Repaired(undone, remaining)

    def _refuse_maintenance_mode(self, current: Drift) -> None:
        lines = [
            f"{edit}; to end it: {drift.command_for(self._topology, edit)}"
            for edit in current.differences
            if Fix.END_MAINTENANCE in edit.fixes
        ]
        if lines:
            raise RefusedError("\n".join(("up --repair: nothing was repaired:", *lines)))

    async def _compare(self, patience: float) -> tuple[Mapping[str, Facts | str], Drift]:
        """Return each node's answer, and the drift that they show.

        Silent nodes and clusters get up to `patience` seconds, unless a stopped unit may be the reason for their
        silence.
        """
        wait = Wait("the nodes and their clusters to answer", patience, interval=2)
        while True:
            answers = await drift.ask(self._workspace, self._remote, self._running)
            current = compare.drift(self._topology, self._workspace.plan, answers)
            some_are_silent = any(gap.silent for gap in current.unknown)
            stopped_units = repair_plan.subjects(current.differences, Fix.START)
            if not some_are_silent or stopped_units or not await wait.again_async():
                return answers, current

    async def _run(self, step: Step) -> str:
        """Run a step on its node, and return its output. Raises HalabError if it fails."""
        node = step.node
        script = f"set -- {step.action}\n{step.script()}"
        advice = (
            f"log: /var/log/halab/{step.name}.log; to continue: ./halab up --repair --stack {self._workspace.stack}"
        )
        try:
            outcome = await self._remote.execute(node, script, timeout=_ACTION)
        except RemoteError as error:
            raise HalabError(f"repair: {error}; {advice}") from None
        if outcome.status:
            error_lines = outcome.stderr.strip().splitlines() or [f"exit {outcome.status}"]
            reason = next((line for line in error_lines if line.startswith(f"{step.name}: ")), error_lines[-1])
            raise HalabError(f"{node}: {reason}; {advice}")
        return outcome.stdout.strip()

    async def _put_back(self, answers: Mapping[str, Facts | str], due: list[Difference]) -> None:
        """Restore the files, and then start the units and push the CIBs.

        All starts run at once, because a broker waits for its peers, and an API for its database.
        """
        file_steps = []
        start_steps = []
        for node in self._topology.nodes:
            answer = answers[node.name]
            edits = [edit for edit in due if edit.where == node.name and edit.kind is not Kind.CIB]
            if edits and isinstance(answer, Facts):
                values = repair_plan.put_back(answer, edits, facts.resources(self._topology, node))
                file_steps.append(_step(node.name, "put_back", {**values, "KEPT": self._kept}))
            if stopped := repair_plan.subjects(edits, Fix.START):
                start_steps.append(_step(node.name, "start_units", {"START": " ".join(stopped)}))
        for cluster in self._topology.clusters:
            member = compare.answering(cluster, answers)
            if member and any(edit.where == cluster.name and edit.kind is Kind.CIB for edit in due):
                start_steps.append(_step(member[0], "cib", _nodes(cluster), pacemaker.MERGE))
        for steps in (file_steps, start_steps):
            await asyncio.gather(*map(self._attempt, steps))

    async def _attempt(self, step: Step) -> None:
        """Run a step, and only print its failure. The next comparison shows what is left to repair."""
        try:
            await self._run(step)
        except HalabError as error:
            self._say(str(error), "error", "failed: ")

    async def _ask(self) -> tuple[Mapping[str, NodeAnswer], Report]:
        return await status.ask(self._workspace, self._remote, self._running)

    async def _settle(self) -> Report:
        """Return the cloud's health. If that is bad, first have Pacemaker retry the resources that had failed."""
        report = await pacing.confirmed(self._ask)
        if report.healthy:
            return report
        await failures.retry(self._workspace)
        return await pacing.confirmed(self._ask)

    async def _restore_account(self) -> None:
        """Run keystone's bootstrap step again, which resets halab's account and its entries in the catalog."""
        self._workspace.note(verified="")
        resets.show(await resets.of_catalog(self._topology, self._remote), self._reporter)
        for step in self._workspace.plan.steps:
            if resets.writes_catalog((step.name,)):
                self._say(f"halab's account or endpoints were wrong, so {step.name} ran again: {await self._run(step)}")
        # Unlike a single poll, it tries a refused login again. What stays unhealthy is for the acceptance to report.
        with ignoring(HalabError):
            await status.until_healthy(self._workspace, timeout=0)

    async def _restart(self, stale: Mapping[str, Mapping[str, str]], report: Report) -> Report:
        """Restart or reload the `stale` units, node by node, and return the cloud's health.

        Nodes in trouble go first, because restarting them takes nothing from the cloud.
        """
        for name in sorted(stale, key=lambda name: not _has_trouble(report, name)):
            if not report.healthy and not _has_trouble(report, name):
                report = await waiting.look(self._connection, wait=True)
                self._require_quorum(name, stale[name], report)
            resources = facts.resources(self._topology, self._topology.node(name))
            for unit, how in stale[name].items():
                managed = resources.get(unit)
                resource = managed.clone if managed and managed.service in (Service.GALERA, Service.RABBITMQ) else ""
                if output := await self._run(_step(name, "renew", {"UNIT": unit, "HOW": how, "RESOURCE": resource})):
                    self._say(f"{name}: {output}")
            report = await self._recovered(name, report)
        return report

    def _require_quorum(self, node: str, units: Iterable[str], report: Report) -> None:
        """Raises HalabError if restarting these units of the node would cost an unhealthy cloud a quorum."""
        if report.healthy or not _VOTING_UNITS.intersection(units):
            return
        if short := votes.lost_quorums(self._topology, node, report):
            raise HalabError(
                f"repair: {node} was not restarted: {short[0]}; run {next_command(self._topology, report)}, then the "
                "repair again"
            )

    async def _recovered(self, node: str, before: Report) -> Report:
        """Wait until everything is healthy that was healthy `before` the restarts on this node.

        Raises HalabError after a timeout, so that no other node is restarted.
        """
        known = {(cause.node, cause.subject) for cause in before.causes}
        polls = pacing.rounds(self._ask, _RECOVERY)
        while True:
            poll = await anext(polls)
            new = [cause.text for cause in poll.report.causes if (cause.node, cause.subject) not in known]
            if not new:
                return poll.report
            if poll.expired:
                stack = f"--stack {self._workspace.stack}"
                raise HalabError(
                    f"repair: waited {poll.timeout:.0f} s for the services of {node} after their restart, saw: "
                    f"{'; '.join(new[:4])}; no other node was restarted; see ./halab logs {node} {stack}"
                )


def _step(node: str, action: str, values: Mapping[str, str], *files: File) -> Step:
    return Step("repair", node, RECIPE, action, values, files)


def _has_trouble(report: Report, node: str) -> bool:
    return any(cause.node == node for cause in report.causes)


def _needs_no_restart(edit: Difference) -> bool:
    return edit.by_repair and Fix.RESTART not in edit.fixes


def _starts_a_cluster(due: list[Difference]) -> bool:
    """Whether repairing these differences starts corosync or Pacemaker. The CIB then answers only a moment later."""
    started = repair_plan.subjects(due, Fix.START)
    return "corosync.service" in started or "pacemaker.service" in started


def _nodes(cluster: Cluster) -> dict[str, str]:
    return {
        "MEMBERS": " ".join(node.name for node in cluster.members),
        "REMOTES": " ".join(node.name for node in cluster.remotes),
    }
