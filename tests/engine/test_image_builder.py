"""The image builder with scripts of its own: what becomes of a build whose progress nobody can be told."""

from __future__ import annotations

import os
from contextlib import ExitStack
from pathlib import Path

import pytest

from halab.image import ImageBuildError, build, spec
from halab.image.build import _Builder
from tests.learned import lend_tools

pytestmark = [pytest.mark.thorough, pytest.mark.skipif(os.geteuid() != 0, reason="namespaces are made as root")]


def test_a_build_whose_progress_cannot_be_shown_ends_instead_of_waiting_forever(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(spec, "SOURCES", tmp_path)
    (tmp_path / "talks.sh").write_text("while echo 'pmstatus:package:50.0:Unpacking' >&3; do :; done\n")

    def gone(line: str) -> None:
        raise BrokenPipeError("the terminal is closed")

    builder = _Builder(tmp_path, lambda progress: None)
    with pytest.raises(BrokenPipeError):
        builder._run("controller", "talks.sh", tmp_path, {}, gone)


def test_a_build_beside_many_open_files_tells_its_progress(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(spec, "SOURCES", tmp_path)
    (tmp_path / "talks.sh").write_text("echo 'pmstatus:package:50.0:Unpacking' >&3\n")
    told: list[str] = []
    with ExitStack() as many:
        for _ in range(20):
            many.enter_context(Path(os.devnull).open())
        _Builder(tmp_path, lambda progress: None)._run("controller", "talks.sh", tmp_path, {}, told.append)
    assert told == ["pmstatus:package:50.0:Unpacking\n"]


def test_a_killed_build_leaves_its_scratch_directory_only_until_the_next(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("HALAB_CACHE", str(lend_tools(tmp_path)))
    monkeypatch.setattr(spec, "SOURCES", tmp_path / "none")
    layer = spec.Layer("some", "disk.sh")
    left = tmp_path / "work" / "tmpkilled" / "root"
    left.mkdir(parents=True)
    with pytest.raises((ImageBuildError, OSError)):
        build([layer])
    assert not left.parent.exists()


def test_the_layers_of_the_largest_image_do_not_wait_for_those_of_smaller_images(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("HALAB_CACHE", str(lend_tools(tmp_path)))
    monkeypatch.setattr(os, "sched_getaffinity", lambda _: {0})
    begun: list[str] = []
    monkeypatch.setattr(_Builder, "_run", lambda self, name, *_: begun.append(name))
    build([spec.installed("gateway"), spec.installed("controller-full")])
    assert begun == ["debian", "base-packages", "controller-packages", "controller-full-packages", "gateway-packages"]


def test_an_image_is_not_kept_as_that_of_sources_which_were_edited_while_it_was_built(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    keys = iter(["before", "after"])
    monkeypatch.setattr(spec.Layer, "key", lambda self: next(keys))
    monkeypatch.setattr(_Builder, "_run", lambda *_: None)
    with pytest.raises(ImageBuildError, match="edited while it was built; build again"):
        _Builder(tmp_path, lambda progress: None).make([spec.DEBIAN])
    assert list((tmp_path / "layers").iterdir()) == []
