"""A shell or a command on a node, through the host's ssh."""

from __future__ import annotations

import os
import shlex
import shutil
from pathlib import Path

from halab import project
from halab.components.topology import Node
from halab.components.variant import Role
from halab.components.variant.problems import did_you_mean, shown
from halab.errors import RefusedError
from halab.stack.connection import network, running
from halab.stack.keys import Keys
from halab.stack.workspace import Workspace

#: The most names that a refusal lists.
_MOST = 24


def node(workspace: Workspace, name: str | None) -> Node:
    """The node of that name, or the first controller. Raises RefusedError."""
    nodes = workspace.topology.nodes
    if name is None:
        return next((other for other in nodes if other.role is Role.CONTROLLER), nodes[0])
    found = next((other for other in nodes if name in (other.name, other.domain, str(other.ip))), None)
    if found is None:
        names = [other.name for other in nodes]
        there = ", ".join(names if len(names) <= _MOST else [*names[:_MOST], f"… ({len(names)} in all)"])
        raise RefusedError(f"NODE: {shown(name)}: {did_you_mean(name, names)}stack {workspace.stack} has {there}")
    return found


def command(workspace: Workspace, target: Node) -> list[str]:
    flags = [flag for key, value in _options(workspace).items() for flag in ("-o", f"{key}={value}")]
    return ["ssh", "-F", "/dev/null", *flags, f"root@{target.ip}"]


def config(workspace: Workspace, *, embedded: bool) -> str:
    """ssh_config(5) with every node as NODE and as NODE.STACK. It stays valid when the cloud is built again."""
    options = {"User": "root", **_options(workspace)}
    if embedded:
        folders = f"HALAB_STATE={workspace.state}", f"HALAB_CACHE={project.cache_root()}"
        enter = shlex.join(["env", *folders, str(project.own() / "halab"), "env", "--stack", workspace.stack])
        options["ProxyCommand"] = f"{enter.replace('%', '%%')} -- busybox nc %h %p"
    aliases = {f"{one.name} {one.name}.{workspace.stack}": one.ip for one in workspace.topology.nodes}
    hosts = "".join(f"Host {names}\n    HostName {address}\n" for names, address in aliases.items())
    return f"{hosts}Host {' '.join(aliases)}\n" + "".join(f"    {key} {value}\n" for key, value in options.items())


def _options(workspace: Workspace) -> dict[str, str]:
    own = Keys.of(workspace)
    return {
        "IdentityFile": _quoted(own.client),
        "IdentitiesOnly": "yes",
        "UserKnownHostsFile": _quoted(own.known_hosts),
        "GlobalKnownHostsFile": "/dev/null",
        "StrictHostKeyChecking": "yes",
        "ConnectTimeout": "20",
        "LogLevel": "ERROR",
    }


def _quoted(path: Path) -> str:
    """For ssh_config(5), which splits at spaces and expands %."""
    return '"{}"'.format(str(path).replace("\\", "\\\\").replace('"', '\\"').replace("%", "%%"))


def run(workspace: Workspace, name: str | None, arguments: tuple[str, ...]) -> None:
    """Replace this process by ssh."""
    target = node(workspace, name)
    if shutil.which("ssh") is None:
        raise RefusedError("ssh is not installed; run ./halab doctor")
    with network(running(workspace)):
        line = command(workspace, target)
        workspace.mark_touched()
        os.execvp(line[0], [*line, "--", *arguments] if arguments else line)
