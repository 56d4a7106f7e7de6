"""`code` from git: the syntax, what is fetched when, and what is recorded."""

from __future__ import annotations

import shutil
from collections.abc import Callable
from pathlib import Path

import pytest
import yaml

from halab import overlay
from halab.components.variant import StackError
from halab.components.variant.code import Code, GitSource, Library, git_source
from halab.components.variant.own import Bundle, Contents
from halab.errors import RefusedError
from halab.overlay import bundles, imported, note, wheels
from halab.stack import provenance
from halab.stack.workspace import Workspace
from tests.pure.support.own_files import PYPROJECT, commit, git, loaded, put

pytestmark = pytest.mark.usefixtures("own_cache")
REF = "refs/changes/12/345612/3"
#: A build backend that needs no download, and takes its version from where pbr does.
BACKEND = """
import os, zipfile
def build_wheel(out, *rest):
    version = os.environ["PBR_VERSION"]
    with zipfile.ZipFile(f"{out}/lib-{version}-py3-none-any.whl", "w") as wheel:
        wheel.write("lib/a.py")
        wheel.writestr(f"lib-{version}.dist-info/METADATA", f"Metadata-Version: 2.1\\nName: lib\\nVersion: {version}")
        wheel.writestr(f"lib-{version}.dist-info/WHEEL", "Wheel-Version: 1.0\\nTag: py3-none-any")
    return f"lib-{version}-py3-none-any.whl"
"""


@pytest.fixture
def repository(tmp_path: Path) -> Path:
    put(tmp_path / "lib", {"pyproject.toml": PYPROJECT, "backend.py": BACKEND, "lib/a.py": "1"})
    commit(tmp_path / "lib", REF)
    return tmp_path / "lib"


def read(repository: Path, ref: str = REF, fetching: Callable[[str], None] | None = None) -> Workspace:
    return loaded(repository.parent, [f"git+file://{repository}@{ref}"]).with_contents(fetching=fetching)


def code_of(workspace: Workspace) -> Code:
    (code,) = overlay.fetched(workspace.topology.stack)
    return code


def move(repository: Path, ref: str = REF) -> str:
    put(repository, {"lib/a.py": "2"})
    return commit(repository, ref)


@pytest.mark.parametrize(
    ("value", "url", "ref"),
    [
        (f"git+https://example.org/openstack/nova@{REF}", "https://example.org/openstack/nova", REF),
        ("git+ssh://me@example.org:29418/nova@stable/2026.1", "ssh://me@example.org:29418/nova", "stable/2026.1"),
        ("git+file:///home/me/my nova", "file:///home/me/my nova", "HEAD"),
    ],
)
def test_pips_syntax_names_a_repository_and_a_ref(tmp_path: Path, value: str, url: str, ref: str) -> None:
    assert loaded(tmp_path, [value]).topology.stack.code == (value,)
    assert git_source(value) == GitSource(url, ref)


@pytest.mark.parametrize(
    ("value", "rule"),
    [
        ("git+https://me:hunter2@example.org/nova@master", "without credentials"),
        ("git+https://hunter2@example.org/nova", "without credentials"),
        ("git+ssh://me:hunter2@example.org/nova", "without credentials"),
        ("git+https://me:hunter2/x@example.org/nova", "without credentials"),
        ("git+https://example.org/nova?token=hunter2", "without credentials"),
        ("https://example.org/nova", r"git\+URL@REF is needed"),
        ("ssh://me@example.org:29418/nova@refs/changes/1", r"git\+URL@REF is needed"),
        ("git@example.org:nova.git", r"git\+URL@REF is needed"),
        ("git+ext::true", r"git\+URL@REF is needed"),
        ("git+ssh://-option/nova", r"git\+URL@REF is needed"),
        ("git+file:///nova@--all", "is needed after @"),
        ("git+file:///nova@a:b", "is needed after @"),
        ("git+file:///nova@", "is needed after @"),
    ],
)
def test_a_bad_url_is_refused_in_one_line_without_its_secret(tmp_path: Path, value: str, rule: str) -> None:
    with pytest.raises(StackError, match=rule) as refusal:
        loaded(tmp_path, [value])
    assert len(refusal.value.problems) == 1
    assert "hunter2" not in str(refusal.value)


