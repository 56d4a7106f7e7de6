"""Keystone's proxy in a real HAProxy, on loopback, in front of a server that hangs."""

from __future__ import annotations

import base64
import re
import socket
import ssl
import subprocess
from contextlib import ExitStack
from pathlib import Path

from halab.components.services import haproxy, openstack
from halab.components.topology import derive
from halab.components.variant import load
from halab.host.waiting import wait_for
from tests.recipe.test_service_files import PROJECT, SECRETS, program


def config(folder: Path, front: socket.socket, back: socket.socket) -> Path:
    """The generated proxy with a single backend, and without its health check."""
    (pem := folder / "endpoint.pem").write_bytes(base64.b64decode(SECRETS.endpoint_pem(["a.halab"], [])))
    sections = haproxy.config(derive(load(PROJECT, "collapsed"))).split("\n\n")
    proxy = next(section for section in sections if section.startswith("listen keystone\n"))
    proxy = re.sub(r"bind .*", f"bind fd@{front.fileno()} ssl crt {pem}", proxy)
    proxy = re.sub(r"\n +(server|use_backend) .*", "", proxy)
    head = f"global\n stats socket {folder}/stats\ndefaults\n timeout queue 1m"
    (path := folder / "haproxy.cfg").write_text(f"{head}\n{proxy}\n server a 127.0.0.1:{back.getsockname()[1]}\n")
    return path


def queued(folder: Path) -> int:
    with socket.socket(socket.AF_UNIX) as stats:
        stats.connect(str(folder / "stats"))
        stats.sendall(b"show stat\n")
        with stats.makefile() as rows:
            return sum(int(row.split(",")[2]) for row in rows if row.startswith("keystone,BACKEND"))


def test_a_request_leaves_the_queue_when_its_client_gives_up(tmp_path: Path) -> None:
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    tls.check_hostname, tls.verify_mode = False, ssl.CERT_NONE
    with ExitStack() as cleanup:
        front, back = (cleanup.enter_context(socket.create_server(("127.0.0.1", 0))) for _ in range(2))
        command = [program("haproxy"), "-f", config(tmp_path, front, back)]
        cleanup.callback(cleanup.enter_context(subprocess.Popen(command, pass_fds=[front.fileno()])).kill)
        back.settimeout(60)

        def request() -> socket.socket:
            client = cleanup.enter_context(tls.wrap_socket(socket.create_connection(front.getsockname(), 60)))
            client.sendall(b"GET /v3 HTTP/1.1\r\nHost: a.halab\r\n\r\n")
            return client

        for _ in range(openstack.REQUESTS):
            request()
            cleanup.enter_context(back.accept()[0])
        with request():
            assert wait_for(lambda: queued(tmp_path) == 1, 20)
        assert wait_for(lambda: queued(tmp_path) == 0, 20)
