"""Proves that fencing works: every node that a cluster can fence is fenced once, by the cluster, and comes back.

A node counts as fenced when the cluster says that it has turned it off and on. It counts as back when it answers with a
new boot id, and everything that ran on it before runs again.

The nodes without a vote are fenced together with the first member. The other members follow one by one, so that the
cloud never lacks more than one of them.

A *disposable* cloud will be replaced by a snapshot after the proof. Its members only have to rejoin their cluster,
which is all that the next fencing needs.
"""

from __future__ import annotations

import asyncio
import shlex
from collections.abc import Awaitable, Callable, Iterable, Sequence
from dataclasses import dataclass, field, replace
from typing import NamedTuple

from halab.components.cluster import fencing
from halab.components.model.topology import Cluster, Node, Topology
from halab.components.variant import Service
from halab.errors import HalabError
from halab.host.waiting import Wait
from halab.status.assessment import crm

#: Runs a bash script on a node and returns its stdout. Raises OSError or HalabError if the node or the script fails.
Run = Callable[[str, str], Awaitable[str]]

_BOOT_ID = "cat /proc/sys/kernel/random/boot_id\n"
#: Prints how many units have yet to start, and then how many of those Pacemaker starts instead of systemd.
_STARTING_UNITS = """units=$(systemctl list-jobs --no-legend | awk '$3 == "start" {print $2}')
echo "$units" | grep -c .
for unit in $units; do systemctl is-enabled "$unit" 2>/dev/null; done | grep -c disabled
exit 0
"""
#: With these properties a disposable cluster recovers nothing, fences nobody and probes no joining node by itself
#: (pacemaker-schedulerd(7)). It still does what stonith_admin asks for.
IDLE = {"maintenance-mode": "true", "enable-startup-probes": "false"}
_MAKE_IDLE = "".join(
    f"crm_attribute --type crm_config --name {name} --update {value}\n" for name, value in IDLE.items()
)
_API_UNITS = [service.api.unit for service in Service if service.api]
_API_UNIT_LINKS = " ".join(f"/etc/systemd/system/multi-user.target.wants/{unit}.service" for unit in _API_UNITS)
#: Shortens a disposable node's next boot, most of which would be the loading of the APIs. It deletes their links,
#: because `systemctl disable` takes a minute. A VM syncs only that file system, since an NFS server may be away. A
#: container leaves the ring instead, or the other members would wait for its token for longer than all else takes.
_SHORTEN_BOOT = f"""rm -f {_API_UNIT_LINKS}
if systemd-detect-virt --quiet --container; then
    timeout 10 systemctl stop corosync.service || true
else
    sync --file-system /etc/systemd/system
fi
"""
#: The most seconds between two looks at a cluster that recovers. A look costs an emulated guest half a second.
_PAUSE = 3.0
#: Seconds for the cluster to turn one node off and on.
_FENCE_TIMEOUT = 300
#: Seconds for a node to answer one question.
_ANSWER_TIMEOUT = 120.0
#: Seconds for which a busy node is asked again, before anything has been done to it.
_PATIENCE = 180.0
_ERRORS = (HalabError, OSError, TimeoutError, ValueError)


@dataclass(frozen=True, slots=True)
class Proof:
    """The outcome for one node."""

    node: str
    #: The fence devices that were used.
    device: str
    #: Seconds from the request until the cluster confirmed it.
    fenced: float | None
    #: Seconds from the request until the node was back.
    back: float | None
    #: What was awaited and what was seen; "" if the fencing has worked.
    problem: str = ""


class ProofError(HalabError):
    """A fenced node has not come back."""


@dataclass(frozen=True)
class _Milestones:
    """Events that tell how far one node's fencing has come. A failure sets them too, so that no task waits forever."""

    #: The cluster has turned it off and on.
    fenced: asyncio.Event = field(default_factory=asyncio.Event)
    #: Its membership and its resources are back. Units that only systemd starts may still be starting.
    rejoined: asyncio.Event = field(default_factory=asyncio.Event)


class _Boot(NamedTuple):
    id: str
    #: How many units have yet to start, and how many of them are Pacemaker's.
    starting_units: int = 0
    starting_resources: int = 0


def targets(topology: Topology) -> tuple[str, ...]:
    """The names of all nodes that some cluster of the stack can fence."""
    return tuple(node.name for cluster in topology.clusters for node in fencing.targets(topology, cluster))


