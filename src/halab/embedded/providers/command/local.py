"""A command on this machine, in a session of its own so that all of it can be ended."""

from __future__ import annotations

import os
import selectors
import signal
import subprocess
import time
from collections.abc import Mapping

from halab import children, syscalls
from halab.debug import ignoring
from halab.embedded.providers.command.output import Capture
from halab.provider import Call, ProviderError

GRACE = 5.0
POLL = 0.25
DRAIN = 1.0


def run(
    call: Call, command: str, directory: str, *, capture: Capture, stdin: str, environment: Mapping[str, str]
) -> int:
    """Returns the exit status. On cancellation and at call.timeout it ends the process group and raises ProviderError.

    A background child that keeps the output open is not waited for longer than DRAIN seconds.
    """
    try:
        with open(syscalls.memfd_create("stdin"), "w+b") as given:  # on no disk: it may hold secrets
            given.write(stdin.encode())
            given.seek(0)
            process = children.start(
                ["/bin/sh", "-c", command],
                cwd=directory,
                env={**children.environment(), **environment},
                stdin=given,
                stdout=subprocess.PIPE,
                stderr=subprocess.PIPE,
                start_new_session=True,
            )
    except OSError as error:
        raise ProviderError(f"the command cannot be started: {error}") from error
    deadline = None if call.timeout is None else time.monotonic() + call.timeout
    with process:
        try:
            _pump(call, process, capture, deadline)
        except BaseException:
            _end(process)
            raise
    return process.returncode


def _pump(call: Call, process: subprocess.Popen[bytes], capture: Capture, deadline: float | None) -> None:
    assert process.stdout is not None
    assert process.stderr is not None
    with selectors.DefaultSelector() as selector:
        selector.register(process.stdout, selectors.EVENT_READ, capture.out)
        selector.register(process.stderr, selectors.EVENT_READ, capture.err)
        ended: float | None = None
        while selector.get_map():
            for key, _events in selector.select(POLL):
                if data := os.read(key.fd, 65536):
                    key.data(data)
                else:
                    selector.unregister(key.fileobj)
            _stop_at(call, deadline)
            if ended is None and process.poll() is not None:
                ended = time.monotonic()
            if ended is not None and time.monotonic() > ended + DRAIN:
                break
        while True:
            with ignoring(subprocess.TimeoutExpired):
                process.wait(POLL)
                return
            _stop_at(call, deadline)


def _stop_at(call: Call, deadline: float | None) -> None:
    if call.cancelled.is_set():
        raise ProviderError("cancelled while the command ran")
    if deadline is not None and time.monotonic() > deadline:
        raise ProviderError(f"the command timed out after {call.timeout:.0f} s")


def _end(process: subprocess.Popen[bytes]) -> None:
    for sign in (signal.SIGTERM, signal.SIGKILL):
        with ignoring(ProcessLookupError):
            os.killpg(process.pid, sign)
        with ignoring(subprocess.TimeoutExpired):
            process.wait(GRACE)
