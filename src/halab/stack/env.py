"""OpenStack's clients on this host, as admin of a cloud or as its demo user."""

from __future__ import annotations

import os
import shlex
import shutil
import signal
import ssl
import sys
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import NoReturn

from halab import project
from halab.components import clients, seed
from halab.components.services import cloud, keystone
from halab.components.topology import digest
from halab.components.variant import Service
from halab.components.variant.problems import shown
from halab.embedded.hypervisor.hypervisor import Hypervisor
from halab.errors import DONE, RefusedError
from halab.host import names
from halab.stack import ssh
from halab.stack.account import Login
from halab.stack.connection import network, running
from halab.stack.keys import Keys
from halab.stack.workspace import Workspace, write_text

_PROXIES = {"https_proxy", "HTTPS_PROXY", "all_proxy", "ALL_PROXY"}
#: Where OpenSSL and Go, requests, and curl look for the authorities that they trust.
_BUNDLES = ("SSL_CERT_FILE", "REQUESTS_CA_BUNDLE", "CURL_CA_BUNDLE")


def run(workspace: Workspace, document: str | None, command: Sequence[str], *, demo: bool = False) -> int:
    """Print a document or lines for a shell, or replace this process by the command."""
    if demo and not workspace.topology.running(Service.COMPUTE):
        raise RefusedError(f"--demo: {workspace.stack}: only a cloud with instances has the project demo")
    hypervisor = running(workspace)
    own = Keys.of(workspace)
    user, secret = (cloud.DEMO, cloud.DEMO_PASSWORD) if demo else ("admin", keystone.ADMIN)
    login = Login(user, own.secrets.value(secret), user)
    workspace.mark_touched()
    documents = clients.documents(workspace.topology, str(own.ca), login.password, user=user)
    if document == "ssh-config":
        print(ssh.config(workspace, embedded=hypervisor is not None), end="")
        return DONE
    if document:
        print(documents[document], end="")
        return DONE
    # Beside the keys, so that `down` deletes it.
    file = own.folder / f"{'demo-' * demo}{clients.CLOUDS}"
    write_text(file, documents[clients.CLOUDS])
    settings = _settings(workspace, file, os.environ)
    if command:
        _exec(workspace, own, login, command, _cleared(os.environ) | settings, hypervisor)
    again = shlex.join(
        [str(project.own() / "halab"), "env", "--stack", workspace.stack, *["--demo"] * demo, "--", "openstack"]
    )
    exports = (f"export {name}={shlex.quote(value)}" for name, value in settings.items())
    print(clients.FORGET, *exports, f'openstack() {{ {again} "$@"; }}', sep="\n")
    if hypervisor:
        print(
            f"{workspace.stack} has its own network namespace, which only openstack enters from this shell; "
            f"for all other programs: ./halab env --stack {workspace.stack} -- bash",
            file=sys.stderr,
        )
    return DONE


def _exec(
    workspace: Workspace,
    own: Keys,
    login: Login,
    command: Sequence[str],
    environment: dict[str, str],
    hypervisor: Hypervisor | None,
) -> NoReturn:
    """Replace this process by the program, in the cloud's network and with its names."""
    program = shutil.which(command[0], path=environment["PATH"])
    if program is None:
        raise RefusedError(f"COMMAND: {shown(command[0])}: no such program on this host (--stack names a stack)")
    named = names.add(seed.names(workspace.topology), own.folder)
    if not named:
        print(
            "note: this host allows you no mount namespace, so the names of the public endpoints do not resolve; "
            "clients must use the interface admin",
            file=sys.stderr,
        )
    environment = environment | _variables(workspace, own, login, named) | _trust(own, environment)
    signal.signal(signal.SIGPIPE, signal.SIG_DFL)  # Python ignores it, and so would the program
    with network(hypervisor):
        os.execve(program, list(command), environment)


def _variables(workspace: Workspace, own: Keys, login: Login, named: bool) -> dict[str, str]:
    given = workspace.topology, str(own.ca), login.password
    # Shells that do not know the names go on reading clouds.yaml.
    file = own.folder / f"command-{login.user}-clouds.yaml"
    write_text(file, clients.documents(*given, named=named, user=login.user)[clients.CLOUDS])
    return clients.variables(*given, named=named, user=login.user) | {"OS_CLIENT_CONFIG_FILE": str(file)}


def _trust(own: Keys, environ: Mapping[str, str]) -> dict[str, str]:
    """For clients that ignore OS_CACERT: the cloud's CA, added to those that they trust already."""
    found = {}
    for name in _BUNDLES:
        trusted, source = "", environ.get(name) or ssl.get_default_verify_paths().cafile or os.devnull
        with suppress(OSError):
            trusted = Path(source).read_text(errors="ignore")
        bundle = own.secrets.ca_pem + trusted.removeprefix(own.secrets.ca_pem)
        file = own.folder / f"trusted-{digest(bundle).hex()[:16]}.pem"
        if not file.exists():
            write_text(file, bundle)
        found[name] = str(file)
    return found


def _settings(workspace: Workspace, file: Path, environ: Mapping[str, str]) -> dict[str, str]:
    """Variables that point clients to the cloud, bypassing this host's proxies."""
    found = {"OS_CLOUD": workspace.stack, "OS_CLIENT_CONFIG_FILE": str(file)}
    if environ.keys() & _PROXIES:
        past = (environ.get("no_proxy") or environ.get("NO_PROXY") or "").split(",")
        inside = str(workspace.topology.cloud.cidr), f".{workspace.topology.domain}"
        direct = ",".join(dict.fromkeys([*filter(None, past), *inside]))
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
