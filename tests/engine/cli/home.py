"""A PULUMI_HOME as an installation has it: the CLI, its language host, and both plugins at the pinned versions."""

from __future__ import annotations

import os
import shlex
import shutil
import sys
from pathlib import Path

from halab import children
from halab.host import pins
from tests.engine.cli.build import cli


def make(folder: Path) -> Path:
    """The folder, with everything in it that `pulumi` needs to run halab's program."""
    programs = folder / "bin"
    programs.mkdir(parents=True)
    # Pulumi looks for its language hosts beside the file that it was started from: a link would lead it away.
    try:
        os.link(cli(), programs / "pulumi")
    except OSError:
        shutil.copy(cli(), programs / "pulumi")
    _script(programs / "pulumi-language-python", "language")
    for package, version in pins.PLUGINS.items():
        plugin = folder / "plugins" / f"resource-{package}-v{version}"
        plugin.mkdir(parents=True)
        _script(plugin / f"pulumi-resource-{package}", "provider", package)
    return folder


def _script(file: Path, module: str, *arguments: str) -> None:
    """A program that runs a module of this package, wherever it is started."""
    path = children.modules()["PYTHONPATH"]
    command = shlex.join([sys.executable, "-m", f"tests.engine.cli.{module}", *arguments])
    file.write_text(f'#!/bin/sh\nPYTHONPATH={shlex.quote(path)} exec {command} "$@"\n')
    file.chmod(0o755)
