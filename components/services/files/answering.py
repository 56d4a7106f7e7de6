"""Lets one of halab's own daemons answer `halab status`, by HTTP on the socket `status` in its runtime folder."""

from __future__ import annotations

import os
import socket
import threading
from collections.abc import Callable
from contextlib import suppress


def serve(problem: Callable[[], str]) -> None:
    """From now on, answer each request with "works", or with what `problem` returns or raises."""
    path = os.path.join(os.environ["RUNTIME_DIRECTORY"], "status")
    with suppress(FileNotFoundError):
        os.unlink(path)
    server = socket.socket(socket.AF_UNIX)
    server.bind(path)
    server.listen()
    threading.Thread(target=_answer_all, args=(server, problem), daemon=True).start()


def _answer_all(server: socket.socket, problem: Callable[[], str]) -> None:
    while True:
        client, _ = server.accept()
        try:
            text = problem() or "works"
        except Exception as error:
            text = f"{type(error).__name__}: {error}"
        with client, suppress(OSError):
            client.recv(4096)
            client.sendall(f"HTTP/1.0 200 OK\r\n\r\n{' '.join(text.split())[:300]}".encode())
