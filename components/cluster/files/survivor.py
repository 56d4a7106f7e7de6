"""Ends this node's connections as soon as they are known to be dead, which TCP takes minutes to find out.

survivor.py CONFIG PIPE. It never acts on silence, only on two kinds of evidence:

- A cluster has confirmed that a node is off. The alert agent writes its name to PIPE, and this daemon broadcasts it.
  Each node ends its connections to the victim, and an unreachable route makes new ones fail at once. The route goes
  with the victim's first ARP packet. Nothing is stored, so a reboot of either side leaves nothing behind.
- A VIP has another owner, who knows nothing of the connections to the former one.
"""

from __future__ import annotations

import grp
import json
import os
import re
import select
import socket
import struct
import subprocess
import sys
import time
from collections.abc import Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any

#: Seconds between two ARP requests for a fenced node.
_PROBE = 0.5
#: A notice is a datagram, and may be lost.
_COPIES = 3
_ARP = 0x0806
#: rtnetlink(7): the groups RTMGRP_NEIGH and RTMGRP_IPV4_IFADDR, and the messages RTM_NEWADDR, RTM_DELADDR and
#: RTM_NEWNEIGH.
_GROUPS, _NEW_ADDRESS, _OLD_ADDRESS, _NEW_NEIGHBOUR = 0x14, 20, 21, 28
#: The owner of a VIP that is on this node, and of one that has just left it.
HERE, LEFT = "this node", "another node"
#: Milliseconds by which this daemon may learn of a VIP's move after the kernel.
_LAG = 50


def victim(config: Mapping[str, Any], hosts: str, sender: tuple[str, int], name: str) -> str | None:
    """The node's address in the text of /etc/hosts, if the sender is the daemon of a cluster member."""
    if sender[0] not in config["fencers"] or sender[1] != config["port"]:
        return None
    rows = (line.partition("#")[0].split() for line in hosts.splitlines())
    return next((row[0] for row in rows if name in row[1:]), None)


def owners(messages: bytes) -> Iterator[tuple[str, str]]:
    """Each address in these rtnetlink messages, with the MAC address that has it, HERE or LEFT."""
    while len(messages) >= 16:
        length, kind = struct.unpack_from("=IH", messages)
        body, messages = messages[16:length], messages[max(16, (length + 3) & ~3) :]
        own = {_NEW_ADDRESS: HERE, _OLD_ADDRESS: LEFT}.get(kind)
        if (own or kind == _NEW_NEIGHBOUR) and body[0] == socket.AF_INET:
            # Attribute 1 is the address in both; 2 is a neighbour's MAC address.
            found = dict(_attributes(body[8 if own else 12 :]))
            if 1 in found and 2 in found:
                yield socket.inet_ntoa(found[1]), own or found[2].hex(":")


def _attributes(data: bytes) -> Iterator[tuple[int, bytes]]:
    while len(data) >= 4:
        length, kind = struct.unpack_from("=HH", data)
        yield kind, data[4:length]
        data = data[max(4, (length + 3) & ~3) :]


def _run(*command: str) -> str:
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    if done.stderr:
        print(f"{' '.join(command)}: {done.stderr.strip()}", flush=True)
    return done.stdout


def silent_ports(listing: str, milliseconds: float) -> list[str]:
    """The local ports of the connections in `ss --info --oneline` that have had no acknowledgement for so long."""
    rows = ((line.split(), re.search(r" lastack:(\d+)", line)) for line in listing.splitlines())
    return [row[2].rpartition(":")[2] for row, idle in rows if (int(idle[1]) if idle else 0) >= milliseconds]


def _ss(*words: str) -> str:
    return _run("ss", "--no-header", "--numeric", "--tcp", "--oneline", *words)


def _drop_all(address: str) -> int:
    """Returns the number of connections that were ended."""
    return len(_ss("--kill", "state", "connected", "exclude", "time-wait", "dst", address).splitlines())


def _drop_older(address: str) -> int:
    """Spares the connections that the new owner has answered, and those that are still being opened."""
    began, chosen = time.monotonic(), ("state", "established", "dst", address)
    listing = _ss("--info", *chosen)
    if ports := silent_ports(listing, _LAG + 1000 * (time.monotonic() - began)):
        _ss("--kill", *chosen, f"and ( {' or '.join(f'sport = :{port}' for port in ports)} )")
    return len(ports)


