"""`halab node`: faults that outlast their command, until the opposite verb or `up` undoes them."""

from __future__ import annotations

import os
import random
from collections.abc import Callable, Collection, Sequence
from itertools import product

from halab.api.cloud import Cloud
from halab.api.node import Node
from halab.components.model.topology import Cluster
from halab.debug import ignoring
from halab.errors import HalabError, RefusedError
from halab.fault import bridge, faults
from halab.fault.injection import Injection
from halab.fault.targets import fencing_cluster
from halab.host.waiting import Wait
from halab.screen.text import duration
from halab.stack.connection import undo
from halab.stack.connection.undo import Action, Held, Undo

_OFF, _FROZEN, _CUT, _FENCING = "off", "frozen", "cut", "fencing"
#: Seconds for a node to shut down and boot, and to answer one request. Emulated VMs get ten times as long.
_BOOT, _ANSWER = 300.0, 5.0
_POLL = 0.5
#: The exit status of Pacemaker's tools on a node where it does not run.
_NO_PACEMAKER = 102
_BOOT_ID = "cat /proc/sys/kernel/random/boot_id"


class Verbs:
    """Each verb checks all of its nodes before it changes any, and can be repeated. `say` gets a line for each node."""

    def __init__(self, cloud: Cloud, say: Callable[[str], None]) -> None:
        self._cloud, self._say = cloud, say
        self._slower = cloud.connection.kind.paced(1, emulated=10)

    def off(self, nodes: Sequence[Node]) -> None:
        clusters = [cluster for cluster in self._clusters(nodes) if self._fence_to_off(cluster, nodes)]
        for node in nodes:
            self._held(_OFF, node).add(Undo(Action.POWER_ON, node.name))
            node.power_off()
        for node in nodes:
            self._held(_FROZEN, node).release()
            self._say(f"{node} is powered off")
        for cluster in clusters:
            self._say(f"until `node on`, the cluster {cluster.name} leaves every node off that it fences")

    def on(self, nodes: Sequence[Node], *, wait: bool = True) -> None:
        self._require(nodes, "running", "shut off")
        kept = [node for node in self._cloud.nodes if node not in nodes and self._held(_OFF, node)]
        clusters = [cluster for cluster in self._clusters(nodes) if cluster not in self._clusters(kept)]
        # Before the power-on if a member runs: a fencing that is still to come would leave the node off.
        later = [cluster for cluster in clusters if not self._fence_to_reboot(cluster)]
        for node in nodes:
            self._say(f"{node} is powered on" if self._start(node) else f"{node} is already running")
            self._held(_OFF, node).release()
        if wait or later:
            self._await(dict.fromkeys(nodes, ""), power_on=True)
        for cluster in later:
            self._held(_FENCING, cluster.name).release()

    def reboot(self, nodes: Sequence[Node], *, wait: bool = True) -> None:
        self._require(nodes, "running")
        for node in nodes:
            if self._held(_CUT, node):
                raise RefusedError(f"NODE: {node}: it is cut off; first run {self._command('join', node)}")
        boots = {node: self._ask(node, _BOOT_ID) for node in nodes}
        for node in nodes:
            node.run("systemctl reboot")
            self._say(f"{node} is shutting down")
        if wait:
            self._await(boots, power_on=False)

    def freeze(self, nodes: Sequence[Node]) -> None:
        self._require(nodes, "running", "paused")
        for node in nodes:
            if node.power_state().runs:
                faults.Pause(node).inject(self._injection(_FROZEN, node))
            fenced = "; that ends when its cluster fences it" if fencing_cluster(self._cloud, node) else ""
            self._say(f"{node} is frozen{fenced}")

    def thaw(self, nodes: Sequence[Node]) -> None:
        for node in nodes:
            state, held = node.power_state().state, self._held(_FROZEN, node)
            why = "was fenced or restarted meanwhile" if held else "was not frozen"
            held.add(Undo(Action.RESUME, node.name))
            held.release()
            self._say(f"{node} is thawed" if state == "paused" else f"{node} {why}, and is {state}")

    def cut(self, nodes: Sequence[Node], others: Sequence[Node] = ()) -> None:
        """From `others`, or else from every node and client."""
        if others:
            for node, other in product(nodes, others):
                faults.Partition(node, other).inject(self._injection(_CUT, *sorted((node.name, other.name))))
                self._say(f"{node} is cut off from {other}")
            return
        self._require(nodes, "running", "paused")
        for node in nodes:
            faults.LinkDown(node).inject(injection := self._injection(_CUT, node))
            if root := os.geteuid() == 0:
                bridge.isolate(injection, node)
            until = "" if root else "; without root, that ends when it is fenced or powered off"
            self._say(f"{node} is cut off from all nodes and clients{until}")

    def join(self, nodes: Sequence[Node]) -> None:
        cuts = [ends for kind, *ends in undo.held(self._cloud.workspace.paths) if kind == _CUT]
        for node in nodes:
            own = [ends for ends in cuts if node.name in ends]
            for ends in own:
                self._held(_CUT, *ends).release()
            self._say(f"{node} is connected again" if own else f"{node} was not cut off")

    def undo(self, held: Collection[tuple[str, ...]]) -> None:
        """Undo these of `undo.held`."""
        for kind, *ends in held:
            if kind == _CUT:
                self._held(kind, *ends).release()
                self._say(f"{' and '.join(ends)} connected again")
        nodes = self._cloud.nodes
        self.thaw([node for node in nodes if (_FROZEN, node.name) in held])
        if any(kind == _OFF for kind, *_ in held):
            # This includes the nodes that were fenced meanwhile.
            self.on([node for node in nodes if (_OFF, node.name) in held or not node.power_state().id], wait=False)

    def states(self) -> list[dict[str, object]]:
        """Every node's power and cuts, for programs."""
        cuts = [set(ends) for kind, *ends in undo.held(self._cloud.workspace.paths) if kind == _CUT]
        return [
            {
                "name": name,
                "state": power.state,
                "isolated": {name} in cuts,
                "cut_from": sorted(other for ends in cuts if name in ends for other in ends - {name}),
            }
            for name, power in self._cloud.connection.power.vms().items()
        ]

    def _require(self, nodes: Sequence[Node], *states: str) -> None:
        for node in nodes:
            if (state := node.power_state().state) not in states:
                verb = {"paused": "thaw", "shut off": "on"}.get(state)
                advice = self._command(verb, node) if verb else f"./halab up --stack {self._cloud.name}"
                raise RefusedError(f"NODE: {node}: it is {state}; first run {advice}")

    def _command(self, verb: str, node: Node) -> str:
        return f"./halab node {verb} {node} --stack {self._cloud.name}"

    def _held(self, *name: Node | str) -> Held:
        return Held(self._cloud.connection, tuple(map(str, name)))

    def _injection(self, *name: Node | str) -> Injection:
        return Injection(self._cloud, random.Random(), self._held(*name))

    def _ask(self, node: Node, script: str) -> str:
        return node.run(script, timeout=_ANSWER * self._slower).stdout

    def _clusters(self, nodes: Sequence[Node]) -> list[Cluster]:
        return list(dict.fromkeys(filter(None, (fencing_cluster(self._cloud, node) for node in nodes))))

    def _members(self, cluster: Cluster) -> list[Node]:
        """Those that may answer. A partitioned member comes last, because its changes may reach nobody."""
        members = [self._cloud.node(member.name) for member in cluster.members]
        cut = [name for kind, *ends in undo.held(self._cloud.workspace.paths) if kind == _CUT for name in ends]
        running = (node for node in members if node.power_state().runs and not self._held(_CUT, node))
        return sorted(running, key=lambda node: cut.count(node.name))

    def _fence_to_off(self, cluster: Cluster, victims: Sequence[Node]) -> bool:
        """Otherwise the cluster would power the victims on again. Returns whether a member has accepted it."""
        held = self._held(_FENCING, cluster.name)
        members, earlier = sorted(self._members(cluster), key=victims.__contains__), held.steps
        for member in members:
            before = held.steps
            # After an earlier `node off`, only its undo knows the user's own action.
            restore = earlier[0].script if earlier else faults.script("fence_to_reboot")
            held.replace([Undo(Action.PERSISTENT, member.name, restore)])
            with ignoring(HalabError):
                outcome = member.run(faults.script("fence_to_off"), check=False, timeout=_ANSWER * self._slower)
                if outcome.status == 0:
                    if (former := outcome.stdout.split()) and not earlier:
                        held.replace([Undo(Action.PERSISTENT, member.name, faults.script("fence_to_reboot", *former))])
                    return True
                if outcome.status == _NO_PACEMAKER:  # Nothing was changed, and an undo would wait for that Pacemaker.
                    held.replace(before)
        if members and not earlier:
            self._say(f"no member of the cluster {cluster.name} answers; when it runs, it may power the nodes on")
        return False

    def _fence_to_reboot(self, cluster: Cluster) -> bool:
        """Returns False if that has to wait for a member's boot."""
        if not (held := self._held(_FENCING, cluster.name)):
            return True
        for member in self._members(cluster):
            with ignoring(HalabError):
                self._ask(member, held.steps[0].script)
                held.replace([])
                return True
        return False

    def _start(self, node: Node) -> bool:
        if node.power_state().id:
            return False
        try:
            node.power_on()
        except HalabError:
            if not node.power_state().id:  # Its cluster may have been faster.
                raise
        return True

    def _await(self, boots: dict[Node, str], *, power_on: bool) -> None:
        """Until each node answers with another boot id. `power_on`: again, after a fencing that was under way."""
        wait = Wait("nodes to boot", _BOOT * self._slower, interval=_POLL)
        waiting = [node for node in boots if not self._held(_CUT, node)]
        while waiting:
            node = waiting.pop(0)
            if power_on:
                self._start(node)
            try:
                if self._ask(node, _BOOT_ID) != boots[node]:
                    self._say(f"{node} answers SSH after {duration(wait.elapsed)}")
                    continue
                seen = "it has not shut down"
            except HalabError as error:
                seen = str(error)
            if not wait.again(f"{node}: {seen}"):
                log = f"./halab console {node} --log --stack {self._cloud.name}"
                raise HalabError(f"waited {duration(wait.elapsed)} for {node} to boot; saw: {seen}; run {log}")
            waiting.append(node)
