"""The Pulumi CLI that runs this program."""

from __future__ import annotations

import json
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
    process = _process()
    words = (process / "cmdline").read_text(errors="replace").split("\0") if process else []
    command = next((word for word in words if word in _UPDATES | _OTHERS), "up")
    return command in _UPDATES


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
