"""halab uninstall, on a checkout, a state, a cache and a Pulumi home of the test's own."""

from __future__ import annotations

import json
import os
from pathlib import Path

import pytest

from halab.cli import options
from halab.cli.app import run
from halab.components.runtime import plugins
from halab.embedded.engine.storage.lock import Lock
from halab.host import footprint
from halab.image import cache as image_cache
from tests.pure.support.many_stacks import stand, written
from tests.pure.support.own_files import put


@pytest.fixture(autouse=True)
def cache(project: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """The host has a cloud and all else that halab puts there."""
    monkeypatch.setenv("HALAB_CACHE", str(tmp_path / "cache"))
    monkeypatch.setenv("PULUMI_HOME", str(tmp_path / "pulumi"))
    monkeypatch.setattr(footprint, "BACKPORTS_FILE", tmp_path / "halab-backports.sources")
    put(tmp_path, {"cache/layers/base/root/file": "", "pulumi/bin/pulumi": ""})
    put(project, {".venv/halab-environment": ""})
    plugins.install(tmp_path / "pulumi", project, "halab")
    stand(project, "mine", 1)
    return tmp_path / "cache"


def state() -> Path:
    return Path(os.environ["HALAB_STATE"])


def uninstall(capsys: pytest.CaptureFixture[str]) -> dict[str, object]:
    assert run(["uninstall", "--yes", "--json"]) == 0
    return dict(json.loads(capsys.readouterr().out))


def test_all_of_halabs_goes_and_the_stack_files_and_pulumi_stay(
    project: Path, cache: Path, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    result = uninstall(capsys)
    assert (result["stacks"], result["kept"]) == (["mine"], {})
    assert [path for path in (state(), cache, project / ".venv") if path.exists()] == []
    assert list((tmp_path / "pulumi/plugins").iterdir()) == []
    assert written(project, "mine").exists()
    assert (tmp_path / "pulumi/bin/pulumi").exists()


@pytest.mark.parametrize(("has_terminal", "code"), [(False, 2), (True, 0)])
def test_without_a_yes_it_only_lists(
    cache: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], has_terminal: bool, code: int
) -> None:
    if has_terminal:
        monkeypatch.setattr(options, "confirmed", lambda action, question: False)
    assert run(["uninstall"]) == code
    said = capsys.readouterr().out
    assert "goes: the cloud mine" in said
    assert f"goes: {cache} " in said
    assert (state() / "stacks/mine").exists()
    assert cache.exists()


def test_a_folder_with_a_file_of_the_users_and_an_environment_of_the_users_stay_whole(
    project: Path, cache: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    put(cache, {"thesis.tex": ""})
    (project / ".venv/halab-environment").unlink()
    assert uninstall(capsys)["kept"] == {str(cache): "halab has not made thesis.tex in it"}
    assert (cache / "layers/base/root/file").exists()
    assert (project / ".venv").exists()


def test_a_cache_stays_while_a_node_of_another_state_needs_an_image(
    cache: Path, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    put(tmp_path, {"other/node": ""})
    image_cache.pin(cache / "layers/base/root", state() / "stacks/mine")
    image_cache.pin(cache / "layers/base/root", tmp_path / "other/node")
    assert uninstall(capsys)["kept"] == {str(cache): f"{tmp_path}/other/node needs it"}


def test_a_cache_stays_while_another_states_cloud_runs_on_its_tools(project: Path, cache: Path) -> None:
    assert footprint.find(project, state(), cache, ["the cloud theirs"])[-1].why_kept == "the cloud theirs needs it"


def test_nothing_is_deleted_while_a_command_changes_a_cloud(
    project: Path, cache: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    lock = Lock(stand(project, "busy", 1).up_lock, lambda line: None)
    lock.acquire()
    assert run(["uninstall", "--yes"]) == 2
    lock.release()
    assert "a command is changing busy; nothing was deleted" in capsys.readouterr().err
    assert (state() / "stacks/mine").exists()
    assert cache.exists()
