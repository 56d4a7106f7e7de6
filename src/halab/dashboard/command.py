"""The dashboard: a page on this host that shows a cloud and starts faults."""

from __future__ import annotations

import secrets
import socket
import threading
import time
from contextlib import closing
from dataclasses import asdict
from typing import Any

from werkzeug.serving import WSGIRequestHandler, make_server

from halab import debug
from halab.api.cloud import Cloud
from halab.components.documents import dot
from halab.components.variant import StackError
from halab.dashboard import feed
from halab.dashboard.site import HOSTS, Site
from halab.dashboard.watched import Watched
from halab.errors import DONE, HalabError, RefusedError
from halab.fault import additions, experiment
from halab.fault import command as fault
from halab.stack.workspace import Workspace
from halab.up.views import graph

#: Seconds between two attempts to reach a cloud.
_RETRY = 3.0


def run(workspace: Workspace, port: int) -> int:
    """Serves until Ctrl-C. `port` is 0 for any free port.

    Raises RefusedError for a port that is taken, and for a broken extension.
    """
    board = Board(workspace)
    try:
        listener = socket.create_server((HOSTS[0], port))
    except OSError as error:
        raise RefusedError(f"--port: {port}: {error.strerror}; omit it to get a free port") from None
    secret = secrets.token_urlsafe()
    site = Site(secret, board.state, board.drawing, board.inject)
    server = make_server(HOSTS[0], port, site, threaded=True, request_handler=_Silent, fd=listener.fileno())
    with listener, board:
        print(f"{workspace.stack}: http://{HOSTS[0]}:{server.port}/{secret}/\nCtrl-C ends it", flush=True)
        server.serve_forever()  # returns at Ctrl-C
    return DONE


class _Silent(WSGIRequestHandler):
    """Every request's path holds the page's secret, which must not be logged."""

    def log_request(self, code: int | str = "-", size: int | str = "-") -> None: ...


class Injected:
    """A fault that was started from the page. It runs on the cloud as it is, because that is what the user saw."""

    def __init__(self, workspace: Workspace, name: str, description: str) -> None:
        self.name, self._lines, self._result = name, list[str](), dict[str, Any]()
        self._options = experiment.Options(restore="", confirmed=description)
        self.thread = threading.Thread(target=self._run, args=(workspace,))
        self.thread.start()

    def _run(self, workspace: Workspace) -> None:
        try:
            with closing(Cloud(workspace)) as cloud:
                entries = [experiment.applicable(workspace, self.name)]
                for result in experiment.run(cloud, entries, self._options, self._lines.append):
                    self._result = {**asdict(result), "missed": result.missed}
        except HalabError as error:
            self._lines.append(str(error))

    def cancel(self) -> None:
        """Returns when the fault has been undone."""
        self._options.cancel.set()
        self.thread.join()

    def document(self) -> dict[str, Any]:
        return {
            "fault": self.name,
            "description": self._options.confirmed,
            "running": self.thread.is_alive(),
            "lines": list(self._lines),
            "result": self._result or None,
        }


class Board:
    """All that the page requests. Within `with`, it follows the cloud whenever that is up."""

    def __init__(self, workspace: Workspace) -> None:
        self._workspace, self._watched, self._drawing = workspace, Watched(), ""
        self._lock, self._ended = threading.Lock(), threading.Event()
        self._injected: Injected | None = None
        self._faults = additions.of(workspace).catalog

    def __enter__(self) -> Board:
        # It changes nothing, so the process need not wait for it.
        threading.Thread(target=self._follow, daemon=True).start()
        return self

    def __exit__(self, *_: object) -> None:
        self._ended.set()
        if self._injected and self._injected.thread.is_alive():
            print(f"undoing {self._injected.name}; ./halab status shows whether the cloud has recovered", flush=True)
            self._injected.cancel()

    def _follow(self) -> None:
        while not self._ended.is_set():
            try:
                # It may have been taken down and brought up from another description.
                self._workspace = self._workspace.as_deployed()
                self._faults = additions.if_usable(self._workspace).catalog
                self._drawing = _draw(self._workspace)
                feed.follow(self._workspace, lambda line: self._watched.take(line, time.monotonic()), self._ended)
            except (HalabError, StackError) as error:
                self._watched.lost(str(error), up=not isinstance(error, RefusedError | StackError))
            self._ended.wait(_RETRY)

    def drawing(self) -> str:
        return self._drawing

    def state(self) -> dict[str, Any]:
        """The document that page.js shows."""
        workspace, injected = self._workspace, self._injected
        return {
            **self._watched.document(time.monotonic()),
            "stack": workspace.stack,
            "variant": workspace.topology.stack.variant,
            "nodes": len(workspace.topology.nodes),
            "containers": workspace.paths.has_containers,
            "drawing": str(hash(self._drawing)),
            "faults": fault.listing(workspace, self._faults),
            "injected": injected.document() if injected else None,
        }

    def inject(self, name: str, description: str) -> None:
        """Start a fault that does what was confirmed. Raises RefusedError if it would do anything else."""
        with self._lock:
            if self._injected and self._injected.thread.is_alive():
                raise RefusedError(f"{self._injected.name} is still running")
            now = self._watched.hit(name)
            if not now:
                raise RefusedError(f"{name}: faults are injected only into a healthy cloud")
            if now != description:
                raise RefusedError(f"the cloud has changed, and {name} would now do something else: {now}")
            self._injected = Injected(self._workspace, name, description)


def _draw(workspace: Workspace) -> str:
    """As SVG, or "" if that is not possible; the page has the same in words."""
    try:
        return graph.svg(dot.overview(workspace.topology))
    except HalabError:
        debug.handled()
        return ""
