"""Faults on one cloud: the clients that ask it, each blow, and what is so afterwards."""

from __future__ import annotations

import asyncio
import random
import secrets
import sys
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from functools import partial
from http.client import HTTPException

from rich.console import Console

from halab import children, status
from halab.components.variant import Service
from halab.errors import HalabError
from halab.fault import clients, course, faults, result, witness
from halab.fault.boots import Boots
from halab.fault.course import Conductor, Course, Look
from halab.fault.messages import Messages
from halab.fault.outage import ProbeSummary, summary
from halab.fault.probe import Loop, Probe, Row
from halab.fault.result import Result
from halab.fault.scene import Fault, Scene
from halab.fault.witness import Witness
from halab.stack import account, cloud, hypervisors, provenance
from halab.stack.keys import Keys
from halab.stack.nodes import CONTAINERS, EMULATED
from halab.stack.power import Power
from halab.stack.remote import Remote, RemoteError
from halab.stack.workspace import Workspace, now
from halab.status import command as status_action
from halab.status import failures
from halab.status.advice import next_command
from halab.verify.checks.messaging import SECRET
from halab.verify.context import Context, script
from halab.verify.report import Finding

#: The longest that a service's own monitor waits between two looks (components/services/*.py), seconds.
_MONITOR = 45.0
#: Seconds of calm before a fault, and between two looks at the cloud, where nodes run at the host's speed.
_CALM, _LOOKS = 5.0, 1.5
#: How often a recovery is tried, and seconds between two tries: emulated nodes boot for minutes.
_RECOVERIES, _RECOVERY_PAUSE = 20, 20.0
#: Seconds for one script on a database member.
_SQL_LIMIT = 120.0
_USER = "halab_fault"
_MAKE = """mysql <<SQL
DROP DATABASE IF EXISTS $user;
CREATE DATABASE $user;
CREATE TABLE $user.probe (n BIGINT PRIMARY KEY) ENGINE=InnoDB;
CREATE OR REPLACE USER '$user'@'%' IDENTIFIED BY '$password' REQUIRE SSL;
GRANT ALL ON $user.* TO '$user'@'%';
SQL
"""
_READ = 'mysql -N -B -e "SET SESSION wsrep_sync_wait=1; SELECT n FROM $user.probe"\n'
_DROP = "mysql -e \"DROP USER IF EXISTS '$user'@'%'; DROP DATABASE IF EXISTS $user\"\n"
#: Seconds for one node to tell its boot, and for a cloud to be healthy after its failure records were cleared.
_BOOT_LIMIT, _CLEARED_LIMIT = 60.0, 60.0


