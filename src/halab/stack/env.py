"""OpenStack's clients on this host, as admin of a cloud."""

from __future__ import annotations

import os
import shlex
import shutil
import signal
import sys
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import NoReturn

from halab import project
from halab.components import clients
from halab.components.services import keystone
from halab.components.variant.problems import shown
from halab.embedded.hypervisor.hypervisor import Hypervisor
from halab.errors import DONE, RefusedError
from halab.stack.connection import network, running
from halab.stack.keys import Keys
from halab.stack.workspace import Workspace, write_text

_PROXIES = {"https_proxy", "HTTPS_PROXY", "all_proxy", "ALL_PROXY"}


def run(workspace: Workspace, document: str | None, command: Sequence[str]) -> int:
    """Print a document of components/clients.py or lines for a shell, or replace this process by the command."""
    hypervisor = running(workspace)
    own = Keys.of(workspace)
    workspace.mark_touched()
    documents = clients.documents(workspace.topology, str(own.ca), own.secrets.value(keystone.ADMIN))
    if document:
        print(documents[document], end="")
        return DONE
    # Beside the keys, so that `down` deletes it.
    file = own.folder / clients.CLOUDS
    write_text(file, documents[clients.CLOUDS])
    settings = _settings(workspace, file, os.environ)
    if command:
        _exec(command, _cleared(os.environ) | settings, hypervisor)
    again = shlex.join([str(project.own() / "halab"), "env", "--stack", workspace.stack, "--", "openstack"])
    exports = (f"export {name}={shlex.quote(value)}" for name, value in settings.items())
    print(clients.FORGET, *exports, f'openstack() {{ {again} "$@"; }}', sep="\n")
    if hypervisor:
        print(
            f"{workspace.stack} has its own network namespace, which only openstack enters from this shell; "
            f"for all other programs: ./halab env --stack {workspace.stack} -- bash",
            file=sys.stderr,
        )
    return DONE


def _exec(command: Sequence[str], environment: Mapping[str, str], hypervisor: Hypervisor | None) -> NoReturn:
    """Replace this process by the program, in the cloud's network."""
    program = shutil.which(command[0], path=environment["PATH"])
    if program is None:
        raise RefusedError(f"COMMAND: {shown(command[0])}: no such program on this host (--stack names a stack)")
    signal.signal(signal.SIGPIPE, signal.SIG_DFL)  # Python ignores it, and so would the program
    with network(hypervisor):
        os.execve(program, list(command), environment)


def _settings(workspace: Workspace, file: Path, environ: Mapping[str, str]) -> dict[str, str]:
    """Variables that point clients to the cloud, bypassing this host's proxies."""
    found = {"OS_CLOUD": workspace.stack, "OS_CLIENT_CONFIG_FILE": str(file)}
    if environ.keys() & _PROXIES:
        past = (environ.get("no_proxy") or environ.get("NO_PROXY") or "").split(",")
        direct = ",".join(dict.fromkeys([*filter(None, past), str(workspace.topology.cloud.cidr)]))
        found |= {"no_proxy": direct, "NO_PROXY": direct}
    return found


def _cleared(environ: Mapping[str, str]) -> dict[str, str]:
    """The caller's environment without other clouds' variables, and with halab's programs at the end of PATH."""
    found = {name: value for name, value in environ.items() if not name.startswith("OS_")}
    found.pop("PYTHONSAFEPATH", None)
    if not project.INSTALLED:  # ./halab has put the caller's aside
        found.pop("PYTHONPATH", None)
    modules = found.pop("HALAB_CALLERS_PYTHONPATH", "")
    programs = f"{found.get('PATH', os.defpath)}:{Path(sys.executable).parent}"
    return {**found, **({"PYTHONPATH": modules} if modules else {}), "PATH": programs}
