"""The journal of steps that undo injected faults, and its replay after the injecting process has died.

Each scenario locks a journal of its own. A guard process waits on a pipe for the scenario's end, and replays what is
left in the journal. So do `up` and the next scenario, in case the guard was killed too. What `halab node` does has no
guard: it is held until the opposite verb or `up`.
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
from contextlib import closing, nullcontext
from dataclasses import asdict, dataclass
from enum import StrEnum, auto
from pathlib import Path

from halab import children, debug
from halab.backend.hosts import shell
from halab.backend.hypervisor import Paths
from halab.backend.power import PowerState
from halab.backend.revival import revive
from halab.components.model.topology import Topology
from halab.errors import HalabError, NewerError
from halab.host.files import write_json
from halab.host.waiting import Wait
from halab.stack.connection import Connection, running
from halab.stack.connection.remote import RemoteError
from halab.stack.workspace import Workspace

VERSION = 1
#: Seconds for a node that may be booting to run its script.
_TIMEOUT = 120.0
_EMULATED_TIMEOUT = 900.0


class Action(StrEnum):
    POWER_ON = auto()
    RESUME = auto()
    LINK_UP = auto()
    #: A script on the node, for a fault that a reboot ends anyway.
    SCRIPT = auto()
    #: A script on the node, for a fault that outlasts a reboot.
    PERSISTENT = auto()
    #: A script beside the cloud's bridge. In a stack with lab hosts, the step's `node` names the host.
    HOST = auto()
    #: Brings back the lab host that the step's `node` names.
    REVIVE = auto()
    #: Gives the node its whole share of the host's processors again.
    WHOLE_SHARE = auto()


@dataclass(frozen=True, slots=True)
class Undo:
    """One step that undoes a part of a fault."""

    action: Action
    node: str = ""
    #: It is stored in plain text.
    script: str = ""
    #: For LINK_UP: the node's `PowerState.id` when its links went down. After a restart they are up anyway.
    run: str = ""


class Journal:
    """The steps that undo a scenario's faults. Any thread may add and take steps."""

    def __init__(self, connection: Connection) -> None:
        workspace = connection.workspace
        self._connection = connection
        self._steps: list[Undo] = []
        self._changing = threading.Lock()
        self._file = _folder(workspace.paths) / f"{time.time():.0f}-{secrets.token_hex(4)}.json"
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
        """Carry out the step, and drop it unless it fails. Returns what it changed on the hypervisor, or ""."""
        change = _take(self._connection, undo)
        with self._changing:
            self._steps.remove(undo)
            _store(self._file, self._steps)
        return change

    def close(self) -> None:
        """Close the journal. The guard process takes the steps that are left, or is told that there are none."""
        self._file.with_suffix(".lock").unlink(missing_ok=True)
        os.close(self._lock)
        assert self._guard.stdin is not None
        with debug.ignoring(BrokenPipeError), self._guard.stdin as pipe:
            if not self._steps:
                pipe.write(b"\n")
        threading.Thread(target=self._guard.wait, daemon=True).start()


class Held:
    """The undo steps of a fault that `halab node` has made, which lasts after that command has ended.

    As a boolean, it tells whether any steps are stored.
    """

    def __init__(self, connection: Connection, name: tuple[str, ...]) -> None:
        """`name` is the verb and its nodes, such as ("off", "controller-1")."""
        self._connection = connection
        self._file = _held_folder(connection.workspace.paths) / f"{'.'.join(name)}.json"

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
        """Carry out the step, and drop it unless it fails. Returns what it changed on the hypervisor, or ""."""
        change = _take(self._connection, undo)
        self.replace([step for step in self.steps if step != undo])
        return change

    def release(self) -> None:
        """Take all steps, the last one first. Raises HalabError, and keeps the steps that are left."""
        for undo in reversed(self.steps):
            self.take(undo)


def held(paths: Paths) -> list[tuple[str, ...]]:
    """The names of the faults that `halab node` holds."""
    return sorted(tuple(file.stem.split(".")) for file in _held_folder(paths).glob("*.json"))


def pending(paths: Paths) -> bool:
    """Whether any fault has not been undone yet."""
    return any(_folder(paths).rglob("*.json"))


def discard(workspace: Workspace) -> None:
    """Before the nodes are deleted or restored: remove what faults left on the host, and forget the held faults."""
    steps = [undo for file in _folder(workspace.paths).rglob("*.json") for undo in _load(file)]
    for undo in steps:
        if undo.action is not Action.HOST:
            continue
        # An embedded hypervisor that has ended took its bridges and their filters with it.
        with debug.ignoring(HalabError), nullcontext() if undo.node else running(workspace).inside():
            _run_on_host(workspace.topology, undo)
    shutil.rmtree(_held_folder(workspace.paths), ignore_errors=True)


