"""The election of routers' gateways. Until BFD is up between the gateway chassis, each of them claims a new router."""

from __future__ import annotations

import json
import subprocess
from typing import Any

_TUNNELS = ("--format=json", "--columns=options,bfd,bfd_status", "find", "Interface", "type=geneve")


def pending(peers: list[str]) -> str:
    listed = subprocess.run(["ovs-vsctl", "--timeout=120", *_TUNNELS], check=True, capture_output=True)
    return undecided(json.loads(listed.stdout)["data"], peers)


def undecided(tunnels: list[Any], peers: list[str]) -> str:
    """Tunnels to computes do not count: their BFD may be enabled at one end only."""
    for tunnel in tunnels:
        options, bfd, status = (dict(pairs) for _, pairs in tunnel)
        if options.get("remote_ip") in peers and bfd.get("enable") == "true" and status.get("state") != "up":
            return f"BFD to the gateway chassis at {options['remote_ip']} is not up"
    return ""
