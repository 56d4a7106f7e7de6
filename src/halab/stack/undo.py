"""The journal of steps that undo injected faults, and its replay after the injecting process has died.

Each scenario locks a file of its own. A guard process waits on a pipe for its end and replays what is left in the
file, and so do `up` and the next scenario, in case the guard was killed too. What `halab node` does has no guard:
it is held until the opposite verb or `up`.
"""

from __future__ import annotations

import fcntl
import json
import os
import secrets
import shutil
import subprocess
import sys
import threading
import time
from contextlib import closing, suppress
from dataclasses import asdict, dataclass
from enum import StrEnum, auto
from pathlib import Path

from halab import children
from halab.errors import HalabError, NewerError
from halab.stack.connection import Connection, network, running
from halab.stack.hosts import shell
from halab.stack.hosts.revival import revive
from halab.stack.nodes import EMULATED
from halab.stack.remote import RemoteError
from halab.stack.workspace import Workspace, write_json

VERSION = 1
_HELD = "held"
#: Seconds for a node that may be booting to run its script.
_TIMEOUT, _EMULATED_TIMEOUT = 120.0, 900.0


class Action(StrEnum):
    """Scripts run on the node, or for HOST in the cloud's network namespace.

    The `node` of REVIVE is a lab host, and so is that of HOST in a stack that has any.
    """

    POWER_ON = auto()
    RESUME = auto()
    LINK_UP = auto()
    SCRIPT = auto()
    PERSISTENT = auto()
    HOST = auto()
    REVIVE = auto()
    WHOLE_SHARE = auto()


@dataclass(frozen=True, slots=True)
class Undo:
    """`script` is stored in plain text. `run` is the hypervisor's id of the node's run in which its links went down."""

    action: Action
    node: str = ""
    script: str = ""
    run: str = ""


class Journal:
    def __init__(self, connection: Connection) -> None:
        self._connection, self._steps, self._changing = connection, list[Undo](), threading.Lock()
        workspace = connection.workspace
        self._file = _folder(workspace) / f"{time.time():.0f}-{secrets.token_hex(4)}.json"
        self._file.parent.mkdir(exist_ok=True, mode=0o700)
        self._lock = os.open(self._file.with_suffix(".lock"), os.O_CREAT | os.O_RDWR, 0o600)
        fcntl.flock(self._lock, fcntl.LOCK_EX)
        replay = [sys.executable, "-m", __name__, str(workspace.project), workspace.stack, str(workspace.state)]
        self._guard = children.start(
            ["/bin/sh", "-c", 'read -r _ || exec "$@"', "halab-undo", *replay],
            stdin=subprocess.PIPE,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            env=children.environment(**children.modules()),
            start_new_session=True,
        )

    def add(self, undo: Undo) -> None:
        with self._changing:
            self._steps.append(undo)
            _store(self._file, self._steps)

    def take(self, undo: Undo) -> str:
        """Take the step and drop it from the journal; a step that fails stays there. Returns what `_take` does."""
        repair = _take(self._connection, undo)
        with self._changing:
            self._steps.remove(undo)
            _store(self._file, self._steps)
        return repair

    def close(self) -> None:
        """Steps that are left are now the guard's to take."""
        self._file.with_suffix(".lock").unlink(missing_ok=True)
        os.close(self._lock)
        assert self._guard.stdin is not None
        with suppress(BrokenPipeError), self._guard.stdin as pipe:
            pipe.write(b"" if self._steps else b"\n")
        threading.Thread(target=self._guard.wait, daemon=True).start()


class Held:
    """The journal of a fault that outlasts its process, with a name like ("off", "controller-1"). False if empty."""

    def __init__(self, connection: Connection, name: tuple[str, ...]) -> None:
        self._connection, self._file = connection, _folder(connection.workspace) / _HELD / f"{'.'.join(name)}.json"

    def __bool__(self) -> bool:
        return self._file.exists()

    @property
    def steps(self) -> list[Undo]:
        return _load(self._file)

    def replace(self, steps: list[Undo]) -> None:
        _store(self._file, steps)

    def add(self, undo: Undo) -> None:
        if undo not in self.steps:
            self.replace([*self.steps, undo])

    def take(self, undo: Undo) -> str:
        repair = _take(self._connection, undo)
        self.replace([step for step in self.steps if step != undo])
        return repair

    def release(self) -> None:
        """Take all steps, the last one first. Raises HalabError, and keeps the steps that are left."""
        for undo in reversed(self.steps):
            self.take(undo)


def held(workspace: Workspace) -> list[tuple[str, ...]]:
    """The names of the held faults."""
    return sorted(tuple(file.stem.split(".")) for file in (_folder(workspace) / _HELD).glob("*.json"))


def discard(workspace: Workspace) -> None:
    """Before the nodes are deleted or restored: remove what faults left on the host, and forget the held faults."""
    steps = [undo for file in _folder(workspace).rglob("*.json") for undo in _load(file) if undo.action is Action.HOST]
    for undo in steps:
        # An embedded hypervisor that has ended took its bridges and their filters with it.
        with suppress(HalabError), network(None if undo.node else running(workspace)):
            _run_on_host(workspace, undo)
    shutil.rmtree(_folder(workspace) / _HELD, ignore_errors=True)