class Survivor:
    def __init__(self, config: Mapping[str, Any], pipe: str) -> None:
        self._config, self._fenced, self._probed = config, dict[str, str](), 0.0
        self._pipe = _open_pipe(pipe)
        self._notices = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self._notices.setsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST, 1)
        self._notices.setsockopt(socket.SOL_SOCKET, socket.SO_BINDTODEVICE, config["interface"].encode())
        self._notices.bind(("", config["port"]))
        self._arp: socket.socket | None = None
        self._kernel = socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, socket.NETLINK_ROUTE)
        self._kernel.bind((0, _GROUPS))
        self._owners = self._present_owners()

    def _present_owners(self) -> dict[str, str]:
        neighbours = json.loads(_run("ip", "-json", "-4", "neighbour"))
        found = {entry["dst"]: entry["lladdr"] for entry in neighbours if "lladdr" in entry}
        return found | dict.fromkeys(self._own_addresses(), HERE)

    def _own_addresses(self) -> list[str]:
        links = json.loads(_run("ip", "-json", "-4", "address", "show", "dev", self._config["interface"]))
        return [entry["local"] for link in links for entry in link["addr_info"]]

    def turn(self) -> None:
        """Wait for the next event and handle it. Only while a node is fenced does time pass without one."""
        sources: list[Any] = [self._pipe, self._notices, self._kernel, *filter(None, [self._arp])]
        ready = select.select(sources, [], [], _PROBE if self._fenced else None)[0]
        if self._arp and self._arp in ready:
            with suppress(OSError):  # the link is down
                self._seen(socket.inet_ntoa(self._arp.recv(64).ljust(18, b"\0")[14:18]))
        if self._pipe in ready:
            self._broadcast(os.read(self._pipe, 4096).split())
        if self._notices in ready:
            data, sender = self._notices.recvfrom(256)
            name = data.decode(errors="replace")
            if address := victim(self._config, Path("/etc/hosts").read_text(), sender, name):
                self._block(name, address, sender[0])
        if self._kernel in ready:
            for address, owner in owners(self._kernel.recv(65536)):
                self._owned(address, owner)
        if self._arp and time.monotonic() - self._probed >= _PROBE:
            self._probe(self._arp)

    def _broadcast(self, names: list[bytes]) -> None:
        """The sender receives its own broadcast too."""
        for name in names * _COPIES:
            self._notices.sendto(name, (self._config["broadcast"], self._config["port"]))

    def _block(self, name: str, address: str, sender: str) -> None:
        if address in self._fenced or address in self._own_addresses():
            return
        if self._arp is None:
            self._arp = socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM)
            self._arp.bind((self._config["interface"], _ARP))
        self._fenced[address] = name
        self._route("replace", address)
        print(f"{name} is fenced, says {sender}: {_drop_all(address)} connections ended", flush=True)

    def _seen(self, address: str) -> None:
        if name := self._fenced.pop(address, None):
            self._route("delete", address)
            print(f"{name} is back", flush=True)
        if self._arp and not self._fenced:
            self._arp.close()
            self._arp = None

    def _route(self, verb: str, address: str) -> None:
        _run("ip", "route", verb, "unreachable", f"{address}/32", "proto", str(self._config["protocol"]))

    def _probe(self, arp: socket.socket) -> None:
        """An ARP probe (RFC 5227) has no sender address, so it changes no node's cache."""
        self._probed, own = time.monotonic(), arp.getsockname()[4]
        for address in self._fenced:
            request = struct.pack("!HHBBH6s4x6x4s", 1, 0x0800, 6, 4, 1, own, socket.inet_aton(address))
            with suppress(OSError):
                arp.sendto(request, (self._config["interface"], _ARP, 0, 0, b"\xff" * 6))

    def _owned(self, address: str, owner: str) -> None:
        former = self._owners.get(address, owner)
        # While this node has the address, the kernel still reports on its entry for the owner before.
        if address not in self._config["vips"] or (former == HERE and owner != LEFT):
            return
        self._owners[address] = owner
        if former not in (owner, LEFT):
            ended = _drop_all(address) if owner == LEFT else _drop_older(address)
            print(f"{address} has moved to {owner}: {ended} connections ended", flush=True)


def _open_pipe(path: str) -> int:
    """Pacemaker's user may write to it. Opened for writing too, or it would end with each writer."""
    os.mkfifo(path, 0o600)
    with suppress(KeyError):  # a node without Pacemaker
        os.chown(path, 0, grp.getgrnam("haclient").gr_gid)
        os.chmod(path, 0o660)
    return os.open(path, os.O_RDWR)


if __name__ == "__main__":
    survivor = Survivor(json.loads(Path(sys.argv[1]).read_text()), sys.argv[2])
    while True:
        survivor.turn()
