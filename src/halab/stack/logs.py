"""The logs of a stack: of its runs, its hypervisor and its nodes, with secrets masked."""

from __future__ import annotations

import asyncio
import json
import os
import shlex
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from halab.components.variant import LabHost
from halab.errors import HalabError, RefusedError
from halab.screen.progress import Reporter
from halab.stack import masking
from halab.stack.connection import Connection, connected
from halab.stack.console import log_file, plain, remote_log
from halab.stack.hosts import shell
from halab.stack.workspace import Workspace

#: Seconds for a node to send its logs.
_TIMEOUT = 120.0
_SCRIPT = Path(__file__).with_suffix(".sh")
_UNIT_SCRIPT = Path(__file__).with_name("unit_log.sh")
_NO_SUCH_UNIT = 3


@dataclass(frozen=True, slots=True)
class Logs:
    """`files`: content by relative path. `answered`: how many nodes did. `masked`: how many secrets were."""

    files: Mapping[str, bytes]
    answered: int
    masked: int


def of_node(workspace: Workspace, node: str, lines: int) -> str:
    """The last `lines` of each of the node's logs."""
    return _printable(workspace, connected(workspace, lambda connection: connection.remote.run(node, _script(lines))))


def of_unit(workspace: Workspace, node: str, unit: str, lines: int) -> str:
    """The last `lines` that a unit has logged. Raises RefusedError if the node has no such unit."""
    script = f"export UNIT={shlex.quote(unit)} LINES_OF_EACH={lines}\n{_UNIT_SCRIPT.read_text()}"
    done = connected(workspace, lambda connection: connection.remote.execute(node, script, timeout=_TIMEOUT))
    if done.status == _NO_SUCH_UNIT:
        raise RefusedError(f"--unit: {unit!r}: {node} has no such unit")
    return _printable(workspace, done.stdout + done.stderr)


def _printable(workspace: Workspace, log: str) -> str:
    return masking.Mask.of_stack(workspace).text(plain(log))


def _script(lines: int) -> str:
    return f"export LINES_OF_EACH={lines}\n{_SCRIPT.read_text()}"


def collect(workspace: Workspace, reporter: Reporter, lines: int = 2000) -> Logs:
    """All logs that can be had, also of a stack that is down or whose nodes do not answer."""
    mask = masking.Mask.of_stack(workspace)
    answers: Mapping[str, str | BaseException] = {}
    try:
        answers = connected(workspace, lambda connection: _every_node(connection, lines))
    except HalabError as error:
        reporter.warn(f"{error}; only this host's logs are collected")
    silent = [answer for answer in answers.values() if not isinstance(answer, str)]
    for answer in silent:
        reporter.warn(f"{answer}; its console log is collected instead")
    files = {name: mask(content) for name, content in _parts(workspace, answers)}
    return Logs(files, len(answers) - len(silent), mask.hits)


async def _every_node(connection: Connection, lines: int) -> dict[str, str | BaseException]:
    names = [node.name for node in connection.topology.nodes]
    requests = (connection.remote.run(name, _script(lines), timeout=_TIMEOUT) for name in names)
    return dict(zip(names, await asyncio.gather(*requests, return_exceptions=True), strict=True))


def _parts(workspace: Workspace, answers: Mapping[str, str | BaseException]) -> Iterator[tuple[str, bytes]]:
    if workspace.file.exists():
        yield "stack.yaml", workspace.file.read_bytes()
    if record := workspace.record():
        yield "record.json", json.dumps({"hypervisor": record.hypervisor, "engine": record.engine}).encode()
    consoles = {node.name: log_file(workspace, node) for node in workspace.topology.nodes}
    for folder, name in ((workspace.logs, "runs"), (workspace.paths.log, "hypervisor")):
        for path in sorted(folder.rglob("*.log*")):
            if path.is_file() and path.stat().st_size and path not in consoles.values():
                yield f"{name}/{path.relative_to(folder)}", _end(path)
    for path in sorted((workspace.state / "log").glob("*.log")):
        yield f"host/{path.name}", _end(path)
    if workspace.times.exists():
        yield "times.json", workspace.times.read_bytes()
    for name, console in consoles.items():
        if name in answers:
            yield f"nodes/{name}.log", f"{answers[name]}\n".encode()
        if console is not None and os.access(console, os.R_OK):
            yield f"nodes/{name}.console.log", _end(console)
    yield from (
        part for parts in shell.each(partial(_of_host, workspace), workspace.topology.stack.hosts) for part in parts
    )


def _of_host(workspace: Workspace, host: LabHost) -> list[tuple[str, bytes]]:
    """The console logs on another lab host. The first failure ends it, since an absent host takes long to time out."""
    found = []
    for node in workspace.topology.on(host) if host.remote and workspace.record() else ():
        try:
            found.append((f"nodes/{node.name}.console.log", (remote_log(workspace, node) or "").encode()))
        except HalabError as error:
            return [*found, (f"nodes/{node.name}.console.log", f"{error}\n".encode())]
    return found


def _end(path: Path, size: int = 4 << 20) -> bytes:
    """The file, or its last 4 MiB."""
    with path.open("rb") as file:
        file.seek(max(0, path.stat().st_size - size))
        return file.read()
