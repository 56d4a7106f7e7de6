"""SSH to the host of a libvirt URI."""

from __future__ import annotations

import socket
import tempfile
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from urllib.parse import parse_qs, quote, urlsplit

from halab import children

SSH = Path(__file__).with_suffix(".sh")


def login(uri: str) -> list[str]:
    """ssh's arguments for the host of a libvirt URI."""
    url = urlsplit(uri)
    key = [word for file in parse_qs(url.query).get("keyfile", ()) for word in ("-i", file)]
    port = ["-p", str(url.port)] if url.port and "ssh" in url.scheme else []
    return [*key, *port, f"{url.username}@{url.hostname}" if url.username else str(url.hostname)]


def dialled(uri: str) -> str:
    """The URI to give to virsh, which otherwise waits minutes for a silent host."""
    return f"{uri}{'&' if '?' in uri else '?'}command={quote(str(SSH))}" if "+ssh://" in uri else uri


@contextmanager
def relayed(uri: str) -> Iterator[tuple[str, Callable[[], str]]]:
    """A URI that this process may open once within the block, and a function that returns ssh's errors.

    libvirt would start ssh by fork(). In a process that Pulumi has started, gRPC's fork handlers now and then abort
    that child. Python uses vfork(), which runs no handlers. ssh exits when libvirt closes the connection.
    """
    url = urlsplit(uri)
    if url.scheme != "qemu+ssh" or parse_qs(url.query).keys() - {"keyfile"}:
        yield dialled(uri), str
        return
    command = [str(SSH), "-T", *login(uri), "virt-ssh-helper qemu:///system"]
    # $TMPDIR may be too long for a socket's path.
    with tempfile.TemporaryDirectory(prefix="halab-", dir="/tmp") as folder, socket.socket(socket.AF_UNIX) as listener:
        (errors := Path(folder, "errors")).touch()

        def relay() -> None:
            with listener.accept()[0] as client, errors.open("w") as log:
                ssh = children.start(command, stdin=client, stdout=client, stderr=log)
            ssh.wait()

        listener.bind(f"{folder}/socket")
        listener.listen()
        children.in_thread(relay)
        yield (
            f"qemu+unix:///system?socket={folder}/socket",
            lambda: " ".join(errors.read_text(errors="replace").split()),
        )
