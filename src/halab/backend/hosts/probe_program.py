"""The program that probe.py runs on a lab host. It answers each line on stdin with one line, until stdin ends.

It runs as root, with only the standard library. Its arguments are the host's address for the tunnels, their UDP port,
and a token that tells this run's datagrams from all others.
"""

from __future__ import annotations

import socket
import sys
import threading
import time
from contextlib import suppress

#: A tunnel that holds the port discards a datagram that begins so.
_INVALID_VXLAN_HEADER = bytes(8)


def _listen(listener: socket.socket, payload: bytes, senders: set[str]) -> None:
    while True:
        packet, (sender, _) = listener.recvfrom(256)
        if packet.endswith(payload):
            senders.add(sender)


def _send(source: str, target: str, port: int, payload: bytes) -> None:
    # Like a tunnel's, the source port is arbitrary, so that no firewall takes the datagram for a reply.
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sender:
        sender.bind((source, 0))
        with suppress(OSError):  # this host's own firewall drops it
            sender.sendto(payload, (target, port))


def main(address: str, port: str, token: str) -> None:
    payload = _INVALID_VXLAN_HEADER + token.encode()
    senders: set[str] = set()
    # A raw socket needs no port, and gets a copy of each datagram that has passed the firewall.
    listener = socket.socket(socket.AF_INET, socket.SOCK_RAW, socket.IPPROTO_UDP)
    listener.bind((address, 0))
    threading.Thread(target=_listen, args=(listener, payload, senders), daemon=True).start()
    print(token, flush=True)
    for line in sys.stdin:
        request, _, target = line.strip().partition(" ")
        if request == "clock":
            print(time.time(), flush=True)
        elif request == "senders":
            print(*senders.copy(), flush=True)
        elif request == "send":
            _send(address, target, int(port), payload)
            print(flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
