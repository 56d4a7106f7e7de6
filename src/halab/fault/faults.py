"""The faults. Each is undone at the end of `Scenario.inject`, also after Ctrl-C or a kill."""

from __future__ import annotations

import secrets
import shlex
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import Any

from halab.api.node import Node
from halab.components.cluster import fencing
from halab.components.recipes.recipe import PLAIN_CLIENTS
from halab.components.variant import Service, VipManager
from halab.errors import RefusedError
from halab.fault import bridge
from halab.fault.hosts import HostCut, HostOff
from halab.fault.injection import Fault, Injection, Together
from halab.fault.targets import fencing_cluster
from halab.stack.connection.undo import Action, Undo

__all__ = [
    "BlockPorts",
    "ClockSkew",
    "CutTunnels",
    "DisableFencing",
    "DropLargeFrames",
    "FillDisk",
    "Hang",
    "HostCut",
    "HostOff",
    "Kill",
    "LinkCut",
    "LinkDown",
    "Migrate",
    "MoveVip",
    "Netem",
    "Partition",
    "Pause",
    "PowerOff",
    "Reboot",
    "Restart",
    "Script",
    "Slow",
    "Together",
]

_FUNCTIONS = Path(__file__).with_suffix(".sh")
#: Why containers cannot have these faults.
SHARED_DISK, SHARED_CLOCK = "a container writes to the host's disk", "a container has the host's clock"


def _several(nodes: Node | Iterable[Node]) -> tuple[Node, ...]:
    found = (nodes,) if isinstance(nodes, Node) else tuple(nodes)
    if not found or not all(isinstance(node, Node) for node in found):
        raise RefusedError(f"nodes: {nodes!r}: one or more nodes are needed, such as cloud.node('controller-1')")
    return found


def _names(nodes: Iterable[Node]) -> str:
    return ", ".join(sorted(node.name for node in nodes))


def script(*call: object) -> str:
    """A script that calls a function of faults.sh."""
    return f"{PLAIN_CLIENTS}{_FUNCTIONS.read_text()}\n{shlex.join(map(str, call))}"


def _call(
    injection: Injection, node: Node, do: Sequence[object], undo: Sequence[object] = (), *, persistent: bool = False
) -> None:
    """Run a function of faults.sh on the node, after announcing the function that undoes it."""
    name = f"ID=halab-fault-{secrets.token_hex(4)}\n"
    if undo:
        injection.undo_with(node, name + script(*undo), persistent=persistent)
    node.run(name + script(*do))


def _share_hosts_kernel(injection: Injection) -> bool:
    return not injection.cloud.connection.kind.has_own_kernel


def _fencers(injection: Injection, victims: Sequence[Node]) -> list[Node]:
    """A surviving member of each cluster that would fence one of the victims."""
    cloud, names = injection.cloud, {victim.name for victim in victims}
    clusters = dict.fromkeys(filter(None, (fencing_cluster(cloud, victim) for victim in victims)))
    survivors = ([member.name for member in cluster.members if member.name not in names] for cluster in clusters)
    return [cloud.node(members[0]) for members in survivors if members]


class PowerOff(Fault):
    """Cut the power. A cluster that fences a node also powers it on again, unless it is to `stay_off`."""

    def __init__(self, nodes: Node | Iterable[Node], *, stay_off: bool = False) -> None:
        nodes, self._stay_off = _several(nodes), stay_off
        super().__init__(nodes, f"{_names(nodes)} powered off" + " and kept off" * stay_off)

    def inject(self, injection: Injection) -> None:
        for member in _fencers(injection, self.nodes) if self._stay_off else ():
            former = member.run(script("fencing_action")).stdout.split()
            _call(injection, member, ["fence_to_off"], ["fence_to_reboot", *former], persistent=True)
        for node in reversed(self.nodes):
            injection.journal(Undo(Action.POWER_ON, node.name))
        for node in self.nodes:
            node.power_off()


