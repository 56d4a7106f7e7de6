"""The virtual environment that a project's Pulumi.yaml names. The Pulumi CLI runs the program only there."""

from __future__ import annotations

import shlex
from functools import cache
from pathlib import Path

import yaml

from halab import children, debug
from halab.project import INSTALLED, ROOT

#: ./halab writes this file into an environment that it makes, and keeps that environment current.
_MARK = "halab-environment"
#: The CLI lists the packages with pip before it runs the program.
_TRIAL = "import pip, halab.pulumi"


def of(project: Path) -> Path | None:
    """None if the project names none, or leaves it to another toolchain than pip."""
    with debug.ignoring(OSError, ValueError, yaml.YAMLError, KeyError, TypeError, AttributeError):
        options = yaml.safe_load((project / "Pulumi.yaml").read_text())["runtime"]["options"]
        if options.get("toolchain", "pip") == "pip":
            return Path(project, options["virtualenv"])
    return None


def is_unmade(folder: Path) -> bool:
    """Whether the CLI would create it, and install the project's requirements there."""
    return not folder.exists() or (folder.is_dir() and not any(folder.iterdir()))


@cache
def problem(folder: Path) -> str:
    """Why the program cannot run in it, or ""."""
    python = folder / "bin" / "python"
    if not python.is_file():
        return f"{folder} has no bin/python"
    if (folder / _MARK).exists():
        return ""
    try:
        trial = children.ask([python, "-c", _TRIAL], env=children.environment(**children.modules()))
    except OSError as error:
        return f"{python} does not start: {error.strerror}"
    if trial.returncode == 0:
        return ""
    last_line = trial.stderr.strip().rpartition("\n")[2]
    return f"{folder} cannot run the program: {last_line}"


def cure(folder: Path) -> str:
    """What gives the CLI a working environment."""
    if INSTALLED:
        return f"install pip and halab into {folder.resolve()}"
    make = "./halab doctor --install" if folder == ROOT / ".venv" else "pulumi install"
    return f"move it away (mv {shlex.quote(str(folder))} ~/old-venv), then run {make}"
