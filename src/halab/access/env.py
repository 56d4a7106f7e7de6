"""`halab env`: sets OpenStack's clients on this host up for a cloud, as its admin or as its demo user."""

from __future__ import annotations

import os
import shlex
import shutil
import signal
import ssl
import sys
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import NoReturn

from halab import project, tools
from halab.access import ssh
from halab.backend.interface import Backend
from halab.components.documents import clients
from halab.components.model.topology import Topology, digest
from halab.components.nodes import seed
from halab.components.services import cloud, keystone
from halab.components.variant import Service
from halab.components.variant.problems import shown
from halab.debug import ignoring
from halab.errors import DONE, RefusedError
from halab.host import names
from halab.host.files import write_text
from halab.stack.connection import running
from halab.stack.connection.account import Login
from halab.stack.keys import Keys
from halab.stack.workspace import Workspace

_PROXY_VARIABLES = {"https_proxy", "HTTPS_PROXY", "all_proxy", "ALL_PROXY"}
#: Where OpenSSL and Go, requests, and curl look for the authorities that they trust.
_TRUST_VARIABLES = ("SSL_CERT_FILE", "REQUESTS_CA_BUNDLE", "CURL_CA_BUNDLE")


def run(workspace: Workspace, document: str | None, command: Sequence[str], *, demo: bool = False) -> int:
    """Print the `document` if one is named. Otherwise become the `command`, or without one print lines for a shell."""
    topology = workspace.topology
    if demo and not topology.running(Service.COMPUTE):
        raise RefusedError(f"--demo: {workspace.stack}: only a cloud with instances has the project demo")
    backend = running(workspace)
    keys = Keys.of(workspace)
    user = cloud.DEMO if demo else "admin"
    login = Login(user, keys.secrets.value(cloud.DEMO_PASSWORD if demo else keystone.ADMIN), project=user)
    workspace.mark_touched()
    documents = clients.documents(topology, str(keys.ca), login.password, user=user)
    if document:
        print(ssh.config(backend, keys) if document == "ssh-config" else documents[document], end="")
        return DONE
    # It lies among the keys, so that `down` deletes it.
    clouds_file = keys.folder / (f"demo-{clients.CLOUDS}" if demo else clients.CLOUDS)
    write_text(clouds_file, documents[clients.CLOUDS])
    variables = _cloud_variables(topology, clouds_file, os.environ)
    if command:
        _become(command, backend, keys, login, _callers_environment(os.environ) | variables)
    _print_for_shell(backend, variables, demo=demo)
    return DONE


def _print_for_shell(backend: Backend, variables: Mapping[str, str], *, demo: bool) -> None:
    stack = backend.paths.stack
    halab_env = [str(project.own() / "halab"), "env", "--stack", stack]
    if demo:
        halab_env.append("--demo")
    print(clients.FORGET)
    for name, value in variables.items():
        print(f"export {name}={shlex.quote(value)}")
    print(f'openstack() {{ {shlex.join(halab_env)} -- openstack "$@"; }}')
    if backend.is_isolated:
        print(
            f"{stack} has its own network namespace, which only openstack enters from this shell; "
            f"for all other programs: ./halab env --stack {stack} -- bash",
            file=sys.stderr,
        )


def _become(
    command: Sequence[str], backend: Backend, keys: Keys, login: Login, environment: dict[str, str]
) -> NoReturn:
    """Replace this process by the command, in the cloud's network and with the cloud's host names."""
    program = shutil.which(command[0], path=environment["PATH"])
    if program is None:
        raise RefusedError(f"COMMAND: {shown(command[0])}: no such program on this host (--stack names a stack)")
    names_resolve = names.add(seed.names(backend.topology), keys.folder)
    if not names_resolve:
        print(
            "note: this host allows you no mount namespace, so the names of the public endpoints do not resolve; "
            "clients must use the interface admin",
            file=sys.stderr,
        )
    credentials = _login_variables(backend.topology, keys, login, names_resolve=names_resolve)
    environment = environment | credentials | _trust_variables(keys, environment)
    signal.signal(signal.SIGPIPE, signal.SIG_DFL)  # Python ignores it, and so would the program.
    with backend.inside():
        os.execve(program, list(command), environment)


def _login_variables(topology: Topology, keys: Keys, login: Login, *, names_resolve: bool) -> dict[str, str]:
    """The OS_ variables for a command. It gets a clouds.yaml of its own, since shells do not know the cloud's names."""
    ca = str(keys.ca)
    documents = clients.documents(topology, ca, login.password, named=names_resolve, user=login.user)
    clouds_file = keys.folder / f"command-{login.user}-clouds.yaml"
    write_text(clouds_file, documents[clients.CLOUDS])
    variables = clients.variables(topology, ca, login.password, named=names_resolve, user=login.user)
    return variables | {"OS_CLIENT_CONFIG_FILE": str(clouds_file)}


def _trust_variables(keys: Keys, environment: Mapping[str, str]) -> dict[str, str]:
    """Variables that add the cloud's CA to those that a client trusts already, for clients that ignore OS_CACERT."""
    ca = keys.secrets.ca_pem
    variables = {}
    for name in _TRUST_VARIABLES:
        present_file = environment.get(name) or ssl.get_default_verify_paths().cafile or os.devnull
        trusted = ""
        with ignoring(OSError):
            trusted = Path(present_file).read_text(errors="ignore")
        bundle = ca + trusted.removeprefix(ca)
        file = keys.folder / f"trusted-{digest(bundle).hex()[:16]}.pem"
        if not file.exists():
            write_text(file, bundle)
        variables[name] = str(file)
    return variables


def _cloud_variables(topology: Topology, clouds_file: Path, environment: Mapping[str, str]) -> dict[str, str]:
    """Variables that point clients to the cloud, and around this host's proxies."""
    variables = {"OS_CLOUD": topology.stack.name, "OS_CLIENT_CONFIG_FILE": str(clouds_file)}
    if environment.keys() & _PROXY_VARIABLES:
        present = environment.get("no_proxy") or environment.get("NO_PROXY") or ""
        exceptions = [entry for entry in present.split(",") if entry]
        exceptions += [str(topology.cloud.cidr), f".{topology.domain}"]
        variables["no_proxy"] = variables["NO_PROXY"] = ",".join(dict.fromkeys(exceptions))
    return variables


def _callers_environment(environment: Mapping[str, str]) -> dict[str, str]:
    """The environment as the caller of ./halab had it, without OS_ variables, and with halab's clients on its PATH."""
    cleaned = {name: value for name, value in environment.items() if not name.startswith("OS_")}
    cleaned.pop("PYTHONSAFEPATH", None)
    if not project.INSTALLED:  # ./halab has set its own, and has put the caller's aside.
        cleaned.pop("PYTHONPATH", None)
    if callers_modules := cleaned.pop("HALAB_CALLERS_PYTHONPATH", ""):
        cleaned["PYTHONPATH"] = callers_modules
    folders = [Path(sys.executable).parent, tools.folder() / "bin", tools.folder() / "spare"]
    cleaned["PATH"] = os.pathsep.join([cleaned.get("PATH", os.defpath), *map(str, folders)])
    return cleaned