class Pause(Fault):
    """Stop whole nodes, as a hypervisor can; their memory and connections stay."""

    def __init__(self, nodes: Node | Iterable[Node]) -> None:
        nodes = _several(nodes)
        super().__init__(nodes, f"{_names(nodes)} paused")

    def inject(self, injection: Injection) -> None:
        for node in self.nodes:
            injection.journal(Undo(Action.RESUME, node.name))
            if _share_hosts_kernel(injection):  # The host's kernel would go on answering ARP, ping and TCP for it.
                bridge.silence(injection, node)
            node.pause()


class LinkDown(Fault):
    """Set all links of the nodes down: neither other nodes nor clients reach them."""

    def __init__(self, nodes: Node | Iterable[Node]) -> None:
        nodes = _several(nodes)
        super().__init__(nodes, f"all links of {_names(nodes)} set down")

    def inject(self, injection: Injection) -> None:
        for node in self.nodes:
            injection.journal(Undo(Action.LINK_UP, node.name, run=node.power_state().id))
            node.set_link(up=False)


class Partition(Fault):
    """Drop the frames between `side` and `other`, by default all other nodes. Clients still reach both sides.

    With `one_way`, only frames from `side` to `other` are dropped, and ARP passes. It needs root.
    """

    def __init__(
        self, side: Node | Iterable[Node], other: Node | Iterable[Node] | None = None, *, one_way: bool = False
    ) -> None:
        side, self._other, self._one_way = _several(side), () if other is None else _several(other), one_way
        if both := set(side) & set(self._other):
            raise RefusedError(f"other: {_names(both)}: a node can be on only one side of a partition")
        relation = "cannot send to" if one_way else "partitioned from"
        super().__init__(side, f"{_names(side)} {relation} {_names(self._other) or 'all other nodes'}")

    def inject(self, injection: Injection) -> None:
        other = self._other or tuple(node for node in injection.cloud.nodes if node not in self.nodes)
        bridge.partition(injection, self.nodes, other, one_way=self._one_way)


class LinkCut(Fault):
    """The link between two nodes. Both are its victims, since either may have to go."""

    def __init__(self, first: Node, second: Node) -> None:
        super().__init__((first, second), f"the link between {first} and {second} cut")
        self._partition = Partition(first, second)

    def inject(self, injection: Injection) -> None:
        self._partition.inject(injection)


class Netem(Fault):
    """Drop the fraction `loss` of the packets that the node sends, and delay the rest by `delay` seconds."""

    def __init__(self, node: Node, *, loss: float = 0.0, delay: float = 0.0) -> None:
        if not 0 <= loss <= 1:
            raise RefusedError(f"loss: {loss!r}: a fraction from 0 to 1 is needed")
        if not 0 <= delay <= 60:
            raise RefusedError(f"delay: {delay!r}: seconds from 0 to 60 are needed")
        self._loss, self._delay = loss, delay
        super().__init__(_several(node), f"{node} loses {loss:.0%} of its packets, delays the rest {delay * 1000:g} ms")

    def inject(self, injection: Injection) -> None:
        if _share_hosts_kernel(injection):  # Their kernel is the host's, which may lack netem.
            bridge.impair(injection, self.nodes[0], self._loss, self._delay)
        else:
            add = ["add_netem", f"{self._loss * 100:g}", f"{self._delay * 1000:g}"]
            _call(injection, self.nodes[0], add, ["remove_netem"])


class _OnNode(Fault):
    """`needs_vms`: why containers cannot have it."""

    needs_vms, persistent = "", False

    def __init__(self, node: Node, description: str, do: Sequence[object], undo: Sequence[object] = ()) -> None:
        super().__init__(_several(node), description)
        self._do, self._undo = do, undo

    def inject(self, injection: Injection) -> None:
        if self.needs_vms and _share_hosts_kernel(injection):
            raise RefusedError(f"{type(self).__name__} needs VMs (hypervisor.domain_type): {self.needs_vms}")
        _call(injection, self.nodes[0], self._do, self._undo, persistent=self.persistent)


