"""The requirements of the user's code, resolved by uv against a small lock or image and an index in a folder."""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
import zipfile
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
import yaml
from packaging.requirements import Requirement

from halab.components.variant.code import Code
from halab.components.variant.releases import CORE
from halab.errors import RefusedError
from halab.overlay import installed, resolver
from halab.overlay.resolver import Installed
from halab.project import ROOT
from halab.stack.workspace import Workspace
from halab.up import own_diff
from tests.pure.support.own_files import put
from tests.recipe.support.own_node import Node

pytestmark = pytest.mark.usefixtures("own_cache", "index")
#: What the release has, each in version 1, with its requirements.
RELEASE = {
    **dict.fromkeys(CORE.values(), ()),
    "glance": ("capped<2",),
    **dict.fromkeys(("capped", "policy", "config"), ()),
    "service": ('threads; extra == "threading"',),
}
#: What else the index has, by name and version.
NEWER = {
    ("capped", 2): (),
    ("config", 2): (),
    ("glance", 2): (),
    ("policy", 2): ("config",),
    ("policy", 3): ("config",),
    ("policy", 4): ("config>=2",),
    ("new", 1): ("newer", "config"),
    ("new", 2): ("config>=2",),
    ("newer", 1): (),
    ("threads", 1): (),
}


def metadata(name: str, version: int, requires: tuple[str, ...]) -> str:
    lines = ["Metadata-Version: 2.1", f"Name: {name}", f"Version: {version}", "Provides-Extra: threading"]
    return "\n".join([*lines, *(f"Requires-Dist: {line}" for line in requires)]) + "\n"


def write_wheel(folder: Path, name: str, version: int, requires: tuple[str, ...]) -> Path:
    stem = f"{name.replace('-', '_')}-{version}"
    files = {
        f"{stem}.dist-info/METADATA": metadata(name, version, requires),
        f"{stem}.dist-info/WHEEL": "Wheel-Version: 1.0\nTag: py3-none-any\n",
        f"{name}/__init__.py": f"VERSION = {version}",
    }
    folder.mkdir(parents=True, exist_ok=True)
    with zipfile.ZipFile(file := folder / f"{stem}-py3-none-any.whl", "w") as archive:
        for path, text in files.items():
            archive.writestr(zipfile.ZipInfo(path), text)  # Without today's time, the file is always the same.
    return file


def publish(index: Path, name: str, version: int, requires: tuple[str, ...] = ()) -> None:
    file = write_wheel(index / name, name, version, requires)
    with (index / name / "index.html").open("a") as page:
        page.write(f'<a href="{file.name}">{file.name}</a>\n')


