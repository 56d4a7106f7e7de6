"""Proof that fencing works: every VM that a cluster can fence is fenced once, by the cluster, and comes back.

A node counts as fenced when the cluster says that it turned it off and on, and as back when another boot of it answers
and everything that ran on it before runs again. Whoever holds no quorum is fenced with the others in the first round;
members follow one by one, so that a proof never costs the cloud more than one of them.

Of a cloud that is disposable, since another takes its place afterwards, only what fencing needs has to be back: a
member's place in its cluster.
"""

from __future__ import annotations

import asyncio
import shlex
import time
from collections.abc import Awaitable, Callable, Iterable
from dataclasses import dataclass, field, replace
from typing import TypeVar

from halab.components.cluster import fencing
from halab.components.services import APIS
from halab.components.topology import Cluster, Node, Topology
from halab.errors import HalabError
from halab.status import crm

#: run(node, bash script) -> stdout; raises OSError or HalabError where the node cannot be reached or the script fails.
Run = Callable[[str, str], Awaitable[str]]
_BOOT = "cat /proc/sys/kernel/random/boot_id\n"
#: How many units are still to start; how many of these systemd does not start by itself at boot, but Pacemaker does.
_STARTING = """units=$(systemctl list-jobs --no-legend | awk '$3 == "start" {print $2}')
echo "$units" | grep -c .
for unit in $units; do systemctl is-enabled "$unit" 2>/dev/null; done | grep -c disabled
exit 0
"""
#: Properties by which a disposable cluster does nothing by itself (pacemaker-schedulerd(7)): it recovers nothing,
#: fences nobody, and looks for no resources on those who join. What stonith_admin asks for is done all the same.
IDLE = {"maintenance-mode": "true", "enable-startup-probes": "false"}
_IDLE = "".join(f"crm_attribute --type crm_config --name {name} --update {value}\n" for name, value in IDLE.items())
#: Nobody uses a disposable node's next boot: it is spared the APIs, whose loading would be most of it. Not by
#: systemctl, whose update-rc.d takes a minute; and only this file system is synced, as an NFS server may be away.
_WANTED = " ".join(f"/etc/systemd/system/multi-user.target.wants/{api.unit}.service" for api in APIS)
#: A container also leaves the ring first: the other members would wait longer for its token than all else takes.
_SPARE = f"""rm -f {_WANTED}
if systemd-detect-virt --quiet --container; then
    timeout 10 systemctl stop corosync.service || true
else
    sync --file-system /etc/systemd/system
fi
"""
#: Between two looks at a cluster that recovers: a look costs an emulated guest half a second.
_PAUSE = 3.0
#: Seconds that the cluster has for turning one node off and on.
_FENCE_TIMEOUT = 300
#: Seconds that a node has for answering before anything is done to it.
_PATIENCE = 180.0
_T = TypeVar("_T")


@dataclass(frozen=True, slots=True)
class Proof:
    """`device`: the fence devices used; seconds from the request until its confirmation, and until all was back.

    `problem` is "" for a device that works, else what was awaited and seen.
    """

    node: str
    device: str
    fenced: float | None
    back: float | None
    problem: str = ""


class ProofError(HalabError):
    """A fencing that was not what it should be."""


@dataclass(frozen=True)
class _Marks:
    """`fired`: off and on again; `whole`: all it had in the cluster is back, if not yet what systemd starts."""

    fired: asyncio.Event = field(default_factory=asyncio.Event)
    whole: asyncio.Event = field(default_factory=asyncio.Event)


def _ended(tasks: Iterable[Iterable[asyncio.Task[Proof]]]) -> list[Proof]:
    return [task.result() for one in tasks for task in one if task.done()]


Progress = Callable[[Proof], None]
_ERRORS = (HalabError, OSError, TimeoutError, ValueError)


def targets(topology: Topology) -> tuple[str, ...]:
    """The names of all VMs that some cluster of the stack can fence."""
    return tuple(node.name for cluster in topology.clusters for node in fencing.targets(topology, cluster))


