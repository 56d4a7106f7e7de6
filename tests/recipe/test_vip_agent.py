"""The emulated nodes' shortcut for VIPs, in a network of its own, with a stand-in for Debian's agent."""

from __future__ import annotations

import subprocess
from pathlib import Path

AGENT = Path(__file__).resolve().parents[2] / "components" / "cluster" / "files" / "vip.ocf"
#: OCF_NOT_RUNNING
NOT_RUNNING = 7
_LOOKS = """
ip link set lo up
ip address add 10.9.8.7/24 dev lo
look() { OCF_RESKEY_nic=lo OCF_RESKEY_ip=$1 sh "$AGENT" "$2"; echo "$?"; }
look 10.9.8.7 monitor
look 10.9.8.70 monitor
look 10.9.8.7 stop
ip link set lo down
look 10.9.8.7 monitor
"""


def test_whether_a_vip_is_there_is_asked_of_the_agent_only_where_its_interface_is_down(tmp_path: Path) -> None:
    other = tmp_path / "resource.d" / "heartbeat" / "IPaddr2"
    other.parent.mkdir(parents=True)
    other.write_text(f'#!/bin/sh\necho "$1 $OCF_RESKEY_ip"\nexit {NOT_RUNNING}\n')
    other.chmod(0o755)
    done = subprocess.run(
        ["unshare", "--map-root-user", "--net", "sh", "-c", _LOOKS],
        env={"HALAB_IPADDR2": str(other), "AGENT": str(AGENT), "PATH": "/usr/sbin:/usr/bin:/sbin:/bin"},
        capture_output=True,
        text=True,
        timeout=60,
        check=True,
    )
    asked = ["stop 10.9.8.7", "7", "monitor 10.9.8.7", "7"]
    assert done.stdout.splitlines() == ["0", "7", *asked]
