"""halab logs"""

from __future__ import annotations

import io
import re
import tarfile
import time
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

import typer

from halab.cli import options
from halab.errors import RefusedError
from halab.screen.text import counted

if TYPE_CHECKING:
    from halab.stack.workspace import Workspace

HELP = options.prose(
    """Print the log of the last run or a node's logs, or bundle all logs for a bug report (secrets masked)."""
)

EPILOG = """Examples:

./halab logs                                the last run, and where earlier ones are

./halab logs controller-1                   its step logs and its journal of this boot and the previous one

./halab logs controller-1 --unit haproxy    only what this systemd unit has logged

./halab logs --bundle halab-logs.tar.gz     runs, nodes, consoles and hypervisor; no secret in it"""

_UNIT = re.compile(r"\w[\w.@:\\-]*", re.ASCII)


def logs(
    node: Annotated[str | None, typer.Argument(metavar="NODE", help="A node's name.")] = None,
    bundle: Annotated[Path | None, options.output("Write a .tar.gz of everything there.")] = None,
    unit: Annotated[str | None, typer.Option("--unit", "-u", metavar="UNIT", help="Only this unit's log.")] = None,
    lines: Annotated[
        int, typer.Option("--lines", "-n", metavar="N", min=1, help="Print this many lines of each log.")
    ] = 100,
    stack: options.Stack = options.DEFAULT_STACK,
) -> None:
    found = options.deployed(stack)
    if node and bundle:
        raise RefusedError("NODE and --bundle: a bundle has the logs of all nodes; leave one of the two out")
    if unit is not None and not node:
        raise RefusedError(f"--unit: {unit!r}: it needs a NODE")
    if unit is not None and not _UNIT.fullmatch(unit):
        raise RefusedError(f"--unit: {unit!r}: the name of a systemd unit is needed")
    if bundle:
        _bundle(found, bundle, lines * 20)
    elif node:
        from halab.access import logs, ssh

        name = ssh.node(found.topology, node).name
        print(logs.of_unit(found, name, unit, lines) if unit else logs.of_node(found, name, lines), end="")
    elif runs := sorted(found.logs.glob("*.log"), key=lambda path: path.stat().st_mtime):
        print("\n".join(runs[-1].read_text(errors="replace").splitlines()[-lines:]))
        print(f"\n{runs[-1]}; {len(runs) - 1} earlier in {found.logs}")
    else:
        raise RefusedError(f"{stack}: no run was logged on this host in {found.logs}")


def _bundle(workspace: Workspace, path: Path, lines: int) -> None:
    from halab.access import logs
    from halab.host import files, owner

    reporter, archive = options.reporter(), io.BytesIO()
    found, top = logs.collect(workspace, reporter, lines), f"halab-{workspace.stack}-{time.strftime('%Y%m%dT%H%M%S')}"
    with tarfile.open(fileobj=archive, mode="w:gz") as tar:
        for name, content in found.files.items():
            info = tarfile.TarInfo(f"{top}/{name}")
            info.size, info.mtime, info.mode = len(content), int(time.time()), 0o600
            tar.addfile(info, io.BytesIO(content))
    files.write(path, archive.getvalue())
    owner.hand_back(path)
    size, nodes = sum(map(len, found.files.values())) // 1024, counted(len(workspace.topology.nodes), "node")
    reporter.say(
        f"{path}: {size} KiB of logs, {found.answered} of {nodes} answered, {counted(found.masked, 'secret')} masked"
    )
