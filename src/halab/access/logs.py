"""`halab logs`: the logs of a stack's runs, of its hypervisor and of its nodes, with secrets masked."""

from __future__ import annotations

import asyncio
import json
import os
import shlex
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from halab.access.console import plain, remote_log
from halab.access.masking import Mask
from halab.backend.hosts import shell
from halab.components.model.topology import Topology
from halab.components.variant import LabHost
from halab.errors import HalabError, RefusedError
from halab.screen.progress import Reporter
from halab.stack import hypervisors
from halab.stack.connection import Connection, connected
from halab.stack.workspace import Workspace

#: Seconds for a node to send its logs.
_TIMEOUT = 120.0
_SCRIPT = Path(__file__).with_suffix(".sh")
_UNIT_SCRIPT = Path(__file__).with_name("unit_log.sh")
#: The exit code of that script.
_NO_SUCH_UNIT = 3
#: Bytes that are kept from the end of each file on this host.
_LONGEST_FILE = 4 << 20

#: For each node its logs, or the error that came instead.
Answers = Mapping[str, str | BaseException]


@dataclass(frozen=True, slots=True)
class Logs:
    #: The content of each file, by its path in the archive.
    files: Mapping[str, bytes]
    #: How many nodes have sent their logs.
    answered: int
    #: How many secrets were masked.
    masked: int


def of_node(workspace: Workspace, node: str, lines: int) -> str:
    """The last `lines` of each of the node's logs."""
    log = connected(workspace, lambda connection: connection.remote.run(node, _script(lines)))
    return Mask.of_stack(workspace).text(plain(log))


def of_unit(workspace: Workspace, node: str, unit: str, lines: int) -> str:
    """The last `lines` that a unit has logged. Raises RefusedError if the node has no such unit."""
    script = f"export UNIT={shlex.quote(unit)} LINES_OF_EACH={lines}\n{_UNIT_SCRIPT.read_text()}"
    outcome = connected(workspace, lambda connection: connection.remote.execute(node, script, timeout=_TIMEOUT))
    if outcome.status == _NO_SUCH_UNIT:
        raise RefusedError(f"--unit: {unit!r}: {node} has no such unit")
    return Mask.of_stack(workspace).text(plain(outcome.stdout + outcome.stderr))


def collect(workspace: Workspace, reporter: Reporter, lines: int = 2000) -> Logs:
    """All logs that can be had, also of a stack that is down or whose nodes do not answer."""
    mask = Mask.of_stack(workspace)
    answers: Answers = {}
    try:
        answers = connected(workspace, lambda connection: _ask_every_node(connection, lines))
    except HalabError as error:
        reporter.warn(f"{error}; only this host's logs are collected")
    errors = [answer for answer in answers.values() if not isinstance(answer, str)]
    for failure in errors:
        reporter.warn(f"{failure}; its console log is collected instead")
    files = {name: mask(content) for name, content in _files(workspace, answers)}
    return Logs(files, len(answers) - len(errors), mask.hits)


def _script(lines: int) -> str:
    return f"export LINES_OF_EACH={lines}\n{_SCRIPT.read_text()}"


async def _ask_every_node(connection: Connection, lines: int) -> Answers:
    names = [node.name for node in connection.topology.nodes]
    requests = (connection.remote.run(name, _script(lines), timeout=_TIMEOUT) for name in names)
    return dict(zip(names, await asyncio.gather(*requests, return_exceptions=True), strict=True))


def _files(workspace: Workspace, answers: Answers) -> Iterator[tuple[str, bytes]]:
    """The path in the archive and the content of each file."""
    topology = workspace.topology
    record = workspace.record()
    backend = hypervisors.recorded(workspace)
    consoles = {node.name: backend.console_log(node) for node in topology.nodes}
    if workspace.file.exists():
        yield "stack.yaml", workspace.file.read_bytes()
    if record:
        yield "record.json", json.dumps({"hypervisor": record.hypervisor, "engine": record.engine}).encode()
    for name, folder in (("runs", workspace.logs), ("hypervisor", workspace.paths.log)):
        for log in sorted(folder.rglob("*.log*")):
            if log.is_file() and log.stat().st_size and log not in consoles.values():
                yield f"{name}/{log.relative_to(folder)}", _end_of(log)
    for log in sorted((workspace.state / "log").glob("*.log")):
        yield f"host/{log.name}", _end_of(log)
    if workspace.times.exists():
        yield "times.json", workspace.times.read_bytes()
    for name, console in consoles.items():
        if name in answers:
            yield f"nodes/{name}.log", f"{answers[name]}\n".encode()
        if console is not None and os.access(console, os.R_OK):
            yield f"nodes/{name}.console.log", _end_of(console)
    if record:
        other_hosts = [host for host in topology.stack.hosts if host.remote]
        for files_of_host in shell.each(partial(_consoles_on, topology), other_hosts):
            yield from files_of_host


def _consoles_on(topology: Topology, host: LabHost) -> list[tuple[str, bytes]]:
    """The console logs on another lab host.

    It stops at the first failure, since an absent host takes long to time out.
    """
    files = []
    for node in topology.on(host):
        name = f"nodes/{node.name}.console.log"
        try:
            files.append((name, (remote_log(topology, node) or "").encode()))
        except HalabError as error:
            files.append((name, f"{error}\n".encode()))
            break
    return files


def _end_of(log: Path) -> bytes:
    with log.open("rb") as file:
        file.seek(max(0, log.stat().st_size - _LONGEST_FILE))
        return file.read()
