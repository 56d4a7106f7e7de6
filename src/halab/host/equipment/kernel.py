"""Tries what the kernel can do, in namespaces that end with the trial. It needs root and halab's tools."""

from __future__ import annotations

import shlex
from dataclasses import dataclass

from halab import children, tools


@dataclass(frozen=True, slots=True)
class Feature:
    name: str
    #: What the trial makes, in a few words.
    makes: str
    #: A shell script that fails without the feature.
    trial: str
    #: What halab cannot do without it.
    rules_out: str
    #: The kernel's modules that bring it.
    modules: str

    def failure(self) -> str:
        """What the trial says if it fails, and otherwise ""."""
        done = children.ask(["unshare", "--net", "--mount", "--propagation", "slave", "--", "sh", "-ec", self.trial])
        if not done.returncode:
            return ""
        return " ".join(done.stderr.split())[:200] or f"exit code {done.returncode}"


def required() -> list[Feature]:
    """What the embedded hypervisor needs."""
    namespaces = """ip link add name halab-trial type bridge
ip tuntap add dev halab-tap mode tap
ip link set halab-tap master halab-trial
mount -n -t sysfs sysfs /sys
mount -n -t tmpfs tmpfs /run"""
    embedded = "the embedded hypervisor"
    return [
        Feature("namespaces", "network and mount namespace, bridge, tap", namespaces, embedded, "bridge tun"),
        Feature(
            "overlayfs",
            "halab's tools as a root",
            shlex.join([*tools.entering(), "true"]),
            f"{embedded} and image builds",
            "overlay",
        ),
    ]


#: What only some stacks or commands need.
OPTIONAL = (
    Feature(
        "veth",
        "a pair of interfaces",
        "ip link add one type veth peer name other",
        "containers, networks.egress and networks.host_link",
        "veth",
    ),
    Feature(
        "bridge filter",
        "a rule for frames",
        "ebtables-nft -A FORWARD -s 02:00:00:00:00:01 -j DROP",
        "partitions and ./halab node cut",
        "nf_tables nft_compat",
    ),
    Feature("VXLAN", "a tunnel", "ip link add tunnel type vxlan id 1 dstport 4789", "further lab hosts", "vxlan"),
)
