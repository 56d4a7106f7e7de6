"""Runs `halab up` as a child, and hears of each step of its upgrade (access/patient.py).

An engine in this process would hold up the probes' threads.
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

#: Gets the event, the step's name, and the problem of a step that failed. The step waits until it returns.
OnStep = Callable[[str, str, str], None]
#: The rehearsal checks the cloud itself, and nothing else may disturb its probes.
_ONLY_BUILD = ("--no-doctor", "--no-verify", "--no-fence-proof", "--no-golden")
#: An operator's machine is not the cloud's. On a small host, the engine's work would count as the cloud's outage.
_NICENESS = 6


@contextmanager
def running_up(
    workspace: Workspace, arguments: Sequence[str], log: Path, on_step: OnStep
) -> Iterator[subprocess.Popen[str]]:
    """If the block ends before the child, that finishes its running step and stops."""
    with tempfile.TemporaryDirectory() as folder, _listening(f"{folder}/steps", on_step), log.open("w") as output:
        places = {"HALAB_PROJECT": str(workspace.project), "HALAB_STATE": str(workspace.state)}
        environment = children.environment(**children.modules(), **places, **{patient.OBSERVER: f"{folder}/steps"})
        command = [sys.executable, "-m", "halab", "up", "--stack", workspace.stack, *_ONLY_BUILD, *arguments]
        streams = {"stdin": subprocess.DEVNULL, "stdout": output, "stderr": output}
        # A session of its own, so that a Ctrl-C reaches it only once.
        with children.start(command, env=environment, text=True, start_new_session=True, **streams) as child:
            try:
                children.lower_priority(child, _NICENESS)
                yield child
            finally:
                child.send_signal(signal.SIGTERM)
                child.wait()


@contextmanager
def _listening(path: str, on_step: OnStep) -> Iterator[None]:
    class Handler(socketserver.StreamRequestHandler):
        def handle(self) -> None:
            event, step, problem = self.rfile.readline().decode().removesuffix("\n").split(" ", 2)
            on_step(event, step, problem)

    with socketserver.UnixStreamServer(path, Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield
        finally:
            server.shutdown()
