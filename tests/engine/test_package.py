"""halab as pip installs it, far from any checkout."""

from __future__ import annotations

import json
import os
import subprocess
import sys
import sysconfig
from collections.abc import Callable, Iterator
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest

from halab.project import ROOT, VERSION

pytestmark = pytest.mark.thorough
Halab = Callable[..., str]


@pytest.fixture(scope="module")
def folder() -> Iterator[Path]:
    with TemporaryDirectory(prefix="hl-") as name:
        yield Path(name)


@pytest.fixture(scope="module")
def halab(folder: Path) -> Halab:
    """Runs the installed command in an empty folder. Its dependencies are this environment's."""
    environment = {name: value for name, value in os.environ.items() if not name.startswith(("PYTHON", "HALAB_"))}
    environment |= {"HALAB_STATE": f"{folder}/state", "HALAB_CACHE": f"{folder}/cache"}
    (folder / "lab").mkdir()

    def run(*command: str | Path) -> str:
        done = subprocess.run(command, cwd=folder / "lab", env=environment, capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    run(sys.executable, "-m", "venv", "--without-pip", folder / "venv")
    (packages,) = folder.glob("venv/lib/*/site-packages")
    (packages / "dependencies.pth").write_text(sysconfig.get_path("purelib"))
    run(folder / "venv/bin/python", "-m", "pip", "install", "--quiet", "--no-deps", "--ignore-installed", ROOT)
    return lambda *arguments: run(folder / "venv/bin/halab", *arguments)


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