def test_a_branch_a_tag_and_a_commit_are_built_with_the_nearest_tags_version(repository: Path, tmp_path: Path) -> None:
    git(repository, "tag", "--annotate", "--message=A release", "7.1.0")
    head = move(repository, "refs/heads/stable/1")
    git(repository, "tag", "--annotate", "--message=Mine", "mine")
    put(repository, {"lib/a.py": "not committed"})
    for ref in ("stable/1", "mine", head, head[:8]):
        shutil.rmtree(tmp_path / "cache/git", ignore_errors=True)
        code = code_of(read(repository, ref))
        assert (code.key, code.commit) == ("code.lib", head)
    assert bundles.unpacked(code.digest)["lib/a.py"] == b"2"
    assert wheels.metadata(code)["version"] == "7.1.0"


@pytest.mark.parametrize(
    ("folder", "ref", "line"),
    [
        ("gone", REF, "does not appear to be a git repository"),
        ("lib", "refs/changes/12/345612/4", "couldn't find remote ref refs/changes/12/345612/4"),
        ("lib", "abcdef12", "no branch or tag has such a commit"),
        ("text", REF, "has neither pyproject.toml nor setup.py"),
    ],
)
def test_a_wrong_repository_or_ref_gets_one_line(repository: Path, folder: str, ref: str, line: str) -> None:
    put(repository.with_name("text"), {"README": ""})
    commit(repository.with_name("text"), REF)
    with pytest.raises(RefusedError, match=rf"\Acode: 'git\+file://[^\n]*{line}[^\n]*\Z"):
        read(repository.with_name(folder), ref)


def test_only_up_follows_a_moved_ref_and_the_cloud_keeps_its_commit_until_then(repository: Path) -> None:
    first = read(repository)
    first.describe()
    second = move(repository)
    assert read(repository).plan == first.plan
    said: list[str] = []
    assert code_of(read(repository, fetching=said.append)).commit == second
    assert said[0].endswith(f"has moved from {code_of(first).commit[:12]} to {second[:12]}")
    assert code_of(read(repository)) == code_of(first) == code_of(first.as_deployed())
    assert provenance.versions(first)["code.lib"] == code_of(first).commit[:12]


def test_the_clouds_commit_is_fetched_again_for_an_emptied_cache(repository: Path, tmp_path: Path) -> None:
    first = read(repository)
    first.describe()
    move(repository)
    shutil.rmtree(tmp_path / "cache")
    assert code_of(read(repository)) == code_of(first)


def test_up_keeps_the_commit_of_a_repository_that_is_out_of_reach(repository: Path) -> None:
    first = code_of(read(repository))
    shutil.rmtree(repository)
    said: list[str] = []
    assert code_of(read(repository, fetching=said.append)) == first
    assert f"stays at {first.commit[:12]}, because it cannot be fetched: git: " in said[0]


@pytest.mark.parametrize("flow", [False, True])
def test_imported_code_is_neither_fetched_nor_built(repository: Path, tmp_path: Path, flow: bool) -> None:
    file = loaded(tmp_path, [f"git+file://{repository}@{REF}", "lib"]).file
    text = imported.marked(yaml.safe_dump(yaml.safe_load(file.read_text()), default_flow_style=flow))
    assert imported.marked(text) == text
    file.write_text(text)
    workspace = Workspace.load(tmp_path, "mine", tmp_path / "state")
    assert [value.partition(":")[0] for value in workspace.topology.stack.code] == ["imported"] * 2
    with pytest.raises(RefusedError, match="builds no code from an import; if you trust it, delete 'imported:'"):
        workspace.with_contents(fetching=print)
    assert not (tmp_path / "cache").exists()


def test_stored_origins_of_format_1_are_read_and_odd_ones_are_not(tmp_path: Path) -> None:
    stored = (
        '# The changes in effect, format 1: [[["code.a", "1", "m"]], ["controller"]]\n'
        '# The origins of that code, format 1: [{"key": "code.a", "digest": "1", "migrations": "m", '
        f'"source": "git+file:///a", "commit": "{"c" * 40}", '
        '"libraries": [{"name": "b", "version": "2.0", "replaces": "1.0"}], "chosen_for": "d"}]\n'
    )
    code = Code("code.a", "1", "m", "git+file:///a", "c" * 40, (Library("b", "2.0", "1.0"),), "d")
    put(tmp_path, {"stored": stored})
    assert note.noted(tmp_path / "stored") == Contents((code,), ("controller",))
    assert note.noting("", Contents((code,), ("controller",))) == f"\n{stored}"
    for odd in (stored.replace("c" * 40, "--all"), stored.replace('"b"', '"--pre"')):
        put(tmp_path, {"odd": odd})
        assert note.noted(tmp_path / "odd") == Contents((Bundle("code.a", "1", "m"),), ("controller",))