def rounds(topology: Topology, cluster: Cluster, dc: str, only: Iterable[str]) -> tuple[tuple[Node, ...], ...]:
    """Groups the nodes of `only` into rounds. The first has those without a vote and one member; the DC comes last."""
    wanted = set(only)
    nodes = [node for node in fencing.targets(topology, cluster) if node.name in wanted]
    members = sorted((node for node in nodes if node in cluster.members), key=lambda node: node.name == dc)
    without_vote = [node for node in nodes if node not in cluster.members]
    groups = [(*without_vote, *members[:1]), *((member,) for member in members[1:])]
    return tuple(group for group in groups if group)


async def prove(
    topology: Topology,
    run: Run,
    nodes: Iterable[str] | None = None,
    *,
    timeout: float = 900.0,
    abreast: int | None = None,
    disposable: bool = False,
    done: Callable[[Proof], None] = lambda proof: None,
) -> list[Proof]:
    """Fence the nodes, by default all, and wait up to `timeout` seconds for each to be back. `done` gets each proof.

    The clusters work side by side. After a node that does not come back, its cluster fences no further member.

    At most `abreast` nodes boot at once: on an overloaded host, healthy members would miss their token and be fenced
    in earnest.
    """
    chosen = frozenset(targets(topology) if nodes is None else nodes)
    boot_slots = asyncio.Semaphore(abreast or len(topology.nodes))
    provers = [_Prover(topology, cluster, run, timeout, boot_slots, disposable, done) for cluster in topology.clusters]
    proofs_by_cluster = await asyncio.gather(*(prover.prove(chosen) for prover in provers))
    return [proof for proofs in proofs_by_cluster for proof in proofs]


def lost(before: crm.ClusterState, after: crm.ClusterState, node: str) -> tuple[str, ...]:
    """List what has not recovered between the cluster's states `before` and `after` the node's fencing.

    That can be the node's membership, its instances of clones, and other resources that now run nowhere. The list is
    empty for a node that is in no cluster.
    """
    if all(member.name != node for member in before.nodes):
        return ()
    missing = []
    health = next((member.health for member in after.nodes if member.name == node), "absent")
    if health != "online":
        missing.append(f"{node} is {health}")
    on_node = {(resource.id, resource.role) for resource in after.resources if node in resource.nodes}
    for resource in before.resources:
        if resource.clone and node in resource.nodes and (resource.id, resource.role) not in on_node:
            missing.append(f"{resource.id} {resource.role.lower()} on {node}")
    running = {resource.id for resource in after.resources if resource.nodes}
    for resource in before.resources:
        if not resource.clone and resource.nodes and resource.id not in running:
            missing.append(resource.id)
    return tuple(missing)