class Kill(_OnNode):
    """SIGKILL to all processes of a name, or of a systemd unit. Restarting them is the cloud's job."""

    def __init__(self, node: Node, process: str = "", *, unit: str = "") -> None:
        if bool(process) == bool(unit):
            raise RefusedError(f"process, unit: {process!r}, {unit!r}: exactly one of them is needed")
        do = ["signal_unit", "KILL", unit] if unit else ["signal_process", "KILL", process]
        super().__init__(node, f"{unit or process} killed on {node}", do)


class Hang(_OnNode):
    """SIGSTOP to a systemd unit, or to all processes of a name: they accept connections, but do not answer."""

    def __init__(self, node: Node, unit: str = "", *, process: str = "") -> None:
        if bool(process) == bool(unit):
            raise RefusedError(f"unit, process: {unit!r}, {process!r}: exactly one of them is needed")
        kind, name = ("unit", unit) if unit else ("process", process)
        description = f"{name} on {node} stopped by SIGSTOP"
        super().__init__(node, description, [f"signal_{kind}", "STOP", name], [f"continue_{kind}", name])


class Slow(_OnNode):
    """A systemd unit, or all processes of a name, stand still for the fraction `stopped` of every second."""

    def __init__(self, node: Node, unit: str = "", *, process: str = "", stopped: float = 0.9) -> None:
        if bool(process) == bool(unit):
            raise RefusedError(f"unit, process: {unit!r}, {process!r}: exactly one of them is needed")
        if not 0 < stopped < 1:
            raise RefusedError(f"stopped: {stopped!r}: a fraction between 0 and 1 is needed")
        kind, name = ("unit", unit) if unit else ("process", process)
        description = f"{name} on {node} stopped for {stopped:g} s of every second"
        do = ["slow", kind, name, f"{stopped:.3f}", f"{1 - stopped:.3f}"]
        super().__init__(node, description, do, ["end_slowness", kind, name])


class DropLargeFrames(_OnNode):
    """Drop the frames of more than `size` bytes that the node sends, as a switch with too small an MTU does."""

    def __init__(self, node: Node, size: int = 600) -> None:
        if not isinstance(size, int) or not 200 <= size <= 1500:
            raise RefusedError(f"size: {size!r}: bytes from 200 to 1500 are needed")
        super().__init__(
            node, f"{node} drops its frames of over {size} bytes", ["limit_frames", size], ["unlimit_frames"]
        )


class CutTunnels(_OnNode):
    """No traffic of instances leaves the chassis. The node's services still reach their peers."""

    def __init__(self, node: Node) -> None:
        super().__init__(node, f"the tunnels of {node} cut", ["cut_tunnels"], ["mend_tunnels"])


class Migrate(Fault):
    """Begin a slow live migration of a server, until its memory is on the way. Add the fault that meets it."""

    def __init__(self, server: str, source: Node, target: Node) -> None:
        super().__init__((), f"a live migration from {source} to {target} begun")
        self._server, self._source, self._target = server, source, target

    def inject(self, injection: Injection) -> None:
        _call(injection, self._source, ["brake_migration", self._server], ["release_migration", self._server])
        nova: Any = injection.cloud.openstack().compute
        nova.live_migrate_server(self._server, host=self._target.name, block_migration="auto")
        patience = injection.cloud.connection.kind.paced(120, emulated=900)
        _call(injection, self._source, ["await_migration", self._server, patience])


