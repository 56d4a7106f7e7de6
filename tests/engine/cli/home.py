"""A PULUMI_HOME as an installation has it: the CLI, its language host, and both plugins at the pinned versions."""

from __future__ import annotations

import os
import shlex
import shutil
import sys
from functools import partial
from pathlib import Path

from halab import children
from halab.host import pins
from tests.engine.cli.build import cli


def make(folder: Path, python: Path | None = None, *, portable: bool = False) -> Path:
    """The folder, with everything in it that `pulumi` needs to run halab's program.

    With `python`, programs run in that environment and get its halab instead of the checkout's. A `portable`
    folder is for another host, where it uses the checkout in which `pulumi` runs, and its .venv.
    """
    programs = folder / "bin"
    programs.mkdir(parents=True)
    # Pulumi looks for its language hosts beside the file that it was started from: a link would lead it away.
    try:
        os.link(cli(), programs / "pulumi")
    except OSError:
        shutil.copy(cli(), programs / "pulumi")
    modules = children.modules()["PYTHONPATH"]
    if portable:
        modules, python = ".:src", Path(".venv/bin/python")
    elif python:
        modules = str(folder / "modules")
        Path(modules).mkdir()
        Path(modules, "tests").symlink_to(Path(__file__).parents[2])
    write = partial(_script, python or Path(sys.executable), modules)
    write(programs / "pulumi-language-python", "language")
    for package, version in pins.PLUGINS.items():
        plugin = folder / "plugins" / f"resource-{package}-v{version}"
        plugin.mkdir(parents=True)
        write(plugin / f"pulumi-resource-{package}", "provider", package)
    return folder


def share_environment(project: Path) -> None:
    """Make this Python's environment the project's `virtualenv`. Without one, Pulumi would install it."""
    (project / ".venv").symlink_to(sys.prefix)


def settings(folder: Path) -> dict[str, str]:
    """The environment for `pulumi` in a lab cloud's folder, with halab's own backend."""
    (backend := folder / "s/pulumi").mkdir(parents=True)
    return {
        "PULUMI_HOME": str(make(folder / "pulumi")),
        "PULUMI_BACKEND_URL": f"file://{backend}",
        "PULUMI_CONFIG_PASSPHRASE": "correct horse",
        "PULUMI_SKIP_UPDATE_CHECK": "true",
    }


def _script(python: Path, modules: str, file: Path, module: str, *arguments: str) -> None:
    """A program that runs a module of this package, wherever it is started. `modules` is its PYTHONPATH."""
    command = shlex.join([str(python), "-m", f"tests.engine.cli.{module}", *arguments])
    file.write_text(f'#!/bin/sh\nPYTHONPATH={shlex.quote(modules)} exec {command} "$@"\n')
    file.chmod(0o755)
