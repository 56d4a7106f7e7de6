"""A VM and a guest's network namespace on an embedded hypervisor, for tests of fencing."""

from __future__ import annotations

import os
import subprocess
from pathlib import Path
from typing import Any

from halab.backend.hypervisor import Hypervisor
from halab.embedded.providers.libvirt.host import api, define
from halab.host.processes import Process
from halab.host.waiting import wait_for

BRIDGE = "halabtest0"
ADDRESS = "198.18.70.1"
NETWORK = f"""
<network>
  <name>lab</name><bridge name='{BRIDGE}' stp='off' delay='0'/><dns enable='no'/>
  <ip address='{ADDRESS}' netmask='255.255.255.0'/>
</network>"""
DOMAIN = """
<domain type='qemu'>
  <name>tiny</name><memory unit='MiB'>32</memory><vcpu>1</vcpu>
  <os><type arch='x86_64' machine='pc'>hvm</type></os>
  <devices>
    <interface type='network'><source network='lab'/><model type='virtio'/><rom enabled='no'/></interface>
    <serial type='pty'><log file='/var/log/libvirt/qemu/tiny-console.log'/></serial>
  </devices>
</domain>"""


def with_vm(hypervisor: Hypervisor) -> Any:
    """Starts `tiny` on the network `lab`; the connection lives as long as the domain object."""
    connection = api().open(hypervisor.uri)
    connection.networkDefineXML(NETWORK).create()
    domain = define(connection, DOMAIN)
    domain.create()
    return domain


def one(hypervisor: Hypervisor, role: str) -> Process:
    found = [process for process in hypervisor.processes() if process.role == role]
    assert len(found) == 1, [process.role for process in hypervisor.processes()]
    return found[0]


GUEST = "198.18.70.11"
GUEST_SETUP = f"""
set -e
ip link add guest0 type veth peer name eth0 netns "$GUEST_PID"
ip link set guest0 master {BRIDGE} up
nsenter --target "$GUEST_PID" --net sh -c '
    ip link set lo up; ip address add {GUEST}/24 dev eth0; ip link set eth0 up; ip route add default dev eth0'
"""


def guest_on_the_bridge(hypervisor: Hypervisor) -> list[str]:
    """A network namespace cabled to the stack's bridge as a VM would be; what to put before a command to run in it."""
    holder = one(hypervisor, "holder")
    subprocess.run([*hypervisor.inside(), "setsid", "--fork", "unshare", "--net", "sleep", "600"], check=True)

    def is_in_another() -> bool:
        return [p.netns != holder.netns for p in hypervisor.processes() if p.role == "sleep"] == [True]

    assert wait_for(is_in_another, 60)
    guest = one(hypervisor, "sleep")
    environment = {**os.environ, "GUEST_PID": str(guest.pid)}
    subprocess.run([*hypervisor.inside(), "sh", "-c", GUEST_SETUP], check=True, env=environment)
    return ["nsenter", "--target", str(guest.pid), "--net", "--"]


def fence_xvm(guest: list[str], key: Path, *arguments: str, limit: int = 60) -> subprocess.CompletedProcess[str]:
    command = [*guest, "fence_xvm", "-k", str(key), "-t", str(limit), *arguments]
    return subprocess.run(command, capture_output=True, text=True, check=False)
