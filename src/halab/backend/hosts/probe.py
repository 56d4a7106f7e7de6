"""Runs probe_program.py on each lab host, to read its clock and to test the tunnels' UDP port.

The program keeps running between requests, so that no SSH login is part of a measured round trip.
"""

from __future__ import annotations

import secrets
import select
import subprocess
from collections.abc import Iterable, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from halab import children, debug
from halab.backend.hosts import shell
from halab.components.documents.hosts import Attachment
from halab.errors import HalabError

#: The system's, whatever a login puts first in PATH.
PYTHON = "/usr/bin/python3"
_PROGRAM = Path(__file__).with_name("probe_program.py")
#: Seconds.
_ANSWER_TIMEOUT = 60.0
_EXIT_TIMEOUT = 5.0


class Probe:
    """The program on one host. A request that gets no answer raises a HalabError that names the host."""

    def __init__(self, machine: Attachment, token: str) -> None:
        self.machine = machine
        self._token = token
        program = [PYTHON, "-Ic", _PROGRAM.read_text(), machine.address, str(machine.port), token]
        command = shell.root_command(machine.uri, program)
        pipe = subprocess.PIPE
        self._process = children.start(command, stdin=pipe, stdout=pipe, stderr=pipe, bufsize=0)

    def wait_until_listening(self) -> None:
        """Read until the program prints the token. The login's own messages come before that."""
        while not self._read_line().endswith(self._token):
            pass

    def clock(self) -> float:
        return float(self._ask("clock"))

    def send(self, address: str) -> None:
        """Have this host send a datagram to the tunnels' port at that address."""
        self._ask("send", address)

    def senders(self) -> list[str]:
        """The addresses from which a datagram has arrived."""
        return self._ask("senders").split()

    def close(self) -> str:
        """End the program, and return the last line that it wrote to stderr."""
        if self._process.returncode is not None:
            return ""
        with self._process:
            try:
                _, errors = self._process.communicate(timeout=_EXIT_TIMEOUT)
            except subprocess.TimeoutExpired:
                debug.handled()
                with debug.ignoring(PermissionError):  # under sudo
                    self._process.kill()
                return ""
        return str(errors, errors="replace").strip().rpartition("\n")[2]

    def _ask(self, *words: str) -> str:
        assert self._process.stdin is not None
        with debug.ignoring(BrokenPipeError):  # the missing answer tells why
            self._process.stdin.write(f"{' '.join(words)}\n".encode())
        return self._read_line()

    def _read_line(self) -> str:
        assert self._process.stdout is not None
        readable, _, _ = select.select([self._process.stdout], [], [], _ANSWER_TIMEOUT)
        if not readable:
            raise HalabError(f"python3 on {self.machine.host} gave no answer within {_ANSWER_TIMEOUT:.0f} s")
        line = self._process.stdout.readline()
        if not line:
            raise HalabError(f"python3 on {self.machine.host} ended without an answer: {self.close()}")
        return str(line, errors="replace").strip()


@contextmanager
def started(machines: Iterable[Attachment]) -> Iterator[list[Probe]]:
    """Yields a probe for each host once all of them listen, and ends them after the block. Raises HalabError."""
    token = secrets.token_hex(8)
    probes = []
    with ExitStack() as running:
        for machine in machines:
            probe = Probe(machine, token)
            running.callback(probe.close)
            probes.append(probe)
        for probe in probes:
            probe.wait_until_listening()
        yield probes
