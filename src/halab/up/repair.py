"""halab up --repair: undo the drift of files, units and the CIB, over SSH and so with either engine."""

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

RECIPE = Recipe(Path(__file__).with_suffix(".sh"), (pacemaker.RECIPE.path,))
#: Where a node keeps the edited files that a repair replaced, in a folder for each run.
KEPT = "/var/lib/halab/edited"
#: Seconds for one action on a node, for a restarted service to be healthy, and for a started node to answer.
_ACTION, _RECOVERY, _BOOT = 2700.0, 600.0, 600.0
#: A repair can uncover the next: Pacemaker's unit counts as stopped once corosync runs, and then there is a CIB.
_ROUNDS = 4
_VOTING = frozenset(
    f"{unit}.service" for unit in ("corosync", "pacemaker", "mariadb", "garb", "rabbitmq-server", "ovn-databases")
)
#: What the step that makes halab's account and its endpoints repairs.
_OF_THE_ACCOUNT = (Reason.LOGIN_REFUSED, Reason.ROLE_MISSING, Reason.ENDPOINT_WRONG)


@dataclass(frozen=True, slots=True)
class Repaired:
    """`undone`: the differences that are gone; `left`: what the last comparison found."""

    undone: tuple[Difference, ...] = ()
    left: Drift = field(default_factory=Drift)

    @property
    def ok(self) -> bool:
        """Changed packages do not count: only a new node has the image's."""
        return not self.left.unknown and all(one.kind is Kind.PACKAGE for one in self.left.differences)


def run(workspace: Workspace, reporter: Reporter, *, booting: bool = False) -> Repaired:
    """All nodes have to run. `booting`: some may not answer yet.

    Raises RefusedError during maintenance mode, before anything is changed, and HalabError where an action fails.
    """
    return connected(workspace, lambda connection: Repair(connection, reporter).run(_BOOT if booting else 0.0))


def tell(workspace: Workspace, repaired: Repaired, reporter: Reporter) -> None:
    """What is left, and the commands for it."""
    if not repaired.undone and repaired.left.clean:
        reporter.say("files, units, the CIB and packages have no drift")
    for line in (*repaired.left.differences, *repaired.left.unknown):
        reporter.warn(str(line), "not repaired: ")
    for command in drift.commands(workspace.topology, repaired.left):
        reporter.say(f"next: {command}")