class BlockPorts(_OnNode):
    """Drop the TCP packets that the node sends from these ports, or to them; with `udp`, the UDP packets.

    With `server_only`, only those from these ports at its own address: its clients and its VIPs keep working.
    """

    def __init__(self, node: Node, *ports: int, udp: bool = False, server_only: bool = False) -> None:
        if not ports or not all(isinstance(port, int) and 0 < port < 65535 for port in ports):
            raise RefusedError(f"ports: {ports!r}: one or more numbers from 1 to 65534 are needed")
        protocol = "udp" if udp else "tcp"
        ends = [f"from {_several(node)[0].address} sport"] if server_only else ["sport", "dport"]
        packets = [f"ipproto {protocol} {end} {port}" for port in ports for end in ends]
        description = f"{protocol.upper()} ports {', '.join(map(str, ports))} blocked on {node}"
        super().__init__(node, description, ["block", *packets], ["unblock", *packets])


class Restart(_OnNode):
    """Restart a systemd unit, and wait only until it listens on its port."""

    def __init__(self, node: Node, unit: str, port: int) -> None:
        do = ["restart_until_listening", unit, port]
        super().__init__(node, f"{unit} restarted on {node}", do, ["start_unit", unit])


class Reboot(_OnNode):
    """An orderly `systemctl reboot`."""

    may_reboot = True

    def __init__(self, node: Node) -> None:
        super().__init__(node, f"systemctl reboot on {node}", ["systemctl", "reboot"])


class FillDisk(_OnNode):
    """Fill the node's root file system."""

    needs_vms, persistent = SHARED_DISK, True

    def __init__(self, node: Node) -> None:
        super().__init__(node, f"the disk of {node} filled", ["fill_disk"], ["free_disk"])


class ClockSkew(_OnNode):
    """Set the node's clock ahead by `seconds`, or back if that is negative."""

    needs_vms = SHARED_CLOCK

    def __init__(self, node: Node, seconds: int) -> None:
        skew = f"{int(seconds):+d}"
        super().__init__(node, f"the clock of {node} moved by {skew} s", ["skew_clock", skew], ["restore_clock"])


class MoveVip(Fault):
    """Take a service's VIP from a node that keeps running: Pacemaker bans it there, or keepalived stops."""

    def __init__(self, node: Node, service: str = Service.GALERA) -> None:
        self._service = service
        super().__init__(_several(node), f"the VIP of {service} moved away from {node}")

    def inject(self, injection: Injection) -> None:
        topology, (node,) = injection.cloud.topology, self.nodes
        vip = topology.vip(topology.stack.service(self._service))
        if topology.stack.vips.manager is VipManager.KEEPALIVED:
            _call(injection, node, ["stop_unit", "keepalived"], ["start_unit", "keepalived"])
        else:
            # Another node lifts the ban, in case the victim is gone by then.
            other = injection.cloud.node(next((name for name in vip.nodes if name != node.name), node.name))
            _call(injection, other, ["ban", vip.resource, node.name], ["unban"], persistent=True)


class DisableFencing(Fault):
    """Stop the fence devices of the cluster that would fence the node."""

    def __init__(self, node: Node) -> None:
        super().__init__(_several(node), f"no fence device works for {node}")

    def inject(self, injection: Injection) -> None:
        cluster = fencing_cluster(injection.cloud, self.nodes[0])
        for member in _fencers(injection, self.nodes):
            devices = [one.id for one in fencing.devices(injection.cloud.topology, cluster)] if cluster else []
            _call(injection, member, ["stop_devices", *devices], ["start_devices", *devices], persistent=True)


class Script(Fault):
    """Your own bash script on a node. For `undo` and `persistent`, see `Injection.undo_with`."""

    def __init__(self, node: Node, script: str, *, undo: str = "", persistent: bool = False) -> None:
        self._script, self._undo, self._persistent = script, undo, persistent
        super().__init__(_several(node), f"a script run on {node}")

    def inject(self, injection: Injection) -> None:
        if self._undo:
            injection.undo_with(self.nodes[0], self._undo, persistent=self._persistent)
        self.nodes[0].run(self._script)
