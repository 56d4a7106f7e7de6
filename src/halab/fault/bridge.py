"""Faults on the cloud's bridge, of which nodes see nothing but the effect: dropped, lost and delayed frames."""

from __future__ import annotations

import fcntl
import os
import random
import secrets
import select
import socket
import struct
import threading
import time
from collections import defaultdict, deque
from collections.abc import Iterator, Sequence
from functools import partial

from halab import children
from halab.api.cloud import Cloud
from halab.api.node import Node
from halab.backend.hosts import shell
from halab.components.variant import LabHost
from halab.debug import ignoring
from halab.errors import HalabError, RefusedError
from halab.fault.injection import Injection
from halab.stack.connection.undo import Action, Undo

#: linux/if_tun.h and linux/if_packet.h. Both ends keep a frame's virtio header, or its checksum would never be made.
_TUNSETIFF, _TAP_WITH_HEADER = 0x400454CA, 0x0002 | 0x1000 | 0x4000
_SOL_PACKET, _PACKET_VNET_HDR, _PACKET_IGNORE_OUTGOING, _ETH_P_ALL = 263, 15, 23, 3
_FRAME = 1 << 17
#: Seconds between two looks at whether an impaired node has restarted.
_FOLLOW = 0.2
_REMOVE_CHAIN = """ebtables-nft -L {0} >/dev/null 2>&1 || exit 0
for hook in FORWARD INPUT; do ebtables-nft -D $hook -j {0}; done
ebtables-nft -F {0} && ebtables-nft -X {0}"""


def partition(injection: Injection, side: Sequence[Node], other: Sequence[Node], *, one_way: bool) -> None:
    """Drop frames from `side` to `other`, and unless `one_way` also back."""
    cloud, matches = injection.cloud, defaultdict[LabHost | None, list[str]](list)
    for senders, receivers in ((side, other),) if one_way else ((side, other), (other, side)):
        for receiver in receivers:
            rules = _between(cloud, senders, receiver)
            matches[cloud.topology.host_of(receiver.name)] += (f"{'-p ! ARP ' * one_way}{rule}" for rule in rules)
    for host, found in matches.items():
        _drop(injection, found, host)


def _between(cloud: Cloud, senders: Sequence[Node], receiver: Node) -> Iterator[str]:
    """Only the port selects one receiver of a broadcast, and only the MAC address outlasts the receiver's restart."""
    port = [f"-o {cloud.connection.power.port(receiver.name)}"] if receiver.power_state().id else []
    for target in (f"-d {_mac(cloud, receiver)}", *port):
        yield from (f"-s {_mac(cloud, sender)} {target}" for sender in senders)


def _mac(cloud: Cloud, node: Node) -> str:
    return cloud.topology.node(node.name).nics[0].mac


def silence(injection: Injection, node: Node) -> None:
    """Drop all that the node sends, until it restarts with another port."""
    _drop(injection, [f"-i {injection.cloud.connection.power.port(node.name)}"])


def isolate(injection: Injection, node: Node) -> None:
    """Drop all that the node sends, also after it has restarted."""
    topology = injection.cloud.topology
    _drop(injection, [f"-s {nic.mac}" for nic in topology.node(node.name).nics], topology.host_of(node.name))


def _drop(injection: Injection, matches: Sequence[str], host: LabHost | None = None) -> None:
    """`host`: the lab host whose bridge filters the frames."""
    if host is None and os.geteuid() != 0:
        raise RefusedError("a partition needs root, because it filters frames on the cloud's bridge")
    chain = f"halab-{secrets.token_hex(4)}"
    injection.journal(Undo(Action.HOST, host.name if host else "", _REMOVE_CHAIN.format(chain)))
    jumps = (f"-A {hook} -j {chain}" for hook in ("FORWARD", "INPUT"))
    rules = ["*filter", f":{chain} RETURN", *(f"-A {chain} {match} -j DROP" for match in matches), *jumps, ""]
    if host:
        shell.as_root(host.uri, "\n".join(["ebtables-nft-restore --noflush <<'END'", *rules[:-1], "END", ""]))
    else:
        _on_host(injection, "ebtables-nft-restore", "--noflush", given="\n".join(rules))


def _on_host(injection: Injection, *command: str, given: str = "") -> None:
    with injection.cloud.network():
        done = children.ask(command, stdin=None, input=given)
    if done.returncode:
        raise HalabError(f"{' '.join(command)} failed: {done.stderr.strip()}")


def impair(injection: Injection, node: Node, loss: float, delay: float) -> None:
    """Pass the node's frames through this process, which drops the fraction `loss` and delays the rest."""
    cloud, name = injection.cloud, f"halab-{secrets.token_hex(4)}"
    bridge = cloud.topology.cloud.bridge
    with cloud.network():
        tap = os.open("/dev/net/tun", os.O_RDWR)
        injection.defer(lambda: os.close(tap))
        fcntl.ioctl(tap, _TUNSETIFF, struct.pack("16sH", name.encode(), _TAP_WITH_HEADER))
        wire = socket.socket(socket.AF_PACKET, socket.SOCK_RAW)
    injection.defer(wire.close)
    for option in (_PACKET_VNET_HDR, _PACKET_IGNORE_OUTGOING):
        wire.setsockopt(_SOL_PACKET, option, 1)

    def divert(port: str) -> None:
        wire.bind((port, _ETH_P_ALL))
        back = f"! ip link show {port} || ip link set dev {port} master {bridge} arp on"
        injection.journal(Undo(Action.HOST, script=f"ip link set dev {name} nomaster; {back}"))
        # Off its bridge the port is an interface of the host, and would answer for the host's address.
        _on_host(injection, "ip", "link", "set", "dev", port, "nomaster", "arp", "off")
        _on_host(injection, "ip", "link", "set", "dev", name, "master", bridge, "up")

    def follow(run: str) -> None:
        """A node that was fenced comes back with another port, but a bad cable stays bad."""
        while not ended.wait(_FOLLOW):
            with ignoring(HalabError, OSError):  # it is off again
                if (state := node.power_state()).runs and state.id != run:
                    divert(cloud.connection.power.port(node.name))
                    run = state.id

    ended, chance = threading.Event(), random.Random(injection.random.random())
    relay = partial(_relay, wire.fileno(), tap, loss, delay, chance, ended)
    for work in (relay, partial(follow, node.power_state().id)):
        thread = threading.Thread(target=work, daemon=True)
        thread.start()
        injection.defer(thread.join)
    injection.defer(ended.set)
    divert(cloud.connection.power.port(node.name))


def _relay(node: int, tap: int, loss: float, delay: float, chance: random.Random, ended: threading.Event) -> None:
    late: deque[tuple[float, bytes]] = deque()
    while not ended.is_set():
        ready, _, _ = select.select([node, tap], [], [], max(0.0, late[0][0] - time.monotonic()) if late else 0.1)
        with ignoring(OSError):  # an end that is down loses its frames
            if tap in ready:
                os.write(node, os.read(tap, _FRAME))
            if node in ready and (frame := os.read(node, _FRAME)) and chance.random() >= loss:
                late.append((time.monotonic() + delay, frame))
            while late and late[0][0] <= time.monotonic():
                os.write(tap, late.popleft()[1])
