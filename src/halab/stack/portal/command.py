"""Serves the proxy on loopback, and says how to reach it."""

from __future__ import annotations

import getpass
import os
import shlex
import socket
import ssl
from collections.abc import Iterator, Mapping, Sequence
from functools import partial

from werkzeug.serving import WSGIRequestHandler, make_server

from halab.components.variant import Service
from halab.errors import DONE, RefusedError
from halab.stack.connection import network, running
from halab.stack.keys import Keys
from halab.stack.portal.proxy import Proxy
from halab.stack.portal.sites import Site, sites
from halab.stack.workspace import Workspace

_LOOPBACK = "127.0.0.1"
#: Seconds to connect to a service, and for each read from it.
_CONNECT_TIMEOUT, _READ_TIMEOUT = 20.0, 900.0


def run(workspace: Workspace, port: int) -> int:
    """Serves until Ctrl-C. Raises RefusedError if the stack is not up or the port is taken."""
    hypervisor, served = running(workspace), sites(workspace.topology)
    Keys.of(workspace)
    if hypervisor and hypervisor.holder().netns == os.stat("/proc/self/ns/net").st_ino:
        raise RefusedError(f"{workspace.stack}: no browser reaches a port under ./halab env; use an ordinary shell")
    try:
        listener = socket.create_server((_LOOPBACK, port))
    except OSError as error:
        raise RefusedError(f"--port: {port}: {os.strerror(error.errno or 0)}; omit it to get a free port") from None
    with listener:
        proxy = Proxy(served, partial(_connect, workspace))
        server = make_server(_LOOPBACK, port, proxy, threaded=True, request_handler=_Silent, fd=listener.fileno())
        print(*_directions(workspace.stack, served, server.port), sep="\n", flush=True)
        server.serve_forever()  # returns at Ctrl-C
    return DONE


def _connect(workspace: Workspace, site: Site) -> ssl.SSLSocket:
    """Namespace and CA are looked up each time: the cloud may have been restored or built again."""
    with network(running(workspace)):
        workspace.mark_touched()
        plain = socket.create_connection((site.address, site.port), _CONNECT_TIMEOUT)
    with plain:
        context = ssl.create_default_context(cafile=Keys.of(workspace).ca)
        secure = context.wrap_socket(plain, server_hostname=site.host)
    secure.settimeout(_READ_TIMEOUT)
    return secure


def _directions(stack: str, served: Sequence[Site], port: int) -> Iterator[str]:
    width = max(len(site.name) for site in served)
    yield from (f"{site.name:<{width}}  {site.local(port)}/" for site in served)
    if served[0].name != Service.HORIZON:
        yield f"{stack} has no Horizon: for that, add horizon to the controllers' services"
    yield f"on another machine, first run: {ssh_command(port, os.environ)}"
    yield f"log in as admin; the password: ./halab env --stack {stack} -- printenv OS_PASSWORD"
    yield "Ctrl-C ends it"


def ssh_command(port: int, environ: Mapping[str, str]) -> str:
    """It names this host as the user's SSH session reached it, if that is known."""
    session = environ.get("SSH_CONNECTION", "").split()
    host, sshd = session[2:] if len(session) == 4 else (socket.gethostname(), "22")
    login = f"{environ.get('SUDO_USER') or getpass.getuser()}@{host}"
    return shlex.join(["ssh", "-N", "-L", f"{port}:{_LOOPBACK}:{port}", *(["-p", sshd] if sshd != "22" else []), login])


class _Silent(WSGIRequestHandler):
    """A console's URL holds its token, which must not be logged."""

    def log_request(self, code: int | str = "-", size: int | str = "-") -> None: ...
