"""halab as a user installs it: by pip, from a git URL, into an environment of its own."""

from __future__ import annotations

import fcntl
import os
import subprocess
import sys
from pathlib import Path

import pytest

from halab.project import ROOT
from halab.selftest.checkout import copy_checkout


def run(*command: str | Path, cwd: Path, **variables: str) -> str:
    """The output of a command that must succeed. It gets none of this process's settings for Python and halab."""
    environment = {name: value for name, value in os.environ.items() if not name.startswith(("PYTHON", "HALAB_"))}
    done = subprocess.run(command, cwd=cwd, env=environment | variables, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def install(folder: Path) -> Path:
    """A new environment in `folder` with the checkout's tracked files installed. The dependencies are this one's."""
    repository, venv = folder / "repository", folder / "venv"
    copy_checkout(ROOT, repository)
    author = ("-c", "user.name=a", "-c", "user.email=a@example.org")
    for command in (("init", "--quiet"), ("add", "--all"), (*author, "commit", "--quiet", "--message=all")):
        run("git", *command, cwd=repository)
    run(sys.executable, "-m", "venv", "--without-pip", venv, cwd=folder)
    (packages,) = venv.glob("lib/*/site-packages")
    (packages / "dependencies.pth").write_text(str(Path(pytest.__file__).parents[1]))
    options = ("--quiet", "--no-deps", "--ignore-installed", "--no-compile")
    run(venv / "bin/python", "-m", "pip", "install", *options, f"git+file://{repository}", cwd=folder)
    return venv


def shared(folders: pytest.TempPathFactory) -> Path:
    """Such an environment for tests that only use it. All of a run's workers get the same one."""
    own = folders.getbasetemp()
    folder = (own.parent if "PYTEST_XDIST_WORKER" in os.environ else own) / "installed"
    with folder.with_suffix(".lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        return folder / "venv" if folder.exists() else install(folder)
