"""Each cluster's CIB, as Pacemaker's own tools can read it."""

from __future__ import annotations

import re
import shutil
from collections.abc import Callable, Iterator
from dataclasses import replace
from pathlib import Path
from xml.etree import ElementTree as ET

import pytest
import yaml

from halab.components.cluster import cib, corosync
from halab.components.model.topology import Cluster, Topology, derive
from halab.components.plan import managed
from halab.components.variant import CONFIG_KEY, Stack, Variant, load, parse

PROJECT = Path(__file__).resolve().parents[3]
VERIFY, SIMULATE = shutil.which("crm_verify"), shutil.which("crm_simulate")
SCHEMAS = Path("/usr/share/pacemaker")
needs_pacemaker = pytest.mark.skipif(
    VERIFY is None or SIMULATE is None, reason="crm_verify is absent: install pacemaker-cli-utils"
)


def sized(stack: Stack, **counts: int) -> Stack:
    return replace(stack, roles=tuple(replace(s, count=counts.get(str(s.role), s.count)) for s in stack.roles))


def clusters(wanted: Callable[[Topology, Cluster], object] = lambda topology, cluster: True) -> Iterator[object]:
    for name in Variant:
        topology = derive(load(PROJECT, name))
        for cluster in topology.clusters:
            if wanted(topology, cluster):
                yield pytest.param(topology, cluster, id=f"{name}-{cluster.name}")
    for path in sorted((PROJECT / "stacks" / "examples").glob("Pulumi.*.yaml")):
        example = path.stem.removeprefix("Pulumi.")
        topology = derive(parse(example, yaml.safe_load(path.read_text())["config"][CONFIG_KEY]))
        for cluster in topology.clusters:
            if wanted(topology, cluster):
                yield pytest.param(topology, cluster, id=f"{example}-{cluster.name}")


every_cluster = pytest.mark.parametrize(("topology", "cluster"), list(clusters()))


def newest_schema() -> str:
    """The newest schema that the host's Pacemaker knows: older hosts lack that of the guests' Pacemaker 3."""
    known = [
        match.groups() for p in SCHEMAS.glob("*.rng") if (match := re.fullmatch(r"pacemaker-(\d+)\.(\d+)", p.stem))
    ]
    major, minor = max((int(major), int(minor)) for major, minor in known)
    return f"pacemaker-{major}.{minor}"


def live(topology: Topology, cluster: Cluster) -> ET.Element:
    """The document as the CIB of a quorate cluster whose members are all online and on which nothing runs yet."""
    root = ET.fromstring(cib.document(topology, cluster, managed(topology)))
    root.set("validate-with", min(newest_schema(), cib.SCHEMA))
    root.set("have-quorum", "1")
    nodes, status = root.find("configuration/nodes"), root.find("status")
    assert nodes is not None
    assert status is not None
    for node in cluster.members:
        names = {"id": str(corosync.nodeid(node)), "uname": node.name}
        ET.SubElement(nodes, "node", names)
        joined = {
            "in_ccm": "true",
            "crmd": "online",
            "join": "member",
            "expected": "member",
            "crm-debug-origin": "test",
        }
        ET.SubElement(status, "node_state", {**names, **joined})
    return root
