"""Takes this node out of the cloud while its link is bad and the others can do without it.

link_guard.py CONFIG. Four times a second it pings its peers, and broadcasts what it sees. The node goes mute

- if one fellow does not answer it but serves with another peer. Of the two, the junior goes.
- if it loses or delays packets to several peers, while those have clean links among themselves.

Both need every other node to serve. So trouble that hits all links, or a second node, silences nobody.
After a boot the services wait until neither holds. A cluster that has fenced the node then stays undisturbed.
"""

from __future__ import annotations

import json
import math
import os
import socket
import struct
import subprocess
import sys
import time
from collections import Counter, deque
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Any

#: Seconds: of a round, and after which an answer is late.
ROUND, LATE = 0.25, 0.075
#: Rounds. Time is counted in them, so that a node which was frozen has missed nothing.
_SECOND, _RECENT, _MEMORY = 4, 12, 40
#: Rounds for which a cut must last. corosync chooses its own loser after seven.
_CUT = 4
#: Rounds after which a peer's report is too old: to judge a cut by, and to count the peer as serving.
_FRESH, _HEARD = 2, 6
#: The least pings of a round, to all peers together.
_PINGS = 6
#: A node leaves with so many more bad pings than _TIMES the others' rate explains, and stays out with so many. On
#: links that are equally bad, one node has twelve before the others have one about once in 4000 times.
_LEAVES, _STAYS_OUT, _TIMES = 12, 2, 5
_REASON = Path("/run/halab-link-guard/out")
_ECHO_REQUEST, _SOL_RAW, _ICMP_FILTER, _SO_TIMESTAMP = 8, 255, 1, 29


@dataclass(frozen=True, slots=True)
class Pings:
    """Those of one round to one peer. `bad` ones were lost or late."""

    sent: int
    answered: int
    bad: int


@dataclass(frozen=True, slots=True)
class Report:
    """What a guard tells the others. `partners`: the serving peers that have just answered it. `links`: by peer, the
    pings that it has sent within its memory, and the bad ones of them."""

    serving: bool
    partners: Sequence[str]
    links: Mapping[str, Sequence[int]]


class Judge:
    """Decides from each round's pings and reports. `out` says why the node must not serve, and is "" while it may."""

    def __init__(self, config: Mapping[str, Any]) -> None:
        self._config = config
        self._rounds: deque[Mapping[str, Pings]] = deque(maxlen=_MEMORY)
        self._reports: dict[str, Report] = {}
        self._ages: Counter[str] = Counter()
        self._cut_for: Counter[str] = Counter()
        self._met: set[str] = set()
        self._calm_for = 0
        self.out = "it has not tried its links yet"

    def take(self, pings: Mapping[str, Pings], reports: Mapping[str, Report]) -> None:
        self._ages.update(self._reports.keys())
        for peer, report in reports.items():
            self._reports[peer], self._ages[peer] = report, 0
        if not any(sample.answered for sample in pings.values()):  # A link that is down is not lossy.
            self._met.clear()
        # The first pings after that, or after a boot, wait for ARP or meet the survivors' route against this node.
        self._rounds.append({peer: sample for peer, sample in pings.items() if peer in self._met})
        self._met |= {peer for peer, sample in pings.items() if sample.answered}
        for fellow in self._config["fellows"]:
            is_cut = not pings[fellow].answered and self._serves_with_others(fellow)
            self._cut_for[fellow] = self._cut_for[fellow] + 1 if is_cut else 0
        if not self._config["dispensable"]:
            self.out = ""
        elif self.out:
            self._consider_return()
        else:
            self.out = self._reason_to_leave()

    def report(self) -> Report:
        answering = (peer for peer, sample in self._rounds[-1].items() if sample.answered)
        partners = [peer for peer in answering if self._serves(peer)]
        links = {peer: _totals(self._rounds, peer) for peer in self._config["peers"]}
        return Report(not self.out, partners, links)

    def _serves(self, peer: str, within: int = _HEARD) -> bool:
        return peer in self._reports and self._ages[peer] <= within and self._reports[peer].serving

    def _serves_with_others(self, peer: str) -> bool:
        return any(peer in report.partners for other, report in self._reports.items() if self._serves(other, _FRESH))

    def _lossy(self, excess: int) -> str:
        """The reason, if all peers serve and this node has so many more bad pings than their own links explain."""
        peers = self._config["peers"]
        if not all(self._serves(peer) for peer in peers):
            return ""
        links = [link for peer in peers for other, link in self._reports[peer].links.items() if other in peers]
        others_sent, others_bad = sum(link[0] for link in links), sum(link[1] for link in links)
        sent, bad = _totals(self._rounds)
        if others_sent < _RECENT * _PINGS or bad < excess + _TIMES * others_bad * sent / others_sent:
            return ""
        return (
            f"{bad} of its last {sent} pings were lost or took over {1000 * LATE:.0f} ms, "
            f"and {others_bad} of {others_sent} between the other nodes"
        )

    def _cut_from(self, fellows: Sequence[str], rounds: int) -> str:
        """The reason, if one of these is cut off from here and all other fellows serve."""
        for fellow in fellows:
            rest = (other for other in self._config["fellows"] if other != fellow)
            if self._cut_for[fellow] >= rounds and all(map(self._serves, rest)):
                return f"it does not reach {fellow}, which serves with the others"
        return ""

    def _reason_to_leave(self) -> str:
        recent = list(self._rounds)[-_RECENT:]
        seconds = (recent[start : start + _SECOND] for start in range(0, _RECENT, _SECOND))
        lasts = all(_totals(second)[1] for second in seconds)
        affected = [peer for peer in self._config["peers"] if _totals(recent, peer)[1]]
        lossy = self._lossy(_LEAVES) if lasts and len(affected) > 1 else ""
        return lossy or self._cut_from(self._config["yields_to"], _CUT)

    def _consider_return(self) -> None:
        objection = self._cut_from(self._config["fellows"], 1) or self._lossy(_STAYS_OUT)
        self._calm_for = 0 if objection else self._calm_for + 1
        if self._calm_for > _SECOND:
            self.out, self._calm_for = "", 0
        elif objection:
            self.out = objection