@pytest.fixture
def index(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """The only index. Debian's image has the release's packages too, and one that the index lacks."""
    index = tmp_path / "index"
    for name, requires in RELEASE.items():
        publish(index, name, 1, requires)
    for (name, version), requires in NEWER.items():
        publish(index, name, version, requires)
    put(tmp_path, {"my.lock": "".join(f"{name}==1 --hash=sha256:{'0' * 64}\n" for name in RELEASE)})
    for name, requires in {**RELEASE, "binding": ("absent",), "config": ("binding",)}.items():
        put(tmp_path / "debian", {f"{name}-1.dist-info/METADATA": metadata(name, 1, requires)})
    put(tmp_path / "debian", {"repacked-1.dist-info/METADATA": "Name: repacked\nVersion: 1+ds\n"})
    monkeypatch.setattr(installed, "debian_library", lambda image, say: tmp_path / "debian")
    for name in [name for name in os.environ if name.startswith(("PIP_", "UV_"))]:
        monkeypatch.delenv(name)
    monkeypatch.setenv("PIP_CONFIG_FILE", os.devnull)
    monkeypatch.setenv("PIP_INDEX_URL", index.as_uri())
    return index


def read(project: Path, *requires: str, name: str = "keystone", release: str = "2026.1", **role: Any) -> Workspace:
    """The example `compact` with heat, and with a wheel of that name and those requirements."""
    tree = yaml.safe_load((ROOT / "stacks/examples/Pulumi.compact.yaml").read_text())
    stack = tree["config"]["halab:stack"]
    stack["roles"]["controller"] |= {"memory": 8192, **role}
    stack["roles"]["controller"]["services"].append("heat")
    stack["code"] = [str(write_wheel(project, name, 9, requires))]
    if release != "2025.1":
        stack |= {"release": release, "release_lock": "my.lock"}
    put(project, {"stacks/Pulumi.mine.yaml": yaml.safe_dump(tree)})
    return Workspace.load(project, "mine", project / "state").with_contents()


def bundles_of(workspace: Workspace) -> tuple[Any, ...]:
    assert workspace.topology.stack.contents
    return workspace.topology.stack.contents.bundles


def moves(workspace: Workspace) -> list[str]:
    code = bundles_of(workspace)[0]
    libraries = code.libraries if isinstance(code, Code) else ()
    return [f"{library.name} {library.replaces}>{library.version}" for library in libraries]


def solved(present: Installed, requirement: str) -> dict[str, str]:
    return resolver.moves(present, [Requirement(requirement)], frozenset())


@pytest.mark.parametrize(
    ("requirement", "expected"),
    [
        ("new", {"new": "1", "newer": "1"}),
        ("policy>=2", {"policy": "2"}),
        ("policy>=4", {"config": "2", "policy": "4"}),
        ("service[threading]", {"threads": "1"}),
    ],
)
def test_only_what_must_move_does_and_no_further_than_it_must(requirement: str, expected: dict[str, str]) -> None:
    assert solved(Installed(dict.fromkeys(RELEASE, "1"), frozenset(RELEASE), frozenset()), requirement) == expected


def test_debians_packages_count_as_they_are_whatever_the_index_has(tmp_path: Path) -> None:
    assert moves(read(tmp_path, "policy>=2", "binding", release="2025.1")) == ["policy 1>2"]


@pytest.mark.parametrize(
    ("release", "name", "requires", "reason"),
    [
        ("2026.1", "lib", "capped>=2", "capped>=2: that conflicts with glance"),
        ("2025.1", "lib", "capped>=2", "capped>=2: that conflicts with glance"),
        ("2026.1", "keystone", "glance>=2", "glance==1"),
        ("2026.1", "keystone", "unheard-of", "unheard-of was not found"),
        ("2026.1", "keystone", "new @ file:///new.whl", "new is required by a URL; list that library in code too"),
        ("2026.1", "keystone", "new >>> 1", "is no valid requirement"),
    ],
)
def test_what_cannot_be_met_gets_one_line(tmp_path: Path, release: str, name: str, requires: str, reason: str) -> None:
    with pytest.raises(RefusedError, match=rf"\Acode: the requirements of {name} cannot be met on .*{reason}.*\Z"):
        read(tmp_path, requires, name=name, release=release)


def test_the_index_is_needed_neither_for_met_requirements_nor_a_second_time(tmp_path: Path, index: Path) -> None:
    first = read(tmp_path, "capped>=2")
    assert moves(first) == ["capped 1>2"]
    shutil.rmtree(index)
    assert bundles_of(read(tmp_path, "capped>=2")) == bundles_of(first)
    assert moves(read(tmp_path, "policy>=1", 'new; python_version >= "3.14"')) == []


def test_a_cloud_keeps_its_libraries_without_the_cache_though_the_index_has_newer(tmp_path: Path, index: Path) -> None:
    first = read(tmp_path, "newer")
    first.describe()
    publish(index, "newer", 2)
    shutil.rmtree(tmp_path / "cache")
    assert bundles_of(read(tmp_path, "newer")) == bundles_of(first)
    assert moves(read(tmp_path, "newer>=1")) == ["newer >2"]


def test_a_library_among_the_debian_packages_is_left_to_them(tmp_path: Path) -> None:
    assert moves(read(tmp_path, "unheard-of", release="2025.1", packages=["python3-unheard-of"])) == []


def test_a_service_outside_the_release_is_resolved_against_debians_packages(tmp_path: Path) -> None:
    heat = read(tmp_path, "binding", name="openstack-heat")
    assert ([bundle.key for bundle in bundles_of(heat)], moves(heat)) == (["code.heat"], [])


@pytest.mark.parametrize(("name", "others_get"), [("keystone", "1"), ("lib", "2")])
def test_only_a_library_of_the_users_changes_what_other_services_import(
    tmp_path: Path, name: str, others_get: str
) -> None:
    workspace = read(tmp_path, "policy>=2", name=name, release="2025.1")
    (code,) = bundles_of(workspace)
    node = Node(tmp_path / "node")
    stock = node.root / "usr/lib/python3/dist-packages"
    put(stock, {"policy/__init__.py": "VERSION = 1", "policy-1.dist-info/METADATA": metadata("policy", 1, ())})
    node.apply({code.key: code.digest})
    files = workspace.plan.by_name["own.prepare@controller-1"].files
    (site,) = node.root.glob("usr/local/lib/python3.*/dist-packages")
    put(site, {Path(file.path).name: file.content for file in files if "/dist-packages/" in file.path})

    def version_after(statement: str, *arguments: str) -> str:
        start = f"import site; site.addsitedir({str(site)!r}); site.addsitedir({str(stock)!r})"
        program = f"{start}; {statement}; import policy; print(policy.VERSION)"
        return subprocess.check_output([sys.executable, "-IBc", program, *arguments], text=True).strip()

    assert version_after(f"import {name}") == version_after("pass", "/own/oslo.py", name) == "2"
    assert version_after("pass") == others_get
    node.apply({})
    assert version_after("pass", "/own/oslo.py", name) == "1"


def test_code_that_is_about_to_run_outranks_the_code_in_use_for_its_migrations(tmp_path: Path) -> None:
    code = tmp_path / "usr/local/lib/halab/code"
    put(code, {"old/nova/__init__.py": "print('old')", "new/nova/__init__.py": "print('new')"})
    site = tmp_path / "site"
    files = [file for step in read(tmp_path).plan.steps for file in step.files if "/site-packages/" in file.path]
    put(site, {Path(file.path).name: file.content for file in files})
    put(site, {"halab-code.pth": f"import sys; sys.path[:0] = [{str(code / 'old')!r}]"})
    # The nodes' Python reads the .pth files of a virtual environment twice.
    start = f"import site; site.addsitedir({str(site)!r}); site.addsitedir({str(site)!r})"
    command = [sys.executable, "-SBc", f"{start}; import nova"]
    assert subprocess.check_output(command, env={"PYTHONPATH": str(code / "new")}, text=True) == "new\n"


@pytest.mark.parametrize(("name", "is_awaited"), [("nova", False), ("keystone", True)])
def test_systemd_awaits_no_word_from_the_users_nova_compute(tmp_path: Path, name: str, is_awaited: bool) -> None:
    files = [file for step in read(tmp_path, name=name).plan.steps for file in step.files]
    (drop_in,) = [file for file in files if file.path.endswith("/nova-compute.service.conf")]
    assert ("Type=exec" not in drop_in.content) is is_awaited


@pytest.mark.parametrize(("release", "is_needed"), [("2025.1", False), ("2026.1", True)])
def test_code_without_libraries_gets_the_startup_file_only_on_a_release_from_wheels(
    tmp_path: Path, release: str, is_needed: bool
) -> None:
    paths = [file.path for step in read(tmp_path, release=release).plan.steps for file in step.files]
    assert any(path.endswith("/halab-libraries.pth") for path in paths) is is_needed


def test_preview_lists_each_library_that_moves_with_both_versions(tmp_path: Path) -> None:
    old = read(tmp_path, "policy>=4")
    new = read(tmp_path, "policy==2", "newer")
    name = "own.prepare@controller-1"
    change = SimpleNamespace(old=old.plan.by_name[name].script())
    planned: Any = [("update", f"urn:pulumi:mine::halab::command:remote:Command::{name}", {"stdin": change})]
    (difference,) = own_diff.differences(new.plan, planned, (*bundles_of(old), *bundles_of(new)))
    assert difference.lines[1:] == ("config 2 → 1", "newer (none) → 1", "policy 4 → 2")