def pending(workspace: Workspace) -> bool:
    """Whether any fault has not been undone yet."""
    return any(_folder(workspace).rglob("*.json"))


def replay(connection: Connection) -> list[str]:
    """Undo held and interrupted faults; returns lines to show. `up` calls it before and after it starts nodes."""
    lines = []
    faults = [(name, Held(connection, name)) for name in held(connection.workspace)]
    # A script on a node needs that node thawed and connected.
    for name, fault in sorted(faults, key=lambda pair: any(undo.action is Action.PERSISTENT for undo in pair[1].steps)):
        off = {node for node, vm in connection.power.vms().items() if not vm.id}
        if any(undo.node in off for undo in fault.steps if undo.action in (Action.POWER_ON, Action.PERSISTENT)):
            continue
        try:
            fault.release()
            lines.append(f"undid what ./halab node had left: {name[0]} ({', '.join(name[1:])})")
        except HalabError as error:
            lines.append(str(error))
    return lines + replay_interrupted(connection)


def replay_interrupted(connection: Connection) -> list[str]:
    """Undo the faults of scenarios that no longer run. Returns a line for each step; a step that fails is kept."""
    lines = []
    for file in sorted(_folder(connection.workspace).glob("*.json"), reverse=True):
        with file.with_suffix(".lock").open("a") as lock:
            try:
                fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError:
                continue
            kept: list[Undo] = []
            for undo in reversed(_load(file)):
                try:
                    done = _take(connection, undo) or f"cleaned up on {undo.node or 'the bridge'}"
                    lines.append(f"undid an interrupted fault: {done}")
                except HalabError as error:
                    kept.insert(0, undo)
                    lines.append(str(error))
            _store(file, kept)
            file.with_suffix(".lock").unlink(missing_ok=True)
    return lines


def _take(connection: Connection, undo: Undo) -> str:
    """Returns what was changed on the hypervisor, or "". Raises HalabError."""
    power = connection.power
    try:
        with connection.inside():
            if undo.action is Action.HOST:
                _run_on_host(connection.workspace, undo)
            elif undo.action is Action.REVIVE:
                hosts = (host for host in connection.topology.stack.hosts if host.name == undo.node)
                return "".join(revive(connection.workspace, host, power) for host in hosts)
            elif (vm := power.vms().get(undo.node)) is None:
                pass  # The stack no longer has the node.
            elif not vm.known:
                raise HalabError("the node's host does not answer")
            elif undo.action is Action.POWER_ON and not vm.id:
                power.on(undo.node)
                return f"{undo.node} powered on"
            elif undo.action is Action.RESUME and vm.state == "paused":
                power.resume(undo.node)
                return f"{undo.node} resumed"
            elif undo.action is Action.LINK_UP and vm.id == undo.run:
                power.set_link(undo.node, up=True)
                return f"links of {undo.node} set up"
            elif undo.action is Action.WHOLE_SHARE:
                power.set_share(undo.node, whole=True)
            elif undo.action is Action.PERSISTENT and not vm.id:
                raise HalabError("the node is off")
            elif undo.script and vm.id:
                _run(connection, undo)
    except HalabError as error:
        stack = connection.workspace.stack
        where = undo.node or "the bridge"
        raise HalabError(f"a fault on {where} was not undone: {error}; run ./halab up --stack {stack}") from None
    return ""


def _run_on_host(workspace: Workspace, undo: Undo) -> None:
    if host := next((host for host in workspace.topology.stack.hosts if host.name == undo.node), None):
        shell.as_root(host.uri, undo.script)
    elif (done := children.ask(["/bin/sh", "-c", undo.script])).returncode:
        raise HalabError(done.stderr.strip())


def _run(connection: Connection, undo: Undo) -> None:
    deadline = time.monotonic() + (_EMULATED_TIMEOUT if connection.domain_type == EMULATED else _TIMEOUT)
    while True:
        try:
            outcome = connection.wait(connection.remote.execute(undo.node, undo.script, timeout=_TIMEOUT))
        except RemoteError:
            if time.monotonic() > deadline:
                raise
            time.sleep(1)
            continue
        if outcome.status:
            raise HalabError(f"exit {outcome.status}: {outcome.stderr.strip()}")
        return


def _folder(workspace: Workspace) -> Path:
    """Among the keys, which go with the cloud: a user's undo script may contain secrets."""
    return workspace.paths.keys / "undo"


def _store(file: Path, steps: list[Undo]) -> None:
    if steps:
        write_json(file, {"version": VERSION, "steps": [asdict(step) for step in steps]})
    else:
        file.unlink(missing_ok=True)


def _load(file: Path) -> list[Undo]:
    try:
        stored = json.loads(file.read_text())
    except FileNotFoundError:
        return []
    if stored["version"] != VERSION:
        raise NewerError(file, stored["version"], VERSION)
    return [Undo(**step | {"action": Action(step["action"])}) for step in stored["steps"]]


if __name__ == "__main__":
    with closing(Connection(Workspace.deployed(Path(sys.argv[1]), sys.argv[2], Path(sys.argv[3])))) as opened:
        replay_interrupted(opened)
