"""The Pulumi CLI that runs this program."""

from __future__ import annotations

import json
from collections.abc import Sequence
from fnmatch import fnmatchcase
from itertools import pairwise
from pathlib import Path

from halab import children, project
from halab.components.runtime import invocation
from halab.debug import ignoring
from halab.embedded.engine.storage.lock import ancestors
from halab.host import pulumi_cli
from halab.stack import pulumi_backend

#: The commands that can run the program for real, with their aliases.
_UPDATES = {"up", "update", "watch"}
_OTHERS = {"destroy", "down", "dn", "refresh"}


def cli() -> str:
    process = _process()
    return str((process / "exe").readlink() if process else pulumi_cli.cli() or "pulumi")


def updates() -> bool:
    """False under `pulumi destroy --run-program` and `pulumi refresh --run-program`."""
    command = next((word for word in _words() if word in _UPDATES | _OTHERS), "up")
    return command in _UPDATES


def replaces(resources: Sequence[str]) -> bool:
    """Whether an option such as `--replace` names one of the resources. Pulumi does not tell the program."""
    return _names(_values("--replace", "--target-replace"), resources)


def touches(resources: Sequence[str]) -> bool:
    """Whether the run may change one of the resources of these names, in spite of options such as `--target`."""
    targets = _values("--target", "-t", "--target-replace")
    is_targeted = not targets or "--target-dependents" in _words() or _names(targets, resources)
    return is_targeted and not _names(_values("--exclude"), resources)


def _names(urns: Sequence[str], resources: Sequence[str]) -> bool:
    return any(fnmatchcase(resource, urn.rpartition("::")[2]) for urn in urns for resource in resources)


def _values(*options: str) -> list[str]:
    words = [part for word in _words() for part in (word.split("=", 1) if word.startswith("-") else [word])]
    return [value for option, value in pairwise(words) if option in options]


def _words() -> list[str]:
    process = _process()
    return (process / "cmdline").read_text(errors="replace").split("\0") if process else []


def file_backend(cloud: str) -> Path | None:
    """The folder of the CLI's backend, if halab's commands would find the cloud's state there."""
    if invocation.prefix(cloud) or invocation.project_name() != project.NAME:
        return None
    command = [cli(), "whoami", "--json", "--non-interactive"]
    answer = children.ask(command, env=children.environment(PULUMI_SKIP_UPDATE_CHECK="true"))
    with ignoring(ValueError, KeyError):
        return pulumi_backend.folder_of(json.loads(answer.stdout)["url"])
    return None


def _process() -> Path | None:
    """Its folder in /proc."""
    for pid in ancestors():
        with ignoring(OSError):
            if Path(f"/proc/{pid}/exe").readlink().name == "pulumi":
                return Path(f"/proc/{pid}")
    return None
