"""A node's serial console, live or as its log."""

from __future__ import annotations

import os
import re
import shutil
import sys
from pathlib import Path
from urllib.parse import urlsplit

from halab.components.topology import Node
from halab.embedded.providers.libvirt.ssh import dialled
from halab.errors import DONE, HalabError, RefusedError
from halab.stack import hypervisors, ssh
from halab.stack.connection import Connection
from halab.stack.hosts import shell
from halab.stack.workspace import Workspace

#: The console logs of a system libvirtd.
SYSTEM_LOGS = Path("/var/log/libvirt/qemu")
_CONTROL = re.compile(
    r"\x1b(?:\[[0-?]*[ -/]*[@-~]|\][^\x07\x1b]*(?:\x07|\x1b\\)|[()][0-9A-B]|[=>78cDEHM])|[\x00-\x08\x0b-\x1f\x7f]"
)


def run(workspace: Workspace, name: str | None, *, log: bool, lines: int, force: bool) -> int:
    """Print the log, or replace this process by virsh."""
    node = ssh.node(workspace, name)
    if log:
        print(plain("\n".join(_read(workspace, node).splitlines()[-lines:])))
        return DONE
    if not (sys.stdin.isatty() and sys.stdout.isatty()):
        raise RefusedError(f"{node.name}: a console needs a terminal; its log is in ./halab console {node.name} --log")
    if shutil.which("virsh") is None:
        raise RefusedError("virsh is not installed; run ./halab doctor")
    with Connection(workspace) as connection:
        state = connection.power.states()[node.name]
        uri = dialled(hypervisors.of_node(workspace.topology, node.name, connection.uri))
    if state != "running":
        raise RefusedError(f"{node.name}: it is {state}; ./halab up starts it; --log shows its console log")
    workspace.mark_touched()
    print(f"{node.name}: Enter for a root shell; Ctrl-] leaves the console", file=sys.stderr)
    os.execvp("virsh", ["virsh", "--quiet", "-c", uri, "console", node.domain, *(["--force"] if force else [])])


def log_file(workspace: Workspace, node: Node) -> Path | None:
    """The log of the node's serial console; None if it is on another host."""
    record = workspace.record()
    at = hypervisors.of_node(workspace.topology, node.name, record.hypervisor if record else "")
    if at in ("", hypervisors.EMBEDDED):
        folder = workspace.paths.log / "qemu"
    elif urlsplit(at).hostname:
        return None
    else:
        folder = SYSTEM_LOGS
    return folder / f"{node.domain}-console.log"


def remote_log(workspace: Workspace, node: Node) -> str | None:
    """The end of that log for a node on another lab host, otherwise None. Raises HalabError."""
    if (host := workspace.topology.host_of(node.name)) is None or not host.remote:
        return None
    try:
        return shell.run(host.uri, "console_log", DOMAIN=node.domain)
    except HalabError as error:
        raise HalabError(f"{node.name}: its console log on host {host.name} cannot be read: {error}") from None


def _read(workspace: Workspace, node: Node) -> str:
    if (text := remote_log(workspace, node)) is not None:
        return text
    path = log_file(workspace, node)
    if path is None:
        raise RefusedError(f"{node.name}: its console log is on the hypervisor's host, in {SYSTEM_LOGS}")
    try:
        return path.read_text(errors="replace")
    except PermissionError:
        raise RefusedError(f"{node.name}: {path}: only root may read it; ./halab console {node.name} is live") from None
    except OSError as error:
        raise RefusedError(f"{node.name}: {path}: {error.strerror}; a console log begins with the first up") from None


def plain(text: str) -> str:
    """The text without terminal control sequences."""
    return _CONTROL.sub("", text)