def rounds(topology: Topology, cluster: Cluster, dc: str, only: Iterable[str]) -> tuple[tuple[Node, ...], ...]:
    """Who of `only` is fenced together: the nodes without a vote and one member first, the DC last."""
    chosen = [node for node in fencing.targets(topology, cluster) if node.name in set(only)]
    members = sorted((node for node in chosen if node in cluster.members), key=lambda node: node.name == dc)
    others = [node for node in chosen if node not in cluster.members]
    first = (*others, *members[:1])
    return ((first,) if first else ()) + tuple((node,) for node in members[1:])


async def prove(
    topology: Topology,
    run: Run,
    nodes: Iterable[str] | None = None,
    *,
    timeout: float = 900.0,
    abreast: int | None = None,
    disposable: bool = False,
    done: Progress | None = None,
) -> list[Proof]:
    """Fence `nodes` (default: all that can be) and wait, at most `timeout` seconds for each, until they are back.

    Clusters work side by side, each by its own members, and never is more than one member of each away: what one does
    costs no other its quorum. `abreast`: how many VMs of all of them may be on their way back at once, all if None.
    Where more boot than the host can, members that are well miss their token and are fenced in earnest. `disposable`:
    the cloud is not to be used afterwards, and its clusters do nothing by themselves from now on.

    After a node that does not come back, no further member of its cluster is fenced: the others are told as not proven.
    """
    chosen = frozenset(targets(topology) if nodes is None else nodes)
    slots = asyncio.Semaphore(abreast or len(topology.nodes))
    proofs = await asyncio.gather(
        *(
            _Prover(topology, cluster, run, timeout, slots, disposable, done or (lambda _: None)).prove(chosen)
            for cluster in topology.clusters
        )
    )
    return [proof for found in proofs for proof in found]