def _totals(rounds: Sequence[Mapping[str, Pings]], peer: str = "") -> tuple[int, int]:
    """The pings sent and the bad ones, to a peer or to all."""
    samples = [sample for pings in rounds for name, sample in pings.items() if peer in ("", name)]
    return sum(sample.sent for sample in samples), sum(sample.bad for sample in samples)


def _checksum(packet: bytes) -> int:
    total: int = sum(struct.unpack(f"!{len(packet) // 2}H", packet))
    return 0xFFFF - total % 0xFFFF


def _waiting(source: socket.socket) -> Iterator[tuple[bytes, list[tuple[int, int, bytes]], int, Any]]:
    with suppress(OSError):
        while True:
            yield source.recvmsg(8192, 64, socket.MSG_DONTWAIT)


class Wire:
    """Kernels answer the pings and stamp the answers, so a starved daemon does not look like a bad link."""

    def __init__(self, config: Mapping[str, Any]) -> None:
        self._config, self._number, self._id = config, 0, os.getpid() & 0xFFFF
        self._names = {address: name for name, address in config["peers"].items()}
        self._icmp = socket.socket(socket.AF_INET, socket.SOCK_RAW, socket.IPPROTO_ICMP)
        self._icmp.setsockopt(_SOL_RAW, _ICMP_FILTER, struct.pack("I", 0xFFFFFFFE))  # echo replies only
        self._icmp.setsockopt(socket.SOL_SOCKET, _SO_TIMESTAMP, 1)
        self._udp = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self._udp.setsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST, 1)
        self._udp.bind(("", config["port"]))

    def ping(self) -> dict[str, Pings]:
        """Takes one round."""
        count = math.ceil(_PINGS / len(self._names))
        sent_at = {self._send(address): time.time() for address in self._names for _ in range(count)}
        time.sleep(ROUND)
        answered: Counter[str] = Counter()
        timely: Counter[str] = Counter()
        for packet, stamps, _, (address, _) in _waiting(self._icmp):
            identifier, number = struct.unpack_from("!HH", packet, 4 * (packet[0] & 15) + 4)
            if identifier == self._id and number in sent_at:
                seconds, microseconds = struct.unpack("ll", stamps[0][2])
                answered[address] += 1
                timely[address] += seconds + microseconds / 1e6 - sent_at.pop(number) <= LATE
        return {name: Pings(count, answered[address], count - timely[address]) for address, name in self._names.items()}

    def _send(self, address: str) -> int:
        self._number = (self._number + 1) & 0xFFFF
        checksum = _checksum(struct.pack("!BBHHH", _ECHO_REQUEST, 0, 0, self._id, self._number))
        request = struct.pack("!BBHHH", _ECHO_REQUEST, 0, checksum, self._id, self._number)
        with suppress(OSError):  # no route
            self._icmp.sendto(request, socket.MSG_DONTWAIT, (address, 0))
        return self._number

    def reports(self) -> dict[str, Report]:
        reports = {}
        for data, _, _, (address, port) in _waiting(self._udp):
            if address in self._names and port == self._config["port"]:
                with suppress(ValueError, TypeError):  # of another release
                    reports[self._names[address]] = Report(**json.loads(data))
        return reports

    def tell(self, report: Report) -> None:
        everyone = self._config["broadcast"], self._config["port"]
        with suppress(OSError):  # the link is down
            self._udp.sendto(json.dumps(asdict(report)).encode(), socket.MSG_DONTWAIT, everyone)


def _notify_ready() -> None:
    if address := os.environ.pop("NOTIFY_SOCKET", ""):
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
            systemd.sendto(b"READY=1", address.replace("@", "\0", 1))


def main(config: Mapping[str, Any]) -> None:
    wire, judge = Wire(config), Judge(config)
    while True:
        before = judge.out
        judge.take(wire.ping(), wire.reports())
        wire.tell(judge.report())
        if judge.out and judge.out != before:
            _REASON.write_text(judge.out)
        if bool(judge.out) == bool(before):
            continue
        subprocess.run([config["mute"], "on" if judge.out else "off", str(config["port"])], check=False)
        if judge.out:
            print(f"{config['name']} goes mute: {judge.out}", flush=True)
        else:
            _REASON.unlink(missing_ok=True)
            _notify_ready()
            print(f"{config['name']} may serve", flush=True)


if __name__ == "__main__":
    main(json.loads(Path(sys.argv[1]).read_text()))
