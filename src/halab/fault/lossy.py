"""A bad cable for a container, where the kernel may have no netem: its frames pass through this process."""

from __future__ import annotations

import fcntl
import os
import random
import select
import socket
import struct
import threading
import time
from collections import deque
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress

from halab import children
from halab.errors import HalabError

_TAP = "halab-lossy"
#: linux/if_tun.h and linux/if_packet.h. Both ends keep a frame's virtio header: without, its checksum is never made.
_TUNSETIFF, _TAP_WITH_HEADER = 0x400454CA, 0x0002 | 0x1000 | 0x4000
_SOL_PACKET, _PACKET_VNET_HDR, _PACKET_IGNORE_OUTGOING, _ETH_P_ALL = 263, 15, 23, 3
_FRAME = 1 << 17


@contextmanager
def cable(port: str, bridge: str, loss: float, delay: float, chance: random.Random) -> Iterator[None]:
    """Within it the share `loss` of what enters the bridge at that port is lost, and the rest is `delay` seconds late.

    Call it from the stack's network. A halab that is killed meanwhile leaves the port off its bridge, which `up` mends.
    Raises HalabError.
    """
    with ExitStack() as undo:
        tap = os.open("/dev/net/tun", os.O_RDWR)
        undo.callback(os.close, tap)
        fcntl.ioctl(tap, _TUNSETIFF, struct.pack("16sH", _TAP.encode(), _TAP_WITH_HEADER))
        node = undo.enter_context(socket.socket(socket.AF_PACKET, socket.SOCK_RAW))
        for option in (_PACKET_VNET_HDR, _PACKET_IGNORE_OUTGOING):
            node.setsockopt(_SOL_PACKET, option, 1)
        node.bind((port, _ETH_P_ALL))
        ended = threading.Event()
        relay = threading.Thread(target=_relay, args=(node.fileno(), tap, loss, delay, chance, ended), daemon=True)
        relay.start()
        undo.callback(relay.join)
        undo.callback(ended.set)
        # A node that was fenced meanwhile has another port.
        undo.callback(children.ask, ["ip", "link", "set", "dev", port, "master", bridge, "arp", "on"])
        undo.callback(children.ask, ["ip", "link", "set", "dev", _TAP, "nomaster"])
        # Off its bridge the port is an interface of the host's, and would answer for the host's address.
        for change in ((port, "nomaster", "arp", "off"), (_TAP, "master", bridge, "up")):
            if (done := children.ask(["ip", "link", "set", "dev", *change])).returncode:
                raise HalabError(f"the cable {port}: {done.stderr.strip()}")
        yield


def _relay(node: int, tap: int, loss: float, delay: float, chance: random.Random, ended: threading.Event) -> None:
    late: deque[tuple[float, bytes]] = deque()
    while not ended.is_set():
        ready, _, _ = select.select([node, tap], [], [], max(0.0, late[0][0] - time.monotonic()) if late else delay)
        with suppress(OSError):  # an end that is down loses its frames
            if tap in ready:
                os.write(node, os.read(tap, _FRAME))
            if node in ready and (frame := os.read(node, _FRAME)) and chance.random() >= loss:
                late.append((time.monotonic() + delay, frame))
            while late and late[0][0] <= time.monotonic():
                os.write(tap, late.popleft()[1])
