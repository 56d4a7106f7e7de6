"""Swift: the rings that each node makes for itself, and the configurations that lead to the copies."""

from __future__ import annotations

import configparser
import json
import subprocess
import sys
from collections.abc import Callable
from dataclasses import replace
from functools import cache
from itertools import pairwise
from pathlib import Path
from typing import Any

import pytest

from halab.components.model.topology import Topology, derive
from halab.components.plan import plan
from halab.components.services import swift_storage
from halab.components.variant import Role, Service
from tests.pure.support.scale import example

PROJECT = Path(__file__).resolve().parents[2]
_BUILDER = PROJECT / "components" / "services" / "swift" / "files" / "swift_rings.py"
#: Pythons that may have Swift: its package's, and one beside the tests'.
_PYTHONS = ("/usr/bin/python3", sys.executable)
#: A ring as JSON: its devices, and the device of each copy of each partition.
_READ = """import json, sys
from swift.common.ring import RingData
ring = RingData.load(sys.argv[1])
print(json.dumps([ring.devs, [list(row) for row in ring._replica2part2dev_id]]))"""


@cache
def python() -> str:
    for one in _PYTHONS:
        if not subprocess.run([one, "-c", "import swift.common.ring"], capture_output=True).returncode:
            return one
    pytest.skip("swift is not installed: its package python3-swift makes what is tested here")


@pytest.fixture
def rings(tmp_path: Path) -> Callable[[int], dict[str, bytes]]:
    """The rings of so many storage nodes, by file name."""

    def rings(count: int) -> dict[str, bytes]:
        folder = tmp_path / str(count)
        folder.mkdir(exist_ok=True)
        addresses = [f"10.0.0.{number}" for number in range(1, count + 1)]
        subprocess.run([python(), str(_BUILDER), str(folder), *addresses], check=True, timeout=110)
        return {path.name: path.read_bytes() for path in folder.iterdir()}

    return rings


def read(content: bytes, tmp_path: Path) -> tuple[list[dict[str, Any]], list[set[str]]]:
    """A ring's devices, and the addresses that have a copy of each partition."""
    path = tmp_path / "read.ring.gz"
    path.write_bytes(content)
    done = subprocess.run([python(), "-c", _READ, str(path)], check=True, capture_output=True, timeout=110)
    devices, copies = json.loads(done.stdout)
    return devices, [{devices[number]["ip"] for number in numbers} for numbers in zip(*copies, strict=True)]


@pytest.mark.thorough
def test_every_node_makes_the_same_rings_and_they_lead_to_the_servers(
    rings: Callable[[int], dict[str, bytes]], tmp_path: Path
) -> None:
    made = rings(3)
    assert made == rings(3)
    for kind, port in swift_storage.PORTS.items():
        devices, copies = read(made[f"{kind}.ring.gz"], tmp_path)
        assert {(one["port"], one["device"]) for one in devices} == {(port, Path(swift_storage.DEVICE).name)}
        assert all(len(places) == 3 for places in copies)


@pytest.mark.thorough
def test_a_node_more_or_less_moves_one_copy_at_most(rings: Callable[[int], dict[str, bytes]], tmp_path: Path) -> None:
    found = [read(rings(count)["object.ring.gz"], tmp_path)[1] for count in (3, 4, 5)]
    for fewer, more in pairwise(found):
        assert max(len(before - after) for before, after in zip(fewer, more, strict=True)) == 1


def _topology(count: int = 3) -> Topology:
    """The stack with a tier for storage, of so many nodes."""
    stack = example("per-service")
    roles = (replace(one, count=count) if one.role is Role.OBJECTSTORE else one for one in stack.stack.roles)
    return derive(replace(stack.stack, roles=tuple(roles)))


def test_a_storage_node_more_restarts_no_proxy() -> None:
    """Swift reads a new ring by itself; a changed file would have it restart."""
    before, after = (plan(_topology(count)).by_name["swift-proxy.configure@object-1"] for count in (3, 4))
    assert before.env != after.env
    assert before.files == after.files


def test_a_rebuilt_storage_node_is_given_its_copies_by_all_others() -> None:
    topology = _topology()
    steps = plan(topology).by_name
    nodes = {node.name for node in topology.running(Service.SWIFT_STORAGE)}
    for name in nodes:
        assert steps[f"swift-storage.spread@{name}"].members == nodes - {name}


def test_only_storage_nodes_may_write_to_a_storage_node_s_files() -> None:
    topology = _topology()
    for node in topology.running(Service.SWIFT_STORAGE):
        options = dict(
            line.split(" = ", 1) for line in swift_storage.rsync(topology, node).splitlines() if " = " in line
        )
        assert set(options["hosts allow"].split()) == {str(one.ip) for one in topology.running(Service.SWIFT_STORAGE)}
        assert options["address"] == str(node.ip)


def test_each_filter_of_the_proxy_is_one_that_its_file_describes() -> None:
    steps = plan(_topology()).steps
    for file in (file for step in steps for file in step.files if file.path == "/etc/swift/proxy-server.conf"):
        parser = configparser.RawConfigParser(strict=True)
        parser.read_string(file.content)
        *filters, last = parser["pipeline:main"]["pipeline"].split()
        assert last == "proxy-server"
        assert {f"filter:{name}" for name in filters} == {name for name in parser if name.startswith("filter:")}