class Experiment:
    """From this process, which is where the cloud's addresses are. `seed`: of what is left to chance; `key`: of the
    golden cloud; `limit`: seconds after each fault until the cloud must be healthy."""

    def __init__(self, workspace: Workspace, uri: str, seed: int, key: str, limit: float, console: Console) -> None:
        self._workspace, self._seed, self._until = workspace, seed, limit
        self._console, self._key, self._uri, self._power = console, key, uri, Power(workspace.topology, uri)
        self._accelerator = hypervisors.domain_type(workspace)
        self._limit = clients.PROBE_LIMIT[self._accelerator]
        self._keys: Keys = cloud.keys(workspace)
        self._password = secrets.token_hex(16)

    async def carry_out(self, faults: Sequence[Fault], keep: Callable[[Result], None]) -> bool:
        """One after the other, while the same instance is asked; `keep` has each result as soon as there is one.

        Returns False after the first fault that fails, and skips the others.
        """
        async with cloud.remote(self._workspace) as remote:
            if self._workspace.topology.running(Service.COMPUTE):
                self._console.print("before the fault: an instance boots (in emulated VMs: for a quarter of an hour)")
            async with witness.present(self._context(remote), self._power.vms) as instance:
                if instance:
                    self._console.print(f"before the fault: the instance answers on {instance.host}")
                for fault in faults:
                    found = await self._one(remote, fault, instance)
                    keep(found)
                    if not found.ok:
                        break
                if instance:
                    self._console.print("after the fault: the instance and its network go")
        return found.ok

    async def _one(self, remote: Remote, fault: Fault, instance: Witness | None) -> Result:
        began = now()
        await self._sql(remote, script(_MAKE, user=_USER, password=self._password))
        try:
            row, probes = await asyncio.to_thread(self._probes)
            members, password = self._workspace.topology.voters(Service.RABBITMQ), self._keys.secrets.value(SECRET)
            probes["message"] = messages = await asyncio.to_thread(Messages, members, password, self._limit)
            if instance:
                probes["instance"] = instance.probe(self._limit)
            with Loop(probes, slower={"login": clients.LOGIN_INTERVAL[self._accelerator]}) as loop:
                done, summaries = await self._watched(remote, fault, loop)
            seen = await instance.findings(done.restarted) if instance else []
            seen.append(await asyncio.to_thread(messages.collect, self._workspace.topology.voters(Service.RABBITMQ)))
            lost = await self._lost(remote, row.acknowledged)
        finally:
            with suppress(HalabError):
                await self._sql(remote, script(_DROP, user=_USER))
        checks = await self._checks(remote, seen)
        if not done.problem:
            with suppress(HalabError):
                await self._forget()
        failed = [str(check["check"]) for check in checks if not check["ok"]]
        problems = [
            done.problem,
            *done.breaches,
            f"fenced: {', '.join(done.fenced)}" if done.fenced and not fault.may_fence else "",
            f"{lost} confirmed writes are gone" if lost else "",
            f"fails after the fault: {'; '.join(failed)}" if failed else "",
        ]
        told = "; ".join(problem for problem in problems if problem)
        topology = self._workspace.topology
        return result.from_course(
            done,
            summaries,
            fault=fault.name,
            stack=self._workspace.stack,
            variant=str(topology.stack.variant),
            began=began,
            seed=self._seed,
            ok=not told,
            problem=told,
            goals=dict(fault.goals(topology)),
            acknowledged=len(row.acknowledged),
            lost=lost,
            checks=checks,
            probe_limit=self._limit,
            accelerator=self._accelerator,
            host=provenance.host(),
            versions=provenance.versions(self._workspace),
            key=self._key[:12],
            limitation=fault.limitation(self._accelerator),
        )

    async def _sql(self, remote: Remote, text: str) -> str:
        """A script on a database member that answers. Raises HalabError where none does."""
        problem = HalabError("no database member")
        for node in self._workspace.topology.running(Service.GALERA):
            try:
                done = await remote.execute(node.name, text, limit=_SQL_LIMIT)
            except HalabError as error:
                problem = error
                continue
            if done.status == 0:
                return done.stdout
            problem = HalabError(f"{node.name}: {(done.stderr.strip() or 'no output').splitlines()[-1]}")
        raise problem

    async def _lost(self, remote: Remote, acknowledged: Sequence[int]) -> int:
        """How many confirmed rows are gone: all of them where no member can tell."""
        try:
            rows = {int(n) for n in (await self._sql(remote, script(_READ, user=_USER))).split()}
        except HalabError as error:
            self._console.print(f"no database member tells its rows: {error}", style="bold red")
            rows = set()
        return len(set(acknowledged) - rows)

    def _probes(self) -> tuple[Row, dict[str, Probe]]:
        """Logs in once: raises HalabError where that is not possible."""
        topology, ca = self._workspace.topology, self._keys.ca
        api = clients.api(topology, ca, self._limit)
        row = Row(*clients.entrance(topology, Service.GALERA), _USER, self._password, ca, self._limit)
        login = clients.password(topology, ca, self._accelerator, account.login(self._workspace))
        try:
            token = clients.log_in(api, login)
        except (OSError, ValueError, HTTPException) as error:
            address, _ = clients.entrance(topology, Service.KEYSTONE)
            raise HalabError(f"no token through {address} before the fault: {error}; see ./halab status") from None
        return row, {"ping": clients.ping(topology), "api": api, "token": token, "login": login, "database": row}

    async def _watched(self, remote: Remote, fault: Fault, loop: Loop) -> tuple[Course, Mapping[str, ProbeSummary]]:
        """The fault between a calm and a calm, and what each probe saw of it."""
        timers = self._workspace.topology.stack.timers
        calm, looks = (course.CALM, None) if self._accelerator == EMULATED else (_CALM, _LOOKS)
        boots = Boots(partial(_briefly, remote)) if fault.may_reboot else None
        conductor = Conductor(
            fault,
            loop,
            lambda: self._look(remote, boots),
            self._power.vms,
            settle=course.settle(timers.token / 1000, _MONITOR),
            limit=self._until,
            calm=calm,
            looks=looks,
            tell=lambda at, what: self._console.print(f"{at:7.1f} s  {what}"),
        )
        self._console.print(f"{fault.name}: {fault.does}; seed {self._seed}")
        scene = await self._scene(remote, conductor)
        if boots:
            await boots.begin(node.name for node in self._workspace.topology.nodes)
        await conductor.calm()
        done = await conductor.carry_out(scene)
        samples = loop.samples(conductor.zero)
        return done, {name: summary(found, -calm, done.ended) for name, found in samples.items()}

    async def _scene(self, remote: Remote, conductor: Conductor) -> Scene:
        """Raises HalabError for a cloud that is not healthy."""
        topology = self._workspace.topology
        answers, report = await self._report(remote)
        if not report.healthy:
            raise HalabError(
                f"{self._workspace.stack} is not healthy: {_line(report.troubles)}; no fault was injected; "
                f"run {next_command(topology, report)}"
            )
        owners = {vip.name: vip.holders[0] for vip in report.vips}
        stats = answers[owners[topology.vip(Service.GALERA).name]].said.get("haproxy", "")
        writer = faults.active_backend(stats, Service.GALERA)
        if not writer:
            raise HalabError(f"HAProxy names no active database backend; it says: {stats[:200]!r}")
        return Scene(
            topology=topology,
            power=self._power,
            run=remote.run,
            strike=conductor.strike,
            owners=owners,
            writer=writer,
            recover=self._recover,
            chance=random.Random(self._seed),
            containers=self._accelerator == CONTAINERS,
        )

    async def _report(self, remote: Remote) -> tuple[Mapping[str, status.NodeAnswer], status.Report]:
        vms = await asyncio.to_thread(cloud.domains, self._workspace, self._uri)
        return await status_action.ask(self._workspace, remote, vms)

    async def _look(self, remote: Remote, boots: Boots | None = None) -> Look:
        self._renew(remote)
        _, report = await self._report(remote)
        twice = "; ".join(
            f"VIP {vip.name} is held by {vip.owner} at once" for vip in report.vips if len(vip.holders) > 1
        )
        troubles = () if report.healthy else report.troubles or (f"the cloud's health is {report.health}",)
        if boots is None:
            return Look(_line(troubles), twice)
        # A node that has begun to shut down is healthy for some seconds more.
        leaving = await boots.check(node.name for node in report.nodes if not node.problem)
        return Look(_line((*leaving, *troubles)), twice, boots.rebooted, boots.fenced)

    def _renew(self, remote: Remote) -> None:
        """The stack as it stands: a command that is watched may change what it consists of."""
        self._workspace = self._workspace.as_it_stands()
        remote.meet({node.name: str(node.ip) for node in self._workspace.topology.nodes})

    async def _forget(self) -> None:
        """Clear Pacemaker's failure records. It then probes those resources again, which the next fault must await."""
        if self._workspace.topology.clusters:
            await failures.clear_history(self._workspace)
            await status_action.until_healthy(self._workspace, _CLEARED_LIMIT)

    async def _recover(self) -> None:
        """Again and again, as a person would, until the nodes that boot answer. Raises HalabError at the limit."""
        command = [str(self._workspace.project / "halab"), "recover", "--stack", self._workspace.stack]
        for _ in range(_RECOVERIES):
            tried = await asyncio.create_subprocess_exec(
                *command,
                stdin=asyncio.subprocess.DEVNULL,
                stdout=sys.stderr,
                stderr=sys.stderr,
                env=children.environment(),
            )
            if await tried.wait() == 0:
                return
            await asyncio.sleep(_RECOVERY_PAUSE)
        raise HalabError(f"{self._workspace.stack}: ./halab recover failed {_RECOVERIES} times; it said why above")

    def _context(self, remote: Remote) -> Context:
        keys = self._keys
        login = account.login(self._workspace)
        return Context(self._workspace.topology, run=remote.run, secrets=keys.secrets, ca=keys.ca, login=login)

    async def _checks(self, remote: Remote, found: Sequence[Finding]) -> tuple[Mapping[str, object], ...]:
        """`found`, and what is too dear to ask every half second: a quorum queue through each RabbitMQ, Galera on each
        node."""
        from halab import verify
        from halab.verify.checks import database, messaging

        report = await verify.run(self._context(remote), (database.component, messaging.quorum_queue))
        return tuple({"check": f.check, "ok": f.ok, "evidence": f.evidence} for f in (*found, *report.findings))


async def _briefly(remote: Remote, node: str, text: str) -> str:
    """`Remote.run` with a timeout, for a node that may go down at any moment."""
    done = await remote.execute(node, text, limit=_BOOT_LIMIT)
    if done.status:
        raise RemoteError(node, f"exit {done.status} when asked for its boot", done.status)
    return done.stdout


def _line(troubles: Sequence[str]) -> str:
    """The first troubles as one line; causes come before their effects."""
    return "; ".join(troubles[:4]) + (f" and {len(troubles) - 4} more" if len(troubles) > 4 else "")
