"""The dashboard: a page on this host, what it shows of a cloud, and the faults that it begins."""

from __future__ import annotations

import json
import os
import secrets
import signal
import socket
import subprocess
import tempfile
import threading
import time
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

from werkzeug.serving import WSGIRequestHandler, make_server

from halab import children
from halab.components import dot
from halab.components.variant import StackError
from halab.dashboard.site import HOSTS, Site
from halab.dashboard.watched import Watched
from halab.embedded.hypervisor.paths import HypervisorError
from halab.errors import DONE, REFUSED, HalabError, RefusedError
from halab.fault import command as fault
from halab.stack import cloud, nodes
from halab.stack.workspace import Workspace
from halab.up import graph

#: Seconds until a cloud that is not seen is looked for again.
_AGAIN = 3.0


def run(workspace: Workspace, port: int) -> int:
    """Serves until Ctrl-C. `port`: 0 for any that is free. Raises RefusedError for one that is not."""
    try:
        listener = socket.create_server((HOSTS[0], port))
    except OSError as error:
        raise RefusedError(f"--port: {port}: {error.strerror}; leave it out for one that is free") from None
    secret = secrets.token_urlsafe()
    board = Board(workspace)
    site = Site(secret, board.state, board.drawing, board.strike)
    server = make_server(HOSTS[0], port, site, threaded=True, request_handler=_Silent, fd=listener.fileno())
    with listener, board:
        print(f"{workspace.stack}: http://{HOSTS[0]}:{server.port}/{secret}/\nCtrl-C ends it", flush=True)
        server.serve_forever()  # returns at Ctrl-C
    return DONE


class _Silent(WSGIRequestHandler):
    """Every request's path holds the page's secret, which no log is to have."""

    def log_request(self, code: int | str = "-", size: int | str = "-") -> None: ...


class Child:
    """A halab command as a process group of its own: a terminal's Ctrl-C does not reach it, `end` does, once."""

    def __init__(self, workspace: Workspace, *arguments: str, inside: Sequence[str] = (), **output: Any) -> None:
        """`inside`: what to put before the command; `output`: its stdout and stderr, as subprocess.Popen has them."""
        line = [*inside, str(workspace.project / "halab"), *arguments, "--stack", workspace.stack]
        self.process = children.start(line, stdin=subprocess.DEVNULL, text=True, start_new_session=True, **output)

    def end(self) -> None:
        """Returns when it has put away what it had begun."""
        if self.process.poll() is None:
            with suppress(ProcessLookupError):
                os.killpg(self.process.pid, signal.SIGTERM)
        self.process.wait()


class Feed:
    """Keeps a cloud in view, whenever it is up, from `with` to its end."""

    def __init__(self, workspace: Workspace, watched: Watched) -> None:
        self.workspace, self._watched = workspace, watched
        self.drawing = ""
        self._child: Child | None = None
        self._ended = threading.Event()
        self._thread = threading.Thread(target=self._follow)

    def __enter__(self) -> Feed:
        self._thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._ended.set()
        if self._child:
            self._child.end()
        self._thread.join()

    def _follow(self) -> None:
        while not self._ended.is_set():
            try:
                self._watched.lost(self._look_on(), up=True)
            except (HalabError, HypervisorError, StackError) as error:
                self._watched.lost(str(error), up=False)
            self._ended.wait(_AGAIN)

    def _look_on(self) -> str:
        """Returns when the cloud is out of sight; why. Raises HalabError for a stack that is not up."""
        # as it is now: it may have been taken down and brought up otherwise
        workspace = self.workspace.as_it_stands()
        hypervisor = cloud.running(workspace)
        # among the stack's own processes: whatever ends these, such as ./halab down, ends it too
        inside = [*hypervisor.inside(), "env", f"--chdir={Path.cwd()}"] if hypervisor else []
        self.workspace, self.drawing = workspace, _draw(workspace)
        self._child = Child(
            workspace, "dashboard-feed", inside=inside, stdout=subprocess.PIPE, stderr=subprocess.STDOUT
        )
        if self._ended.is_set():
            self._child.end()
        last = ""
        assert self._child.process.stdout is not None
        for line in self._child.process.stdout:
            if not line.startswith("{"):
                last = line.strip().removeprefix("halab: ")
            elif line.endswith("\n"):  # else it was ended in the middle of it
                self._watched.take(json.loads(line), time.monotonic())
        code = self._child.process.wait()
        if code == REFUSED:
            raise RefusedError(last)
        return last if code > 0 else ""


def _draw(workspace: Workspace) -> str:
    """As SVG; "" where that is not possible: the page has the same in words."""
    try:
        return graph.svg(dot.overview(workspace.topology))
    except HalabError:
        return ""


class Blow:
    """A `./halab fault run` that was begun from the page: on the cloud as it is, since that is what was seen."""

    def __init__(self, workspace: Workspace, name: str, does: str) -> None:
        self.name, self._does = name, does
        self._lines: list[str] = []
        self._result: Any = None
        self._output = tempfile.TemporaryFile("w+")  # noqa: SIM115
        command = ["fault", "run", name, "--no-restore", "--json", "--confirmed", does]
        self.child = Child(workspace, *command, stdout=self._output, stderr=subprocess.PIPE)
        self._thread = threading.Thread(target=self._listen, daemon=True)
        self._thread.start()

    @property
    def runs(self) -> bool:
        return self._thread.is_alive()

    def _listen(self) -> None:
        assert self.child.process.stderr is not None
        for line in self.child.process.stderr:
            self._lines.append(line.rstrip())
        self.child.process.wait()
        with self._output:
            self._output.seek(0)
            text = self._output.read()
        self._result = json.loads(text) if text else None

    def document(self) -> dict[str, Any]:
        """`result`: a halab.fault.result.Result; None before the end, and where it came to none."""
        return {
            "fault": self.name,
            "blow": self._does,
            "running": self.runs,
            "lines": list(self._lines),
            "result": self._result,
        }


class Board:
    """All that the page asks for, from `with` to its end."""

    def __init__(self, workspace: Workspace) -> None:
        self._watched = Watched()
        self._feed = Feed(workspace, self._watched)
        self._lock = threading.Lock()
        self._blow: Blow | None = None

    def __enter__(self) -> Board:
        self._feed.__enter__()
        return self

    def __exit__(self, *_: object) -> None:
        self._feed.__exit__()
        if self._blow and self._blow.runs:
            print(f"{self._blow.name} is ended before its time; ./halab status tells what is left of it", flush=True)
            self._blow.child.end()

    def drawing(self) -> str:
        return self._feed.drawing

    def state(self) -> dict[str, Any]:
        """What page.js shows."""
        workspace, blow = self._feed.workspace, self._blow
        return {
            **self._watched.document(time.monotonic()),
            "stack": workspace.stack,
            "variant": workspace.topology.stack.variant,
            "nodes": len(workspace.topology.nodes),
            "containers": nodes.contained(workspace),
            "drawing": str(hash(self._feed.drawing)),
            "faults": fault.catalogue(workspace),
            "blow": blow.document() if blow else None,
        }

    def strike(self, name: str, does: str) -> None:
        """Begin a fault that does what was confirmed. Raises RefusedError where it would do anything else."""
        with self._lock:
            if self._blow and self._blow.runs:
                raise RefusedError(f"{self._blow.name} is still under way")
            now = self._watched.hit(name)
            if not now:
                raise RefusedError(f"{name}: faults are injected only into a healthy cloud")
            if now != does:
                raise RefusedError(f"the cloud has changed, and {name} would now do something else: {now}")
            self._blow = Blow(self._feed.workspace, name, does)
