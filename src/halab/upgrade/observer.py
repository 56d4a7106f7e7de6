"""Runs `halab up` as a child process, which reports each step of its upgrade over a socket (access/patient.py).

It is a child because an engine in this process would hold up the probes' threads.
"""

from __future__ import annotations

import signal
import socketserver
import subprocess
import sys
import tempfile
import threading
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

from halab import children
from halab.access import patient
from halab.stack.workspace import Workspace

#: Is called with the event, the step's name and, if the step has failed, its problem. The step waits until it returns.
OnStep = Callable[[str, str, str], None]
#: The rehearsal checks the cloud itself, and nothing else may disturb its probes.
_ONLY_BUILD = ("--no-doctor", "--no-verify", "--no-fence-proof", "--no-golden")
#: The child gets a low priority. On a small host its work would otherwise slow the cloud down, and count as an outage.
_NICENESS = 6


@contextmanager
def running_up(
    workspace: Workspace, arguments: Sequence[str], log: Path, on_step: OnStep
) -> Iterator[subprocess.Popen[str]]:
    """Run `halab up` with these further arguments for the duration of the block. Its output goes to `log`.

    If the block ends first, the child finishes its running step and stops.
    """
    command = [sys.executable, "-m", "halab", "up", "--stack", workspace.stack, *_ONLY_BUILD, *arguments]
    with _listening(on_step) as socket_path, log.open("w") as output:
        child = children.start(
            command,
            env=_environment(workspace, socket_path),
            text=True,
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=output,
            start_new_session=True,  # A Ctrl-C would otherwise reach it twice: from the terminal and from here.
        )
        with child:
            try:
                children.lower_priority(child, _NICENESS)
                yield child
            finally:
                child.send_signal(signal.SIGTERM)
                child.wait()


def _environment(workspace: Workspace, socket_path: str) -> dict[str, str]:
    variables = {
        "HALAB_PROJECT": str(workspace.project),
        "HALAB_STATE": str(workspace.state),
        patient.OBSERVER: socket_path,
    }
    return children.environment(**children.modules(), **variables)


@contextmanager
def _listening(on_step: OnStep) -> Iterator[str]:
    """Yields the path of a unix socket. Each line that arrives there becomes a call of `on_step`."""

    class Handler(socketserver.StreamRequestHandler):
        def handle(self) -> None:
            line = self.rfile.readline().decode().removesuffix("\n")
            event, step, problem = line.split(" ", 2)
            on_step(event, step, problem)

    with tempfile.TemporaryDirectory() as folder:
        path = f"{folder}/steps"
        with socketserver.UnixStreamServer(path, Handler) as server:
            threading.Thread(target=server.serve_forever, daemon=True).start()
            try:
                yield path
            finally:
                server.shutdown()