def replay(connection: Connection) -> list[str]:
    """Undo held and interrupted faults, except those whose nodes are off. Returns lines for the user.

    `up` calls it before and after it starts the nodes.
    """
    faults = {name: Held(connection, name) for name in held(connection.workspace.paths)}

    def runs_script(name: tuple[str, ...]) -> bool:
        return any(undo.action is Action.PERSISTENT for undo in faults[name].steps)

    lines = []
    for name in sorted(faults, key=runs_script):  # Scripts come last: they need their node thawed and connected.
        off = {node for node, vm in connection.power.vms().items() if not vm.id}
        needed = {undo.node for undo in faults[name].steps if undo.action in (Action.POWER_ON, Action.PERSISTENT)}
        if needed & off:
            continue
        try:
            faults[name].release()
            verb, *nodes = name
            lines.append(f"undid what ./halab node had left: {verb} ({', '.join(nodes)})")
        except HalabError as error:
            lines.append(str(error))
    return lines + replay_interrupted(connection)


def replay_interrupted(connection: Connection) -> list[str]:
    """Undo the faults of scenarios that no longer run. Returns a line for each step; a step that fails is kept."""
    lines = []
    for file in sorted(_folder(connection.workspace.paths).glob("*.json"), reverse=True):
        with file.with_suffix(".lock").open("a") as lock:
            try:
                fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError:
                debug.handled()
                continue
            failed: list[Undo] = []
            for undo in reversed(_load(file)):
                try:
                    change = _take(connection, undo) or f"cleaned up on {undo.node or 'the bridge'}"
                    lines.append(f"undid an interrupted fault: {change}")
                except HalabError as error:
                    failed.insert(0, undo)
                    lines.append(str(error))
            _store(file, failed)
            file.with_suffix(".lock").unlink(missing_ok=True)
    return lines


def _take(connection: Connection, undo: Undo) -> str:
    """Carry out a step. Returns what it changed on the hypervisor, or "". Raises HalabError."""
    try:
        with connection.inside():
            if undo.action is Action.HOST:
                _run_on_host(connection.topology, undo)
                return ""
            if undo.action is Action.REVIVE:
                hosts = [host for host in connection.topology.stack.hosts if host.name == undo.node]
                return revive(connection.backend, hosts[0]) if hosts else ""
            vm = connection.power.vms().get(undo.node)
            if vm is None:  # The stack no longer has the node.
                return ""
            return _take_on_node(connection, undo, vm)
    except HalabError as error:
        stack = connection.workspace.stack
        where = undo.node or "the bridge"
        raise HalabError(f"a fault on {where} was not undone: {error}; run ./halab up --stack {stack}") from None


def _take_on_node(connection: Connection, undo: Undo, vm: PowerState) -> str:
    power = connection.power
    if not vm.known:
        raise HalabError("the node's host does not answer")
    if undo.action is Action.POWER_ON and not vm.id:
        power.on(undo.node)
        return f"{undo.node} powered on"
    if undo.action is Action.RESUME and vm.state == "paused":
        power.resume(undo.node)
        return f"{undo.node} resumed"
    if undo.action is Action.LINK_UP and vm.id == undo.run:
        power.set_link(undo.node, up=True)
        return f"links of {undo.node} set up"
    if undo.action is Action.WHOLE_SHARE:
        power.set_share(undo.node, whole=True)
    elif undo.action is Action.PERSISTENT and not vm.id:
        raise HalabError("the node is off")
    elif undo.script and vm.id:
        _run_on_node(connection, undo)
    return ""


def _run_on_host(topology: Topology, undo: Undo) -> None:
    for host in topology.stack.hosts:
        if host.name == undo.node:
            shell.as_root(host.uri, undo.script)
            return
    reply = children.ask(["/bin/sh", "-c", undo.script])
    if reply.returncode:
        raise HalabError(reply.stderr.strip())


def _run_on_node(connection: Connection, undo: Undo) -> None:
    wait = Wait(f"a login to {undo.node}", connection.kind.paced(_TIMEOUT, emulated=_EMULATED_TIMEOUT), interval=1)
    while True:
        try:
            outcome = connection.wait(connection.remote.execute(undo.node, undo.script, timeout=_TIMEOUT))
            break
        except RemoteError as error:
            if not wait.again(error):
                raise
    if outcome.status:
        raise HalabError(f"exit {outcome.status}: {outcome.stderr.strip()}")


def _folder(paths: Paths) -> Path:
    """The journals lie among the keys, which are deleted with the cloud: a user's undo script may contain secrets."""
    return paths.keys / "undo"


def _held_folder(paths: Paths) -> Path:
    return _folder(paths) / "held"


def _store(file: Path, steps: list[Undo]) -> None:
    if steps:
        write_json(file, {"version": VERSION, "steps": [asdict(step) for step in steps]})
    else:
        file.unlink(missing_ok=True)


def _load(file: Path) -> list[Undo]:
    try:
        stored = json.loads(file.read_text())
    except FileNotFoundError:
        debug.handled()
        return []
    if stored["version"] != VERSION:
        raise NewerError(file, stored["version"], VERSION)
    return [Undo(**step | {"action": Action(step["action"])}) for step in stored["steps"]]


if __name__ == "__main__":
    debug.join_parent()
    project, stack, state = sys.argv[1:]
    with closing(Connection(Workspace.deployed(Path(project), stack, Path(state)))) as connection:
        replay_interrupted(connection)
