"""`halab ssh`: a shell or a command on a node, through the host's own ssh."""

from __future__ import annotations

import os
import shlex
from pathlib import Path

from halab import project
from halab.backend.interface import Backend
from halab.components.model.topology import Node, Topology
from halab.components.variant import Role
from halab.components.variant.problems import did_you_mean, shown
from halab.errors import RefusedError
from halab.host.equipment import own_tools
from halab.stack.connection import running
from halab.stack.keys import Keys
from halab.stack.workspace import Workspace

#: The most names that a refusal lists.
_MOST_NAMES = 24


def run(workspace: Workspace, name: str | None, arguments: tuple[str, ...]) -> None:
    """Replace this process by ssh."""
    target = node(workspace.topology, name)
    ssh = own_tools.program("ssh")
    with running(workspace).inside():
        words = command(Keys.of(workspace), target)
        if arguments:
            words += ["--", *arguments]
        workspace.mark_touched()
        os.execv(ssh, words)


def node(topology: Topology, name: str | None) -> Node:
    """The node with that name, domain name or address; for None the first controller. Raises RefusedError."""
    if name is None:
        controllers = topology.role(Role.CONTROLLER)
        return (controllers or topology.nodes)[0]
    for candidate in topology.nodes:
        if name in (candidate.name, candidate.domain, str(candidate.ip)):
            return candidate
    names = [candidate.name for candidate in topology.nodes]
    listing = ", ".join(names[:_MOST_NAMES])
    if len(names) > _MOST_NAMES:
        listing += f", … ({len(names)} in all)"
    raise RefusedError(f"NODE: {shown(name)}: {did_you_mean(name, names)}stack {topology.stack.name} has {listing}")


def command(keys: Keys, target: Node) -> list[str]:
    """The command line that logs in as root. It ignores the user's own ssh configuration."""
    words = ["ssh", "-F", "/dev/null"]
    for option, value in _options(keys).items():
        words += ["-o", f"{option}={value}"]
    return [*words, f"root@{target.ip}"]


def config(backend: Backend, keys: Keys) -> str:
    """An ssh_config(5) with every node as NODE and as NODE.STACK. It stays valid when the cloud is built again."""
    stack = backend.paths.stack
    options = {"User": "root", **_options(keys)}
    if backend.is_isolated:
        folders = [f"HALAB_STATE={backend.paths.state}", f"HALAB_CACHE={project.cache_root()}"]
        enter = shlex.join(["env", *folders, str(project.own() / "halab"), "env", "--stack", stack])
        options["ProxyCommand"] = f"{enter.replace('%', '%%')} -- busybox nc %h %p"
    addresses = {f"{member.name} {member.name}.{stack}": member.ip for member in backend.topology.nodes}
    lines = []
    for aliases, address in addresses.items():
        lines += [f"Host {aliases}", f"    HostName {address}"]
    lines.append(f"Host {' '.join(addresses)}")
    lines += [f"    {option} {value}" for option, value in options.items()]
    return "\n".join(lines) + "\n"


def _options(keys: Keys) -> dict[str, str]:
    return {
        "IdentityFile": _quoted(keys.client),
        "IdentitiesOnly": "yes",
        "UserKnownHostsFile": _quoted(keys.known_hosts),
        "GlobalKnownHostsFile": "/dev/null",
        "StrictHostKeyChecking": "yes",
        "ConnectTimeout": "20",
        "LogLevel": "ERROR",
    }


def _quoted(path: Path) -> str:
    """The path as a value of ssh_config(5), which splits at spaces and expands %."""
    escaped = str(path).replace("\\", "\\\\").replace('"', '\\"').replace("%", "%%")
    return f'"{escaped}"'