class Repair:
    """First everything that stops nothing, on all nodes at once; then the restarts, one node at a time."""

    def __init__(self, connection: Connection, reporter: Reporter) -> None:
        self._connection, self._workspace, self._topology = connection, connection.workspace, connection.topology
        self._remote, self._reporter, self._say = connection.remote, reporter, reporter.say
        self._running = {node.name: "running" for node in self._topology.nodes}
        self._kept = f"{KEPT}/{now()}"

    async def run(self, patience: float) -> Repaired:
        answers, found = await self._look(patience)
        if paused := [one for one in found.differences if Fix.END_MAINTENANCE in one.fixes]:
            ways = (f"{one}; to end it: {drift.command_for(self._topology, one)}" for one in paused)
            raise RefusedError("\n".join(("up --repair: nothing was repaired:", *ways)))
        tried: list[Difference] = []
        for _ in range(_ROUNDS):
            due = [one for one in found.differences if one.by_repair and Fix.RESTART not in one.fixes]
            if not (due := [one for one in due if one not in tried]):
                break
            self._workspace.note(verified="")
            tried += due
            await self._put_back(answers, due)
            answers, found = await self._look(_RECOVERY if _cib(due) else 0.0)
            for one in (one for one in due if one not in found.differences):
                self._say(str(one), "success", "repaired: ")
        stale = {name: said.stale for name, said in answers.items() if isinstance(said, Facts) and said.stale}
        report = await self._restart(stale, await self._settle())
        if stale:
            _, found = await self._look(0.0)
        if refused := not found.unknown and any(cause.reason in _OF_THE_ACCOUNT for cause in report.causes):
            await self._restore_account()
        if (tried or refused) and not report.healthy:
            report = await waiting.look(self._connection, wait=True)
        if (tried or stale) and report.history:
            await failures.clear_history(self._workspace)
        if any({Fix.CONTENT, Fix.OVERRIDE} & {*one.fixes} for one in tried):
            self._say(f"the edited files are kept on their nodes in {self._kept}")
        return Repaired(tuple(one for one in tried if one not in found.differences), found)

    async def _look(self, patience: float) -> tuple[Mapping[str, Facts | str], Drift]:
        """Waits up to `patience` seconds for nodes and clusters that do not answer, unless there is work to do."""
        wait = Wait("the nodes and their clusters to answer", patience, interval=2)
        while True:
            answers = await drift.ask(self._workspace, self._remote, self._running)
            found = compare.drift(self._topology, self._workspace.plan, answers)
            waits = any(one.silent for one in found.unknown) and not repair_plan.subjects(found.differences, Fix.START)
            if not waits or not await wait.again_async():
                return answers, found

    async def _run(self, step: Step) -> str:
        """The line that the step says. Raises HalabError."""
        node, script = step.node, f"set -- {step.action}\n{step.script()}"
        again = f"log: /var/log/halab/{step.name}.log; to continue: ./halab up --repair --stack {self._workspace.stack}"
        try:
            done = await self._remote.execute(node, script, timeout=_ACTION)
        except RemoteError as error:
            raise HalabError(f"repair: {error}; {again}") from None
        if done.status:
            said = done.stderr.strip().splitlines() or [f"exit {done.status}"]
            reason = next((line for line in said if line.startswith(f"{step.name}: ")), said[-1])
            raise HalabError(f"{node}: {reason}; {again}")
        return done.stdout.strip()

    async def _put_back(self, answers: Mapping[str, Facts | str], due: list[Difference]) -> None:
        """Files first; then units and the CIB at once, since a broker waits for its peers, an API for its database."""
        files, starts = [], []
        for node in self._topology.nodes:
            said, own = answers[node.name], [one for one in due if one.where == node.name and one.kind is not Kind.CIB]
            if own and isinstance(said, Facts):
                values = repair_plan.put_back(said, own, facts.resources(self._topology, node))
                files.append(_step(node.name, "put_back", {**values, "KEPT": self._kept}))
            if stopped := repair_plan.subjects(own, Fix.START):
                starts.append(_step(node.name, "start_units", {"START": " ".join(stopped)}))
        for cluster in self._topology.clusters:
            member = compare.answering(cluster, answers)
            if member and any(one.where == cluster.name and one.kind is Kind.CIB for one in due):
                starts.append(_step(member[0], "cib", _nodes(cluster), pacemaker.MERGE))
        for steps in (files, starts):
            await asyncio.gather(*map(self._attempt, steps))

    async def _attempt(self, step: Step) -> None:
        """A failure does not end the repair: the next comparison shows what is left."""
        try:
            await self._run(step)
        except HalabError as error:
            self._say(str(error), "error", "failed: ")

    async def _ask(self) -> tuple[Mapping[str, NodeAnswer], Report]:
        return await status.ask(self._workspace, self._remote, self._running)

    async def _settle(self) -> Report:
        """Has Pacemaker start what it could not start before the repair."""
        report = await pacing.confirmed(self._ask)
        if report.healthy:
            return report
        await failures.retry(self._workspace)
        return await pacing.confirmed(self._ask)

    async def _restore_account(self) -> None:
        """The step that makes halab's account also writes halab's entries of the catalog."""
        self._workspace.note(verified="")
        resets.show(await resets.of_catalog(self._topology, self._remote), self._reporter)
        for step in self._workspace.plan.steps:
            if resets.writes_catalog((step.name,)):
                self._say(f"halab's account or endpoints were wrong, so {step.name} ran again: {await self._run(step)}")
        # Unlike a single poll, it tries a refused login again. What stays unhealthy is for the acceptance to report.
        with ignoring(HalabError):
            await status.until_healthy(self._workspace, timeout=0)

    async def _restart(self, stale: Mapping[str, Mapping[str, str]], report: Report) -> Report:
        """Nodes that are not healthy go first: restarting them takes nothing from the cloud."""
        for name in sorted(stale, key=lambda name: not _sick(report, name)):
            if not report.healthy and not _sick(report, name):
                report = await waiting.look(self._connection, wait=True)
                self._require_quorum(name, stale[name], report)
            resources = facts.resources(self._topology, self._topology.node(name))
            for unit, how in stale[name].items():
                own = resources.get(unit)
                resource = own.clone if own and own.service in (Service.GALERA, Service.RABBITMQ) else ""
                if said := await self._run(_step(name, "renew", {"UNIT": unit, "HOW": how, "RESOURCE": resource})):
                    self._say(f"{name}: {said}")
            report = await self._recovered(name, report)
        return report

    def _require_quorum(self, node: str, units: Iterable[str], report: Report) -> None:
        """Raises HalabError where a cloud that is not healthy cannot do without the node's votes."""
        if report.healthy or not _VOTING.intersection(units):
            return
        if short := votes.lost_quorums(self._topology, node, report):
            raise HalabError(
                f"repair: {node} was not restarted: {short[0]}; run {next_command(self._topology, report)}, then the "
                "repair again"
            )

    async def _recovered(self, node: str, before: Report) -> Report:
        """Waits until everything is healthy that was before. Raises HalabError, so that no other node is restarted."""
        known = {(cause.node, cause.subject) for cause in before.causes}
        polls = pacing.rounds(self._ask, _RECOVERY)
        while True:
            poll = await anext(polls)
            if not (new := [cause.text for cause in poll.report.causes if (cause.node, cause.subject) not in known]):
                return poll.report
            if poll.expired:
                stack = f"--stack {self._workspace.stack}"
                raise HalabError(
                    f"repair: waited {poll.timeout:.0f} s for the services of {node} after their restart, saw: "
                    f"{'; '.join(new[:4])}; no other node was restarted; see ./halab logs {node} {stack}"
                )


def _step(node: str, action: str, values: Mapping[str, str], *files: File) -> Step:
    return Step("repair", node, RECIPE, action, values, files)


def _sick(report: Report, node: str) -> bool:
    return any(cause.node == node for cause in report.causes)


def _cib(due: list[Difference]) -> bool:
    """Whether a cluster's own units were started, whose CIB answers a moment later."""
    return bool({"corosync.service", "pacemaker.service"} & {*repair_plan.subjects(due, Fix.START)})


def _nodes(cluster: Cluster) -> dict[str, str]:
    return {
        "MEMBERS": " ".join(node.name for node in cluster.members),
        "REMOTES": " ".join(node.name for node in cluster.remotes),
    }
