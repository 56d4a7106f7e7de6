"""Talks to the human monitor of a QEMU that a test has started."""

import socket
from pathlib import Path

_PROMPT = b"(qemu) "


def tell(address: Path, command: str) -> str:
    """The answer, once the command has ended."""
    with socket.socket(socket.AF_UNIX) as monitor:
        monitor.connect(str(address))
        monitor.sendall(f"{command}\n".encode())
        answer = b""
        while answer.count(_PROMPT) < 2 and (part := monitor.recv(4096)):
            answer += part
    return answer.decode(errors="replace")