class _Prover:
    """The proof for one cluster. Its *witness* is the member that asks for a fencing and then watches the recovery."""

    def __init__(
        self,
        topology: Topology,
        cluster: Cluster,
        run: Run,
        timeout: float,
        boot_slots: asyncio.Semaphore,
        disposable: bool,
        done: Callable[[Proof], None],
    ) -> None:
        self._topology = topology
        self._cluster = cluster
        self._run = run
        self._timeout = timeout
        self._boot_slots = boot_slots
        self._disposable = disposable
        self._done = done
        self._devices = {node: "+".join(levels[1]) for node, levels in fencing.levels(topology, cluster).items()}

    async def prove(self, chosen: frozenset[str]) -> list[Proof]:
        """Fence the `chosen` nodes in rounds. Each begins when the last round has rejoined, and all earlier ones are
        back.
        """
        members = self._cluster.members
        before = await self._patiently(self._state, members[0].name)
        planned_rounds = rounds(self._topology, self._cluster, before.dc, chosen)
        if self._disposable:
            await self._patiently(lambda member: self._run(member, _MAKE_IDLE), members[0].name)
            # An idle cluster neither starts resources nor connects to a remote node again.
            before = replace(before, nodes=tuple(node for node in before.nodes if node.type == "member"), resources=())

        longest_unfenced_first = list(reversed(members))
        begun_rounds: list[list[asyncio.Task[Proof]]] = []
        failed: list[str] = []
        for victims in planned_rounds:
            for tasks in begun_rounds[:-1]:
                await asyncio.gather(*tasks)
            ended = [task.result() for tasks in begun_rounds for task in tasks if task.done()]
            failed = [proof.node for proof in ended if proof.problem]
            if failed:
                break
            longest_unfenced_first.sort(key=lambda member: member in victims)
            begun_rounds.append(await self._begin_round(victims, longest_unfenced_first[0].name, before))

        proofs = [await task for tasks in begun_rounds for task in tasks]
        reason = f"not tried: {', '.join(failed)} did not come back"
        for victims in planned_rounds[len(begun_rounds) :]:
            proofs += [Proof(node.name, self._devices[node.name], None, None, reason) for node in victims]
        return proofs

    async def _begin_round(
        self, victims: Sequence[Node], witness: str, before: crm.ClusterState
    ) -> list[asyncio.Task[Proof]]:
        """Start each victim's fencing, and return when the next round may begin."""
        members = self._cluster.members
        milestones = {node.name: _Milestones() for node in victims}
        # A member's death holds up the cluster's messages until its new membership, so the others are fenced first.
        others_fenced = [milestones[node.name].fenced for node in victims if node not in members]
        tasks = []
        for node in victims:
            after = others_fenced if node in members else []
            tasks.append(asyncio.create_task(self._fence_in_turn(node, witness, before, milestones[node.name], after)))
        for node in victims:
            if node in members or not self._disposable:
                await milestones[node.name].rejoined.wait()
        return tasks

    async def _fence_in_turn(
        self,
        node: Node,
        witness: str,
        before: crm.ClusterState,
        milestones: _Milestones,
        after: Iterable[asyncio.Event],
    ) -> Proof:
        for event in after:
            await event.wait()
        async with self._boot_slots:
            proof = await self._fence(node.name, witness, before, milestones)
        self._done(proof)
        return proof

    async def _fence(self, node: str, witness: str, before: crm.ClusterState, milestones: _Milestones) -> Proof:
        fenced_after: float | None = None
        try:
            if self._disposable:
                await self._patiently(lambda name: self._run(name, _SHORTEN_BOOT), node)
            old_boot = await self._patiently(self._boot, node)
            await self._patiently(self._boot, witness)
            wait = Wait(f"{node} to be back after its fencing", self._timeout)
            # stonith_admin ends when the cluster has fenced the node, or has failed to.
            await self._run(witness, f"stonith_admin --reboot {shlex.quote(node)} --timeout {_FENCE_TIMEOUT} 2>&1")
            fenced_after = wait.elapsed
            milestones.fenced.set()
            seen = "no answer"
            # The pause is a tenth of the time so far, because a container is back in seconds.
            while seen and await wait.again_async(seen, pause=min(_PAUSE, max(0.3, wait.elapsed / 10))):
                seen = await self._still_missing(node, old_boot.id, witness, before, milestones)
            if seen:
                raise ProofError(f"waited {self._timeout:.0f} s for {wait.awaited}; last seen: {seen}")
            return Proof(node, self._devices[node], fenced_after, wait.elapsed)
        except _ERRORS as error:
            return Proof(node, self._devices[node], fenced_after, None, str(error) or type(error).__name__)
        finally:
            milestones.fenced.set()
            milestones.rejoined.set()

    async def _still_missing(
        self, node: str, old_boot_id: str, witness: str, before: crm.ClusterState, milestones: _Milestones
    ) -> str:
        """What keeps the node from counting as back; "" if nothing does."""
        try:
            boot = await self._boot(node)
            if boot.id == old_boot_id:
                return "it has not rebooted"
            if not milestones.rejoined.is_set() and (missing := lost(before, await self._state(witness), node)):
                return f"not back: {', '.join(missing)}"
        except _ERRORS as error:
            return str(error) or type(error).__name__
        if not boot.starting_resources:
            milestones.rejoined.set()
        return f"{boot.starting_units} units still starting" if boot.starting_units else ""

    async def _patiently[T](self, ask: Callable[[str], Awaitable[T]], node: str) -> T:
        """Repeat a request until the node answers it. A busy node may miss one."""
        wait = Wait(f"an answer of {node}", min(_PATIENCE, self._timeout), _PAUSE)
        while True:
            try:
                return await ask(node)
            except _ERRORS as error:
                if not await wait.again_async(error):
                    raise

    async def _boot(self, node: str) -> _Boot:
        """Ask the node for its boot id, and for the state of its units. In a disposable cloud, starting units are
        ignored.
        """
        script = _BOOT_ID if self._disposable else _BOOT_ID + _STARTING_UNITS
        boot_id, *counts = (await asyncio.wait_for(self._run(node, script), _ANSWER_TIMEOUT)).split()
        return _Boot(boot_id, *map(int, counts))

    async def _state(self, member: str) -> crm.ClusterState:
        return crm.parse(await asyncio.wait_for(self._run(member, crm.COMMAND), _ANSWER_TIMEOUT))
