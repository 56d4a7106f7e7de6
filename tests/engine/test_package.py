"""halab as pip installs it, far from any checkout."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest

from halab.project import ROOT, VERSION
from tests.engine import installation

pytestmark = pytest.mark.thorough
Halab = Callable[..., str]


@pytest.fixture(scope="module")
def folder() -> Iterator[Path]:
    with TemporaryDirectory(prefix="hl-") as name:
        yield Path(name)


@pytest.fixture(scope="module")
def venv(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return installation.shared(tmp_path_factory)


@pytest.fixture(scope="module")
def halab(venv: Path, folder: Path) -> Halab:
    """Runs the installed command in an empty folder."""
    (folder / "lab").mkdir()
    homes = {"HALAB_STATE": f"{folder}/state", "HALAB_CACHE": f"{folder}/cache"}
    return partial(installation.run, venv / "bin/halab", cwd=folder / "lab", **homes)


def test_it_says_its_version(halab: Halab) -> None:
    assert halab("--version").split() == ["halab", VERSION]


def test_a_new_stack_is_written_into_the_user_s_folder_and_the_program_runs_for_it(halab: Halab, folder: Path) -> None:
    halab("new", "mine", "--variant", "keepalived")
    assert (folder / "lab/stacks/Pulumi.mine.yaml").is_file()
    seen = json.loads(halab("preview", "--stack", "mine", "--json"))
    assert (seen["variant"], seen["failures"]) == ("keepalived", [])
    assert seen["changes"]


def test_the_five_architectures_and_the_images_come_with_it(halab: Halab) -> None:
    assert json.loads(halab("preview", "--stack", "endpoint", "--json"))["failures"] == []
    assert "controller" in halab("image", "list")


def test_halab_s_own_tests_do_not_come_with_it_and_their_command_says_so(halab: Halab, venv: Path) -> None:
    assert list(venv.glob("lib/*/site-packages/halab/selftest")) == []
    with pytest.raises(AssertionError, match=r"test: the package has no tests; run \./halab test in a checkout"):
        halab("test")


def test_the_examples_work_by_name_and_a_wrong_name_leads_to_them(halab: Halab, folder: Path) -> None:
    assert json.loads(halab("preview", "--stack", "trial", "--json"))["failures"] == []
    halab("new", "all", "--example", "full")
    assert "octavia" in (folder / "lab/stacks/Pulumi.all.yaml").read_text()
    with pytest.raises(AssertionError, match=rf"in '{folder}/lab'; did you mean instances\?.*; examples: ceph, "):
        halab("preview", "--stack", "instance")


def test_pytest_has_the_plugin_once_and_no_warning_also_with_the_checkout_s_conftest(
    halab: Halab, venv: Path, folder: Path
) -> None:
    (folder / "lab/conftest.py").write_text((ROOT / "tests/conftest.py").read_text())
    for options in (["--noconftest"], []):
        said = installation.run(
            venv / "bin/python", "-m", "pytest", "--markers", "-Werror", *options, cwd=folder / "lab"
        )
        assert said.count("@pytest.mark.halab(") == 1
