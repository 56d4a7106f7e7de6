"""`code`, `packages`, `files` and `script` on the host: what is refused, what is packed, and what is remembered."""

from __future__ import annotations

import os
import shutil
from pathlib import Path

import pytest
from rich.console import Console

from halab import overlay
from halab.backend.kinds import NodeKind
from halab.components.variant.own import Bundle, Contents
from halab.errors import RefusedError
from halab.fault import result
from halab.overlay import bundles, note, wheels
from halab.screen.progress import Reporter
from halab.snapshot.key import key
from halab.snapshot.manifest import Host
from halab.up import replace
from halab.up.options import UpOptions
from tests.pure.support.own_files import PYPROJECT, loaded, put, wheel

#: A build backend that needs no download, and counts its builds.
BACKEND = """
import os, pathlib, zipfile
def build_wheel(out, *rest):
    open(os.environ["BUILDS"], "a").write("x")
    with zipfile.ZipFile(f"{out}/lib-1-py3-none-any.whl", "w") as wheel:
        for file in pathlib.Path("lib").rglob("*.py"):
            wheel.write(file)
        wheel.writestr("lib-1.dist-info/METADATA", "Metadata-Version: 2.1\\nName: lib\\nVersion: 1\\n")
        wheel.writestr("lib-1.dist-info/WHEEL", "Wheel-Version: 1.0\\nTag: py3-none-any\\n")
    return "lib-1-py3-none-any.whl"
"""


pytestmark = pytest.mark.usefixtures("own_cache")


@pytest.mark.parametrize(
    ("keys", "line"),
    [
        ({"code": ["gone"]}, "code: 'gone': .*No such file or directory; a relative path starts at"),
        ({"code": ["conf"]}, "code: 'conf': a .whl file, or a folder with pyproject.toml"),
        ({"code": ["text.whl"]}, "an intact wheel is needed"),
        ({"code": ["out.whl"]}, "leads out of its folder"),
        ({"code": ["two.whl"]}, "exactly one .dist-info"),
        ({"code": ["nova.whl"]}, "no role runs nova"),
        ({"code": ["a.whl", "./a.whl"]}, "is a too; only one version can run"),
        ({"code": ["broken"]}, "pip could not build a wheel of it .*build-broken.log"),
        ({"packages": ["text.deb"]}, "roles.controller.packages: 'text.deb': a Debian package is needed"),
        ({"files": "text.deb"}, "Not a directory"),
        ({"files": "conf"}, "halab writes /etc/keystone/keystone.conf itself; use settings"),
        ({"files": "volatile"}, "would not outlast a reboot"),
        ({"files": "odd"}, "printable characters"),
        ({"script": "pipe"}, "is not a regular file"),
        ({"script": "wide"}, "a text in UTF-8 is needed"),
        ({"script": "huge"}, "at most 20000 files and 512 MiB"),
    ],
)
def test_a_bad_file_is_refused_with_its_key_only_when_a_change_is_planned(
    tmp_path: Path, keys: dict, line: str
) -> None:
    names = "text.whl text.deb conf/etc/keystone/keystone.conf volatile/run/a odd/a\nb huge broken/pyproject.toml"
    put(tmp_path, dict.fromkeys(names.split(" "), "text") | {"wide": "l\0s\0"})
    os.mkfifo(tmp_path / "pipe")
    os.truncate(tmp_path / "huge", 1 << 30)
    for name, path in (("a", "a.py"), ("nova", "a.py"), ("out", "../a.py"), ("two", "b-1.dist-info/METADATA")):
        wheel(tmp_path / f"{name}.whl", name, {path: ""})
    workspace = loaded(tmp_path, **keys)
    with pytest.raises(RefusedError, match=line):
        workspace.with_contents()
    assert not (tmp_path / "state").exists()


def test_an_edit_needs_no_build_but_a_new_migration_does_and_the_checkout_stays_as_it_is(tmp_path: Path) -> None:
    put(tree := tmp_path / "lib", {"pyproject.toml": PYPROJECT, "backend.py": BACKEND, "lib/a.py": "1"})
    first, builds = wheels.bundle(tree), (tmp_path / "builds").read_text()
    put(tree, {"lib/a.py": "2", "lib/.a.py.swp": ""})
    edited = wheels.bundle(tree)
    assert bundles.unpacked(edited.digest)["lib/a.py"] == b"2"
    assert (edited.key, edited.migrations, (tmp_path / "builds").read_text()) == ("code.lib", first.migrations, builds)
    put(tree, {"lib/migrations/b.py": ""})
    assert wheels.bundle(tree).migrations != first.migrations
    assert sorted(path.name for path in tree.iterdir()) == ["backend.py", "lib", "pyproject.toml"]


def test_the_golden_key_follows_a_scripts_content_but_not_its_line_ends(tmp_path: Path) -> None:
    keys = []
    for text in ("ls\n", "\ufeffls\r\n", "id\n"):
        put(tmp_path, {"s": text})
        keys.append(
            key(
                loaded(tmp_path, script="s").timed(NodeKind.CONTAINERS).topology.stack,
                {},
                Host("embedded", "lxc", "", ""),
            )
        )
    assert keys[0] == keys[1] != keys[2]


def test_a_deployed_stack_outlives_its_files_and_keeps_the_steps_that_undo_them(tmp_path: Path) -> None:
    put(tmp_path, {"tree/etc/a": "a secret"})
    (workspace := loaded(tmp_path, files="tree").with_contents()).describe()
    shutil.rmtree(tmp_path / "tree")
    assert workspace.as_deployed().timed(NodeKind.CONTAINERS).plan == workspace.plan
    assert list(result.deployed(workspace)["changes"]) == ["roles.controller.files"]
    (without := loaded(tmp_path).with_contents()).describe()
    assert {step.action for step in without.plan.steps if step.stage == "own"} == {"prepare", "apply"}
    assert result.deployed(without)["changes"] == {}


def test_replace_refuses_a_change_that_the_other_nodes_lack(tmp_path: Path) -> None:
    put(tmp_path, {"s": "ls"})
    loaded(tmp_path, script="s").with_contents().describe()
    unchanged = loaded(tmp_path, script="s").with_contents()
    assert overlay.differing_keys(unchanged.topology.stack, unchanged.as_deployed().topology.stack) == []
    put(tmp_path, {"s": "id"})
    with pytest.raises(RefusedError, match=r"roles\.controller\.script changed since the last up"):
        replace.run(loaded(tmp_path, script="s"), "controller-1", UpOptions(), Reporter(Console()), False, lambda: True)


def test_results_after_a_failed_up_do_not_pass_for_those_of_the_change(tmp_path: Path) -> None:
    put(tmp_path, {"s": "ls"})
    (workspace := loaded(tmp_path, script="s").with_contents()).describe()
    workspace.note(built="today")
    finished = result.deployed(workspace)["changes"]
    workspace.note(built="")
    assert result.deployed(workspace)["changes"] != finished


def test_a_stored_note_of_format_1_is_read(tmp_path: Path) -> None:
    put(tmp_path, {"stack.yaml": '# The changes in effect, format 1: [[["code.a", "b", "c"]], ["controller"]]\n'})
    assert note.noted(tmp_path / "stack.yaml") == Contents((Bundle("code.a", "b", "c"),), ("controller",))
