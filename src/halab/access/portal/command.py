"""`halab open`: serves the proxy on loopback, and says how to reach it."""

from __future__ import annotations

import getpass
import os
import shlex
import socket
import ssl
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import closing
from functools import partial

from werkzeug.serving import WSGIRequestHandler, make_server

from halab.access.portal.proxy import Proxy
from halab.access.portal.sites import Site, sites
from halab.components.variant import Service
from halab.errors import DONE, RefusedError
from halab.stack.connection import running
from halab.stack.keys import Keys
from halab.stack.workspace import Workspace
from halab.transport import http, streaming

_LOOPBACK = "127.0.0.1"
#: Seconds to connect to a service.
_CONNECT_TIMEOUT = 20.0
#: Seconds for each read from a service. An emulated API can take minutes.
_READ_TIMEOUT = 900.0


def run(workspace: Workspace, port: int) -> int:
    """Serves until Ctrl-C. Raises RefusedError if the stack is not up or the port is taken."""
    backend = running(workspace)
    served = sites(workspace.topology)
    Keys.of(workspace)
    with closing(backend.open_network()) as namespace:
        if namespace.hides_host:
            raise RefusedError(f"{workspace.stack}: no browser reaches a port under ./halab env; use an ordinary shell")
    try:
        listener = socket.create_server((_LOOPBACK, port))
    except OSError as error:
        raise RefusedError(f"--port: {port}: {os.strerror(error.errno or 0)}; omit it to get a free port") from None
    with listener:
        proxy = Proxy(served, partial(_send, workspace))
        server = make_server(_LOOPBACK, port, proxy, threaded=True, request_handler=_Silent, fd=listener.fileno())
        print(*_directions(workspace.stack, served, server.port), sep="\n", flush=True)
        server.serve_forever()  # returns at Ctrl-C
    return DONE


def _send(
    workspace: Workspace, site: Site, method: str, path: str, headers: Mapping[str, str], body: Iterable[bytes] | None
) -> streaming.Stream:
    """Forward a request into the cloud. Its namespace and CA are looked up each time, since a restore changes them."""
    with running(workspace).inside():
        workspace.mark_touched()
        tls = ssl.create_default_context(cafile=Keys.of(workspace).ca)
        target = http.Target(site.address, site.port, tls, site.host)
        return streaming.open_stream(
            method,
            target,
            path,
            headers=headers,
            body=body,
            connect_timeout=_CONNECT_TIMEOUT,
            read_timeout=_READ_TIMEOUT,
        )


def _directions(stack: str, served: Sequence[Site], port: int) -> Iterator[str]:
    width = max(len(site.name) for site in served)
    yield from (f"{site.name:<{width}}  {site.local(port)}/" for site in served)
    for service in Service:
        if service.facts.start_page and served[0].name != service:
            yield f"{stack} has no {service.title()}: for that, add {service} to the controllers' services"
    yield f"on another machine, first run: {ssh_command(port, os.environ)}"
    yield f"log in as admin; the password: ./halab env --stack {stack} -- printenv OS_PASSWORD"
    yield "Ctrl-C ends it"


def ssh_command(port: int, environ: Mapping[str, str]) -> str:
    """The command that forwards the port to another machine. It names this host as the user's SSH session did."""
    session = environ.get("SSH_CONNECTION", "").split()
    host, sshd_port = session[2:] if len(session) == 4 else (socket.gethostname(), "22")
    user = environ.get("SUDO_USER") or getpass.getuser()
    words = ["ssh", "-N", "-L", f"{port}:{_LOOPBACK}:{port}"]
    if sshd_port != "22":
        words += ["-p", sshd_port]
    return shlex.join([*words, f"{user}@{host}"])


class _Silent(WSGIRequestHandler):
    """A request handler that logs nothing, because a console's URL holds its token."""

    def log_request(self, code: int | str = "-", size: int | str = "-") -> None: ...
