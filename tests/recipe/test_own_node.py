"""The programs that place the user's changes, run on a folder that stands for a node."""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

import pytest

from halab.overlay import bundles, wheels
from halab.overlay.bundles import Entry
from tests import released
from tests.pure.support.own_files import put, wheel
from tests.pure.support.own_settings import DEBUG
from tests.recipe.support.own_node import DEBIAN, Node, deb

pytestmark = pytest.mark.usefixtures("own_cache")


@pytest.fixture
def node(tmp_path: Path) -> Node:
    return Node(tmp_path / "node")


def test_a_setting_outlasts_a_regenerated_file_and_its_removal_leaves_that_file(node: Node) -> None:
    path = "etc/keystone/keystone.conf"
    put(node.root, dict.fromkeys((path, "var/lib/halab/placed-1/files/%etc%keystone%keystone.conf"), "[DEFAULT]\n"))
    (node.root / path).chmod(0o640)
    assert node.apply({}, DEBUG) == ["keystone"]
    assert node.run("keys") == "settings.keystone.DEFAULT.debug\n"
    assert node.apply({}, DEBUG) == []
    assert node.run("merge", f"/{path}", given="[DEFAULT]\na = 1\n") == "[DEFAULT]\na = 1\ndebug = true\n"
    assert node.apply({}) == ["keystone"]
    assert ((node.root / path).read_text(), (node.root / path).stat().st_mode & 0o777) == ("[DEFAULT]\na = 1\n", 0o640)


@pytest.mark.parametrize("commit", released.LATER_RELEASES)
def test_the_changes_that_a_release_has_placed_can_be_taken_back(node: Node, commit: str) -> None:
    node.root.mkdir()
    subprocess.run(["tar", "-xf", released.HERE / commit / "own-changes.tar.xz"], cwd=node.root, check=True)
    # A node keeps its Python, but the sample was made under another than this test's.
    (library,) = node.root.glob("usr/local/lib/python3.*")
    library.rename(library.with_name(f"python3.{sys.version_info.minor}"))
    changed_files = [node.root / "etc/keystone/keystone.conf", node.root / "etc/glance/old"]
    (import_path,) = node.root.rglob("*.pth")
    assert [file.read_text() for file in changed_files] == ["[DEFAULT]\ndebug = true\n", "mine"]
    assert sorted(node.apply({})) == ["glance", "keystone", "placement"]
    assert [file.read_text() for file in changed_files] == ["[DEFAULT]\n", "Debian's"]
    assert not import_path.exists()


def test_a_running_ring_refuses_another_cipher(node: Node) -> None:
    node.want({}, "{corosync: {totem: {crypto_cipher: none}}}")
    assert "cannot change this node by node" in node.run("check", code=1)


def test_files_restart_only_their_service_and_a_rollback_brings_the_covered_file_back(node: Node) -> None:
    put(node.root, {"etc/glance/old": "Debian's"})
    (old := node.root / "etc/glance/old").chmod(0o640)
    tree = {"etc/glance/old": Entry(b"mine"), "opt/a b": Entry(b"", 0o755), "opt/link": Entry(b"a b", 0o777)}
    assert node.apply({"roles.controller.files": bundles.pack(tree)}) == ["glance"]
    assert (old.read_text(), old.stat().st_mode & 0o777) == ("mine", 0o640)
    assert os.access(node.root / "opt/link", os.X_OK)
    node.run("place", "healthy")
    assert (old.read_text(), list((node.root / "opt").iterdir())) == ("Debian's", [])
    node.want({"roles.controller.files": bundles.pack({"etc/glance": Entry(b"")})})
    assert "/etc/glance is a folder on the node" in node.run("unpack", code=1)


@pytest.mark.parametrize(("name", "restarted"), [("glance", 1), ("glance_store", 3)])
def test_an_edit_of_equal_length_runs_and_a_library_restarts_every_api(node: Node, name: str, restarted: int) -> None:
    for answer in "12":
        made = wheels.bundle(wheel(node.root.parent / "a.whl", name, {f"{name}/__init__.py": f"print({answer})"}))
        assert len(node.apply({made.key: made.digest})) == restarted
        node.run("accept")
        (pth,) = node.root.rglob("*.pth")
        program = f"import site; site.addsitedir({str(pth.parent)!r}); import {name}"
        assert subprocess.check_output([sys.executable, "-IBc", program], text=True) == f"{answer}\n"
    assert len(list(node.root.glob("usr/local/lib/halab/code/*"))) == 1
    assert len(node.apply({})) == restarted
    assert not pth.exists()


@pytest.mark.parametrize(
    ("about", "code", "line"),
    [
        ({"requires": "oslo.db>=99"}, 1, "code.a requires oslo.db>=99 (the nodes have 17.2)"),
        ({"requires": "absent"}, 0, "code.a requires absent, which the nodes lack"),
        ({"tag": "cp27-cp27m-win32"}, 1, "the wheel is for cp27-cp27m-win32"),
    ],
)
def test_a_wheel_is_checked_against_the_nodes_python(node: Node, about: dict[str, str], code: int, line: str) -> None:
    put(node.root, {f"{DEBIAN}/oslo.db-17.2.egg-info/PKG-INFO": "Name: oslo.db\nVersion: 17.2\n"})
    node.want({"code.a": wheels.bundle(wheel(node.root.parent / "a.whl", "a", {}, **about)).digest})
    assert line in node.run("unpack", code=code)


@pytest.mark.skipif(os.geteuid() != 0, reason="dpkg installs as root")
def test_a_removed_key_removes_new_packages_and_restores_replaced_packages(node: Node, tmp_path: Path) -> None:
    put(node.root, {"var/lib/dpkg/status": "", "usr/local/share/halab/packages": "proxy\t1\n"})
    debs = {
        "original/proxy.deb": deb(tmp_path, "proxy", "1", {"usr/sbin/haproxy": "Debian's"}),
        "install/proxy.deb": deb(tmp_path, "proxy", "2", {"usr/sbin/haproxy": "mine"}),
        "install/tool.deb": deb(tmp_path, "tool", "1", {"usr/bin/tool": ""}),
    }
    packed = bundles.pack({name: Entry(file.read_bytes()) for name, file in debs.items()})
    expected = node.root / "var/lib/halab/placed-1/packages"
    assert node.apply({"roles.controller.packages": packed}) == ["haproxy"]
    assert expected.read_text() == "proxy\t2\ntool\t1\n"
    assert node.apply({}) == ["haproxy"]
    assert expected.read_text() == "proxy\t1\n"
    assert [file.read_text() for file in node.root.glob("usr/*bin/*")] == ["Debian's"]
    node.want({"roles.controller.packages": bundles.pack({"install/bad.deb": Entry(b"text")})})
    node.run("unpack")
    assert "packages: dpkg failed" in node.run("place", "wanted", code=1)
    node.run("place", "healthy")
