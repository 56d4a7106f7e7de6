"""Ordinary operation, such as a node's reboot, and the ways in which clients may notice too much of it."""

from __future__ import annotations

from typing import Any

from halab import Cloud
from halab.components.model.topology import Node
from halab.components.variant import Service
from halab.fault.catalog import core
from tests.lab.catalog import left_behind
from tests.lab.cli import cli
from tests.lab.cloud import sh

#: Seconds that any probe may be out.
OUTAGE = 5.0
PROBES = {"ping", "api", "token", "login", "database", "message"}
FAULTS = ("reboot", "vip-move", "proxy-hang", "cache-hang")


def report(cloud: Cloud, what: str, result: Any) -> None:
    outages = ", ".join(f"{name} {probe['outage']:.1f}" for name, probe in result["probes"].items())
    print(
        f"[lab] {cloud.name}: {what}: seconds out: {outages}; healthy after {result['well']} s; "
        f"{result['acknowledged']} writes, {result['lost']} lost; fenced: {', '.join(result['fenced']) or 'nobody'}",
        flush=True,
    )


def misses(result: Any, goals: dict[str, float]) -> list[str]:
    """Each way in which a run was worse than ordinary operation may be."""
    assert result["acknowledged"] > 0
    assert all(result["probes"][name]["asked"] > 0 for name in PROBES)
    found = [f"{node} was fenced" for node in result["fenced"]]
    found += [result["problem"]] if not result["ok"] else []
    found += [
        f"{name} was out for {probe['outage']:.1f} s: {probe['outages']}"
        for name, probe in result["probes"].items()
        if name in goals and probe["outage"] > goals[name]
    ]
    return found


def serving(cloud: Cloud) -> list[Node]:
    """The nodes with a clustered service or an API, and those that Pacemaker drives as remote nodes."""
    topology = cloud.topology
    return [
        node
        for node in topology.nodes
        if node.name in core(topology) or node.cluster or Service.KEYSTONE in node.services
    ]


def one_of_each_role(nodes: list[Node]) -> list[Node]:
    return [node for node in nodes if node == next(other for other in nodes if other.role == node.role)]


def reboot(cloud: Cloud, node: Node) -> list[str]:
    result = cli(cloud).watch("ssh", node.name, "--", "systemctl", "reboot")
    report(cloud, f"reboot of {node.name}", result)
    found = misses(result, dict.fromkeys(PROBES, OUTAGE))
    if result["rebooted"] != [node.name]:
        found.append(f"the nodes that rebooted by themselves are {result['rebooted']}")
    return found


def inject(cloud: Cloud, fault: str) -> list[str]:
    topology = cloud.topology
    result = cli(cloud).json("fault", "run", fault, "--no-restore", "--limit", "400")
    report(cloud, fault, result)
    assert result["rebooted"] == (result["victims"] if fault == "reboot" else [])
    if fault == "vip-move":
        assert sh(cloud, result["victims"][0], f"ip -o address show to {topology.vip(Service.GALERA).ip}") == ""
    if fault == "proxy-hang":
        assert result["probes"]["database"]["failures"] > 0, "the proxy never hung"
    assert left_behind(cloud) == []
    return misses(result, result["goals"])
