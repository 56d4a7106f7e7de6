"""ICMP echo requests (RFC 792) to a VIP."""

from __future__ import annotations

import os
import socket
import struct
import time

from halab import debug
from halab.api.cloud import Cloud
from halab.components.variant import Service
from halab.fault.explain.patterns import vip_of
from halab.fault.runner import Workload


class Pings(Workload):
    """To `address`, by default the database's VIP."""

    interval, timeout = 0.1, 2.0

    def __init__(self, address: str = "") -> None:
        self._given = address
        self.needs = () if address else (vip_of(Service.GALERA),)

    def setup(self, cloud: Cloud) -> None:
        self._address = self._given or str(cloud.topology.vip(Service.GALERA).ip)
        self._timeout = self.pace(cloud).timeout

    def invoke(self, n: int) -> None:
        sequence, deadline = n & 0xFFFF, time.monotonic() + self._timeout
        with _icmp() as wire:
            wire.settimeout(self._timeout)
            wire.connect((self._address, 0))
            wire.send(echo(os.getpid() & 0xFFFF, sequence))
            while not replies(wire.recv(1024), sequence):
                wire.settimeout(max(deadline - time.monotonic(), 0.001))


def _icmp() -> socket.socket:
    """Without privileges where the kernel allows it (net.ipv4.ping_group_range), which a new namespace never does."""
    try:
        wire = socket.socket(socket.AF_INET, socket.SOCK_DGRAM, socket.IPPROTO_ICMP)
    except PermissionError:
        debug.handled()
        wire = socket.socket(socket.AF_INET, socket.SOCK_RAW, socket.IPPROTO_ICMP)
    return wire


def echo(identifier: int, sequence: int) -> bytes:
    """The request, its checksum as in RFC 1071."""
    packet = struct.pack("!BBHHH", 8, 0, 0, identifier, sequence)
    total = sum(struct.unpack("!4H", packet))
    total = (total & 0xFFFF) + (total >> 16)
    return packet[:2] + struct.pack("!H", ~total & 0xFFFF) + packet[4:]


def replies(packet: bytes, sequence: int) -> bool:
    """Whether a received packet, with its IP header (a raw socket) or without, is the reply to `sequence`."""
    if packet[:1] and packet[0] >> 4 == 4:
        packet = packet[(packet[0] & 0xF) * 4 :]
    return len(packet) >= 8 and packet[0] == 0 and struct.unpack("!H", packet[6:8])[0] == sequence
