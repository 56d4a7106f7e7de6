"""A real HAProxy between a test's client and its backends."""

from __future__ import annotations

import socket
import ssl
from contextlib import ExitStack
from dataclasses import dataclass


@dataclass
class Proxy:
    front: socket.socket
    back: socket.socket
    cleanup: ExitStack

    def request(self, line: str = "GET /v3") -> socket.socket:
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        tls.check_hostname, tls.verify_mode = False, ssl.CERT_NONE
        client = self.cleanup.enter_context(tls.wrap_socket(socket.create_connection(self.front.getsockname(), 60)))
        body = "{}" if line.startswith("POST") else ""
        client.sendall(f"{line} HTTP/1.1\r\nHost: a.halab\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())
        return client

    def answer(self, status: int | None) -> bytes:
        """Answers the next request, or with None only closes its connection. Returns the request."""
        with self.back.accept()[0] as connection:
            request = connection.recv(4096)
            if status:
                connection.sendall(b"HTTP/1.1 %d X\r\nContent-Length: 0\r\nConnection: close\r\n\r\n" % status)
            return request
