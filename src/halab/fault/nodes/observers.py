"""Workloads that only watch, from the hypervisor's side. Every scenario has them."""

from __future__ import annotations

import os
import select
import socket
import struct
import time
from collections.abc import Callable
from ipaddress import IPv4Address
from pathlib import Path

from halab import children, debug
from halab.api.cloud import Cloud
from halab.backend.power import PowerState
from halab.errors import HalabError
from halab.fault.measure import pressure
from halab.fault.runner import Pace, Workload
from halab.fault.targets import Targets

POWER, VIPS = "power", "vips"
_STALLED, _STATISTICS = Path("/proc/pressure/cpu"), Path("/proc/stat")
_STEAL_COLUMN = 8
_TICKS_PER_SECOND, _CPUS = os.sysconf("SC_CLK_TCK"), os.cpu_count() or 1
_ETH_P_ARP = 0x0806
#: Replies go to this made-up address. If they went to the bridge's own, they would refresh this host's ARP cache, and
#: the probes would never notice a new owner that fails to announce itself.
_ASKER = "02:68:61:6c:61:62"
#: RFC 826, for Ethernet and IPv4: types, lengths, operation, and the sender's and the target's addresses.
_ARP = struct.Struct("!HHBBH6s4s6s4s")


class PowerStates(Workload):
    """Each value maps nodes to the hypervisor's id of their current run, or "" while they are off."""

    interval, fast_interval, timeout, concurrency, probe = 0.5, None, 60.0, 1, False

    def __init__(self, restarted: Callable[[str], None]) -> None:
        self._restarted = restarted

    def setup(self, cloud: Cloud) -> None:
        self._cloud = cloud
        self._runs = self._look()

    def invoke(self, n: int) -> dict[str, str]:
        runs = self._look()
        for node, run in runs.items():
            if run.restarted_since(self._runs.get(node, run)):
                self._restarted(node)
        self._runs |= runs
        return {node: run.id for node, run in runs.items()}

    def _look(self) -> dict[str, PowerState]:
        vms = self._cloud.connection.power.vms()
        return {node: vm for node, vm in vms.items() if vm.known and vm.state != "absent"}


class CpuPressure(Workload):
    """Each value is the share of the time since the last sample in which a task of this host waited for a CPU.

    A kernel that does not account for that tells only whether more tasks want to run than there are CPUs. A host
    that is itself a VM also waits while its hypervisor runs others, so that share of its CPUs' time is added.
    """

    interval, fast_interval, timeout, concurrency, probe = 1.0, None, 60.0, 1, False

    def pace(self, cloud: Cloud) -> Pace:
        return Pace(self.interval, self.interval, self.timeout)

    def setup(self, cloud: Cloud) -> None:
        self._sampled, self._stalled, self._stolen = time.monotonic(), _stalled_seconds(), _stolen_seconds()
        self._saturated_for = 0.0

    def invoke(self, n: int) -> float:
        now, stalled, stolen = time.monotonic(), _stalled_seconds(), _stolen_seconds()
        seconds = max(now - self._sampled, 0.001)
        if stalled is None or self._stalled is None:
            share = float(_runnable_tasks() - 1 > _CPUS)
        else:
            share = (stalled - self._stalled) / seconds
        share = min(1.0, share + (stolen - self._stolen) / seconds)
        self._sampled, self._stalled, self._stolen = now, stalled, stolen
        self._saturated_for = pressure.saturated_seconds(self._saturated_for, share, seconds)
        return round(share, 2)

    def stretch(self) -> float:
        """The factor for the intervals of costly probes."""
        return pressure.stretch(self._saturated_for)


def _stalled_seconds() -> float | None:
    """The kernel's total of `some` (its documentation's accounting/psi.rst)."""
    try:
        return int(_STALLED.read_text().split("total=")[1].split()[0]) / 1e6
    except OSError:
        debug.handled()
        return None


def _stolen_seconds() -> float:
    """For each CPU. The first line has the ticks of all CPUs together (proc_stat(5))."""
    ticks = int(_STATISTICS.read_text().split()[_STEAL_COLUMN])
    return ticks / _TICKS_PER_SECOND / _CPUS


def _runnable_tasks() -> int:
    return int(_STATISTICS.read_text().split("procs_running")[1].split()[0])


class VipOwners(Workload):
    """Each value maps the VIPs to the nodes that answered one ARP request on the cloud's bridge.

    Raw sockets need root. Without it, the nodes are asked over SSH for their addresses, once a second.
    """

    fast_interval, concurrency, probe = None, 1, False

    def __init__(self) -> None:
        self._wire: socket.socket | None = None
        self.interval = 0.1 if os.geteuid() == 0 else 1.0

    def setup(self, cloud: Cloud) -> None:
        self._cloud, self._patience = cloud, self.pace(cloud).interval * 0.8
        if os.geteuid() != 0:
            return
        bridge = cloud.topology.cloud.bridge
        done = children.ask(["bridge", "fdb", "replace", _ASKER, "dev", bridge, "self", "local"])
        if done.returncode:
            raise HalabError(f"cannot watch the VIPs on {bridge}: {done.stderr.strip()}")
        self._wire = socket.socket(socket.AF_PACKET, socket.SOCK_RAW)
        self._wire.bind((bridge, _ETH_P_ARP))

    def invoke(self, n: int) -> dict[str, list[str]]:
        if (wire := self._wire) is None:
            return {vip: [node.name for node in nodes] for vip, nodes in Targets(self._cloud).holders.items()}
        topology = self._cloud.topology
        names = {node.nics[0].mac: node.name for node in topology.nodes}
        owners: dict[IPv4Address, set[str]] = {vip.ip: set() for vip in topology.vips}
        for address in owners:
            wire.send(arp_probe(wire.getsockname()[4], address))
        deadline = time.monotonic() + self._patience
        # What has arrived is read even after the deadline: this thread may have been kept from running.
        while select.select([wire], [], [], max(0.0, deadline - time.monotonic()))[0]:
            if (reply := arp_reply(wire.recv(128))) and reply[0] in owners:
                owners[reply[0]].add(names.get(reply[1], reply[1]))
        return {vip.name: sorted(owners[vip.ip]) for vip in topology.vips}

    def teardown(self) -> None:
        if self._wire:
            self._wire.close()


def arp_probe(source: bytes, address: IPv4Address) -> bytes:
    """A request without a sender's IP address (RFC 5227), from which no node learns anything."""
    asker = bytes.fromhex(_ASKER.replace(":", ""))
    request = _ARP.pack(1, 0x0800, 6, 4, 1, asker, bytes(4), bytes(6), address.packed)
    return b"\xff" * 6 + source + struct.pack("!H", _ETH_P_ARP) + request


def arp_reply(frame: bytes) -> tuple[IPv4Address, str] | None:
    """The IP and MAC address in a reply to `arp_probe`; None for any other frame."""
    if len(frame) < 14 + _ARP.size:
        return None
    *_, operation, mac, address, asker, _ = _ARP.unpack_from(frame, 14)
    return (IPv4Address(address), mac.hex(":")) if operation == 2 and asker.hex(":") == _ASKER else None
