"""What holdings.sh lists: bash runs it on the test's files, with stand-ins for the services' clients."""

from __future__ import annotations

import os
import subprocess
from pathlib import Path

import pytest

from halab.components.services import glance, swift_storage
from halab.up import holdings


class Node:
    def __init__(self, root: Path) -> None:
        self.root = root

    def put(self, path: str, content: str) -> Path:
        file = self.root / path
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(content)
        return file

    def tool(self, name: str, body: str) -> None:
        self.put(f"bin/{name}", f"#!/bin/bash\n{body}\n").chmod(0o755)

    def lists(self, check: str, *, answers: bool = True) -> set[str]:
        script = holdings.script([check])
        for real, own in (("/var/lib/mysql", "mysql"), (swift_storage.DEVICE, "swift"), (glance.IMAGES, "images")):
            script = script.replace(real, str(self.root / own))
        environment = {"PATH": f"{self.root}/bin:{os.environ['PATH']}", "HOSTNAME": "a"}
        done = subprocess.run(["bash", "-s"], input=script, capture_output=True, text=True, timeout=60, env=environment)
        found = holdings.parse(done.stdout)
        assert found.answered == ({check} if answers else set())
        return {item.name for item in found.items}


@pytest.fixture
def node(tmp_path: Path) -> Node:
    return Node(tmp_path)


def test_the_tables_of_a_stopped_database_are_judged_by_their_files(node: Node) -> None:
    node.tool("mysql", "exit 1")
    sizes = {"app/a.MYD": 7, "app/empty.MYD": 0, "app/b.MAD": 16384, "app/empty.MAD": 8192, "mysql/db.MAD": 16384}
    for name, size in sizes.items():
        node.put(f"mysql/{name}", "x" * size)
    assert node.lists("galera", answers=False) == {"app.a", "app.b"}


def test_swift_s_objects_are_listed_and_its_temporary_files_are_not(node: Node) -> None:
    node.put("swift/objects/7/abc/ffabc/1.data", "x")
    node.put("swift/tmp/2.data", "x")
    assert node.lists("swift") == {"objects/7/abc/ffabc/1.data"}


@pytest.mark.parametrize(
    ("info", "alone"),
    [
        ("role:master db0:keys=3", True),
        ("role:master slave0:state=online db0:keys=3", False),
        ("role:slave db0:keys=3", False),
        ("role:master", False),
    ],
)
def test_only_a_redis_master_with_keys_and_without_a_replica_holds_data_alone(
    node: Node, info: str, alone: bool
) -> None:
    node.tool("redis-cli", f"echo {info}")
    assert bool(node.lists("redis")) is alone


@pytest.mark.parametrize(("mount", "local"), [("/", True), ("/var/lib/shared", False)])
def test_disks_and_images_count_only_outside_the_shared_storage(node: Node, mount: str, local: bool) -> None:
    disk = node.put("disk", "x")
    node.put("images/1", "x")
    node.tool("findmnt", f"echo {mount}")
    node.tool("virsh", f'if [[ $* == *domblklist* ]]; then echo " vda  {disk}"; else echo mine; fi')
    assert node.lists("instances") == ({f"{disk} of mine on a"} if local else set())
    assert node.lists("mounts") == ({f"{node.root}/images on a"} if local else set())
