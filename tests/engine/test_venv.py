"""The checkout's .venv, in which the Pulumi CLI runs the program: ./halab repairs it, or refuses it with the cure."""

from __future__ import annotations

import json
import shutil
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

import pytest

from halab import engines
from halab.cli.app import run
from halab.errors import RefusedError
from halab.host import pulumi_cli, virtualenv
from halab.project import ROOT

pytestmark = pytest.mark.skipif(not Path(sys.prefix, ".ready").exists(), reason="needs the launcher's environment")
SITE_PACKAGES = f"lib/python3.{sys.version_info.minor}/site-packages"


@pytest.fixture
def venv(tmp_path: Path) -> Path:
    """Its place in a checkout."""
    for name in ("halab", "pyproject.toml", "requirements.lock", "Pulumi.yaml"):
        shutil.copy(ROOT / name, tmp_path)
    for name in ("src", "stacks"):
        (tmp_path / name).symlink_to(ROOT / name)
    return tmp_path / ".venv"


@pytest.fixture
def complete_cli(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(pulumi_cli, "lacking", lambda **_: [])
    monkeypatch.setattr(pulumi_cli, "cli", lambda: Path("pulumi"))


def launch(venv: Path) -> None:
    subprocess.run([venv.with_name("halab"), "--version"], check=True, capture_output=True)


def without_pip(venv: Path) -> None:
    subprocess.run([sys._base_executable, "-m", "venv", "--without-pip", venv], check=True)


def with_only_pip(venv: Path) -> None:
    without_pip(venv)
    for name in ("pip-23.0.dist-info", "setuptools"):
        (venv / SITE_PACKAGES / name).mkdir()


def of_a_python_that_is_gone(venv: Path) -> None:
    (venv / "lib/python3.9/site-packages").mkdir(parents=True)
    (venv / "bin").mkdir()
    (venv / "bin/python").symlink_to("/usr/bin/python3.9-is-gone")


def with_a_package(venv: Path) -> None:
    without_pip(venv)
    (venv / SITE_PACKAGES / "mine.py").touch()


def with_a_file(venv: Path) -> None:
    venv.mkdir()
    (venv / "notes.txt").touch()


@pytest.mark.parametrize("make", [Path.mkdir, without_pip, with_only_pip, of_a_python_that_is_gone])
def test_one_without_packages_is_repaired_and_nothing_in_it_is_deleted(
    venv: Path, make: Callable[[Path], None]
) -> None:
    make(venv)
    before = set(venv.rglob("*"))
    launch(venv)
    assert before <= set(venv.rglob("*"))
    find_all = "from importlib.util import find_spec as f; assert f('pip') and f('pulumi') and f('lxml')"
    subprocess.run([venv / "bin/python", "-I", "-c", find_all], check=True)


@pytest.mark.usefixtures("complete_cli")
@pytest.mark.parametrize(
    ("make", "problem"),
    [(with_a_package, "No module named 'pip'"), (with_a_file, "has no bin/python"), (Path.touch, "has no bin/python")],
)
def test_one_with_something_of_the_user_s_is_left_alone_and_only_the_cli_is_refused(
    venv: Path, make: Callable[[Path], None], problem: str
) -> None:
    make(venv)
    before = set(venv.rglob("*"))
    launch(venv)
    assert set(venv.rglob("*")) == before
    engine = engines.choose("auto", venv.parent)
    assert engine.name == "embedded"
    assert problem in engine.why
    with pytest.raises(RefusedError, match=f"--engine cli: .*{problem}; move it away"):
        engines.choose("cli", venv.parent)


@pytest.mark.usefixtures("complete_cli")
def test_the_cli_is_chosen_for_a_repaired_one_and_creates_a_missing_one_only_if_it_is_asked_for(venv: Path) -> None:
    assert [engines.choose(asked, venv.parent).name for asked in ("auto", "cli")] == ["embedded", "cli"]
    without_pip(venv)
    launch(venv)
    virtualenv.problem.cache_clear()
    assert engines.choose("auto", venv.parent).name == "cli"


@pytest.mark.usefixtures("complete_cli")
@pytest.mark.parametrize(("options", "verdict"), [((), "warn"), (("--install",), "fail")])
def test_doctor_names_one_that_cannot_run_the_program_with_its_cure(
    venv: Path,
    state: Path,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
    options: tuple[str, ...],
    verdict: str,
) -> None:
    with_a_package(venv)
    monkeypatch.setenv("HALAB_PROJECT", str(venv.parent))
    monkeypatch.setenv("HALAB_STATE", str(state))
    monkeypatch.setattr("halab.host.equipment.own_tools.ensure", lambda *_: None)
    monkeypatch.setattr("halab.host.doctor.examine", lambda _: [])
    code = run(["doctor", "--json", *options])
    (row,) = (row for row in json.loads(capsys.readouterr().out)["checks"] if row["name"] == "Pulumi's Python")
    assert row["verdict"] == verdict
    assert f"mv {venv} " in row["mend"]
    assert code == 2 or verdict == "warn"
