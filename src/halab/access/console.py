"""`halab console`: a node's serial console, live or as its log."""

from __future__ import annotations

import os
import re
import sys

from halab.access import ssh
from halab.backend.hosts import shell
from halab.backend.interface import Backend
from halab.backend.traces import SYSTEM_LOGS
from halab.components.model.topology import Node, Topology
from halab.embedded.providers.libvirt.ssh import dialled
from halab.errors import DONE, HalabError, RefusedError
from halab.host.equipment import own_tools
from halab.stack import hypervisors
from halab.stack.connection import running
from halab.stack.workspace import Workspace

_CONTROL_SEQUENCE = re.compile(
    r"\x1b(?:\[[0-?]*[ -/]*[@-~]|\][^\x07\x1b]*(?:\x07|\x1b\\)|[()][0-9A-B]|[=>78cDEHM])|[\x00-\x08\x0b-\x1f\x7f]"
)


def run(workspace: Workspace, name: str | None, *, log: bool, lines: int, force: bool) -> int:
    """Print the last lines of the `log`, or replace this process by `virsh console`."""
    node = ssh.node(workspace.topology, name)
    if log:
        last_lines = _read_log(hypervisors.recorded(workspace), node).splitlines()[-lines:]
        print(plain("\n".join(last_lines)))
        return DONE
    if not (sys.stdin.isatty() and sys.stdout.isatty()):
        raise RefusedError(f"{node.name}: a console needs a terminal; its log is in ./halab console {node.name} --log")
    virsh = own_tools.program("virsh")
    backend = running(workspace)
    state = backend.power.states()[node.name]
    if state != "running":
        raise RefusedError(f"{node.name}: it is {state}; ./halab up starts it; --log shows its console log")
    workspace.mark_touched()
    print(f"{node.name}: Enter for a root shell; Ctrl-] leaves the console", file=sys.stderr)
    command = ["virsh", "--quiet", "-c", dialled(backend.uri_of(node)), "console", node.domain]
    if force:
        command.append("--force")
    os.execv(virsh, command)


def remote_log(topology: Topology, node: Node) -> str | None:
    """The end of the console log of a node on another lab host; None for a node on this one. Raises HalabError."""
    host = topology.host_of(node.name)
    if host is None or not host.remote:
        return None
    try:
        return shell.run(host.uri, "console_log", DOMAIN=node.domain)
    except HalabError as error:
        raise HalabError(f"{node.name}: its console log on host {host.name} cannot be read: {error}") from None


def plain(text: str) -> str:
    """The text without terminal control sequences."""
    return _CONTROL_SEQUENCE.sub("", text)


def _read_log(backend: Backend, node: Node) -> str:
    text = remote_log(backend.topology, node)
    if text is not None:
        return text
    file = backend.console_log(node)
    if file is None:
        raise RefusedError(f"{node.name}: its console log is on the hypervisor's host, in {SYSTEM_LOGS}")
    try:
        return file.read_text(errors="replace")
    except PermissionError:
        raise RefusedError(f"{node.name}: {file}: only root may read it; ./halab console {node.name} is live") from None
    except OSError as error:
        raise RefusedError(f"{node.name}: {file}: {error.strerror}; a console log begins with the first up") from None