class _Prover:
    """The proof of one cluster."""

    def __init__(
        self,
        topology: Topology,
        cluster: Cluster,
        run: Run,
        timeout: float,
        slots: asyncio.Semaphore,
        disposable: bool,
        done: Progress,
    ) -> None:
        self._topology, self._cluster, self._run, self._timeout = topology, cluster, run, timeout
        self._slots, self._disposable, self._done = slots, disposable, done
        self._devices = {node: "+".join(levels[1]) for node, levels in fencing.levels(topology, cluster).items()}

    async def prove(self, chosen: frozenset[str]) -> list[Proof]:
        """A round begins when the one before has all it had in the cluster, and those before that are wholly back.

        In a disposable cloud it does when the member before is in the cluster again.
        """
        members = self._cluster.members
        before = await self._patiently(self._state, members[0].name)
        order = rounds(self._topology, self._cluster, before.dc, chosen)
        if self._disposable:
            await self._patiently(lambda node: self._run(node, _IDLE), members[0].name)
            # a cluster in maintenance connects to no remote node anew
            before = replace(before, nodes=tuple(one for one in before.nodes if one.type == "member"), resources=())
        # whoever was fenced longest ago, or never, comes first
        rested = list(reversed(members))
        tasks: list[list[asyncio.Task[Proof]]] = []
        failed: list[str] = []
        for together in order:
            for task in (task for earlier in tasks[:-1] for task in earlier):
                await task
            failed = [proof.node for proof in _ended(tasks) if proof.problem]
            if failed:
                break
            rested.sort(key=lambda member: member in together)
            witness = rested[0].name
            marks = {node.name: _Marks() for node in together}
            # A member's end holds up the cluster's messages until its new membership: the others' come before it.
            first = [marks[node.name].fired for node in together if node not in members]
            tasks.append(
                [
                    asyncio.create_task(
                        self._fence(node, witness, before, marks[node.name], first if node in members else [])
                    )
                    for node in together
                ]
            )
            for node in together:
                if node in members or not self._disposable:
                    await marks[node.name].whole.wait()
        proofs = [await task for one in tasks for task in one]
        reason = f"not tried: {', '.join(failed)} did not come back"
        return proofs + [
            Proof(node.name, self._devices[node.name], None, None, reason)
            for one in order[len(tasks) :]
            for node in one
        ]

    async def _fence(
        self, node: Node, witness: str, before: crm.ClusterState, marks: _Marks, after: Iterable[asyncio.Event]
    ) -> Proof:
        for event in after:
            await event.wait()
        async with self._slots:
            proof = await self._one(node, witness, before, marks)
        self._done(proof)
        return proof

    async def _one(self, node: Node, witness: str, before: crm.ClusterState, marks: _Marks) -> Proof:
        fenced: float | None = None
        try:
            if self._disposable:
                await self._patiently(lambda name: self._run(name, _SPARE), node.name)
            old = (await self._patiently(self._boot, node.name))[0]
            await self._patiently(self._boot, witness)
            start = time.monotonic()
            await self._run(witness, _script(node.name))
            fenced = time.monotonic() - start
            marks.fired.set()
            await self._returned(node, old, witness, before, start, marks)
            return Proof(node.name, self._devices[node.name], fenced, time.monotonic() - start)
        except _ERRORS as error:
            return Proof(node.name, self._devices[node.name], fenced, None, str(error) or type(error).__name__)
        finally:
            marks.fired.set()
            marks.whole.set()

    async def _returned(
        self, node: Node, old: str, witness: str, before: crm.ClusterState, start: float, marks: _Marks
    ) -> None:
        seen = "no answer"
        while time.monotonic() - start < self._timeout:
            # a tenth of the time so far: a container is back in seconds
            await asyncio.sleep(min(_PAUSE, max(0.3, (time.monotonic() - start) / 10)))
            try:
                boot, starting, managed = await self._boot(node.name)
                if boot == old:
                    seen = "it has not rebooted"
                    continue
                missing = () if marks.whole.is_set() else lost(before, await self._state(witness), node.name)
                if missing:
                    seen = f"not back: {', '.join(missing)}"
                    continue
                if not managed:
                    marks.whole.set()
                if not starting:
                    return
                seen = f"{starting} units still starting"
            except _ERRORS as error:
                seen = str(error)
        raise ProofError(
            f"waited {self._timeout:.0f} s for {node.name} to be back after its fencing; last seen: {seen}"
        )

    async def _patiently(self, ask: Callable[[str], Awaitable[_T]], node: str) -> _T:
        """A node that is just busy may miss one question; nothing has been done to it yet."""
        start = time.monotonic()
        while True:
            try:
                return await ask(node)
            except _ERRORS:
                if time.monotonic() - start > min(_PATIENCE, self._timeout):
                    raise
                await asyncio.sleep(_PAUSE)

    async def _boot(self, node: str) -> tuple[str, int, int]:
        """Its id, and what it still has to start: nothing that would be waited for in a disposable cloud."""
        script = _BOOT if self._disposable else _BOOT + _STARTING
        boot, *units = (await asyncio.wait_for(self._run(node, script), 120)).split()
        starting, managed = map(int, units or (0, 0))
        return boot, starting, managed

    async def _state(self, member: str) -> crm.ClusterState:
        return crm.parse(await asyncio.wait_for(self._run(member, crm.COMMAND), 120))


def lost(before: crm.ClusterState, after: crm.ClusterState, node: str) -> tuple[str, ...]:
    """What of `node` is not as it was: its membership, its instances with their roles; and what runs nowhere now.

    Nothing of a node that is in no cluster.
    """
    found: list[str] = []
    health = {one.name: one.health for one in after.nodes}
    if all(one.name != node for one in before.nodes):
        return ()
    if health.get(node) != "online":
        found.append(f"{node} is {health.get(node, 'absent')}")
    now = {(one.id, one.role, place) for one in after.resources for place in one.nodes}
    found += [
        f"{one.id} {one.role.lower()} on {node}"
        for one in before.resources
        if one.clone and node in one.nodes and (one.id, one.role, node) not in now
    ]
    running = {one.id for one in after.resources if one.nodes}
    found += [one.id for one in before.resources if not one.clone and one.nodes and one.id not in running]
    return tuple(found)


def _script(node: str) -> str:
    """stonith_admin ends when the cluster has fenced the node, or could not."""
    return f"stonith_admin --reboot {shlex.quote(node)} --timeout {_FENCE_TIMEOUT} 2>&1"
