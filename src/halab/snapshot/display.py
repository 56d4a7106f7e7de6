"""What `halab snapshot` and `halab fork` print."""

from __future__ import annotations

import json
from dataclasses import asdict
from datetime import UTC, datetime
from pathlib import Path

from rich.table import Table
from rich.text import Text

from halab.admission import ages
from halab.components.variant import load_deployed
from halab.screen import text
from halab.snapshot import store
from halab.snapshot.command import SnapshotResult
from halab.snapshot.manifest import DamagedError
from halab.snapshot.methods import method_of
from halab.snapshot.store import Snapshot
from halab.stack.workspace import DESCRIPTION


def result(done: SnapshotResult, verb: str, as_json: bool, **keys: str) -> None:
    """`verb`: what became of the stack, as in "is saved as". `keys`: further keys of the JSON document."""
    snapshot = done.snapshot
    if as_json:
        document = {"stack": done.stack, "snapshot": snapshot.name, "folder": str(snapshot.folder), "bytes": done.bytes}
        parts = {name: round(seconds, 2) for name, seconds in done.parts.items()}
        print(json.dumps({**document, **keys, "ok": True, "seconds": round(done.seconds, 2), "parts": parts}, indent=1))
    else:
        size = f"{text.counted(done.nodes, 'node')}, {text.size(snapshot.size)}"
        rest = f" {snapshot.name} after {text.duration(done.seconds)} ({size})"
        text.console().print(Text.assemble((f"{done.stack} {verb}", "bold green"), rest))


def listing(state: Path, *, as_json: bool) -> None:
    rows = [_row(snapshot) for snapshot in store.every(state)]
    if as_json:
        print(json.dumps(rows, indent=1))
        return
    console = text.console()
    if not rows:
        console.print("no snapshots; the first ./halab up saves a golden one, ./halab snapshot save NAME a named one")
        return
    table = Table(box=None, pad_edge=False)
    for column in ("name", "cloud", "of stack", "release", "saved", "last used", "nodes"):
        table.add_column(column, overflow="fold")
    for column in ("size", "exclusive"):
        table.add_column(column, justify="right")
    for row in rows:
        if row["damaged"]:
            damage = Text(str(row["damaged"]), style="bold red")
            table.add_row(*(str(row[key]) for key in ("name", "cloud", "stack", "release")), damage)
            continue
        table.add_row(
            *(str(row[key]) for key in ("name", "cloud", "stack", "release", "created", "used", "vms")),
            text.size(int(row["bytes"])),
            text.size(int(row["frees"])),
        )
    console.print(table)
    taken = store.use(snapshot.inodes() for snapshot in store.every(state))
    console.print(f"{text.size(taken)} of disk, of at most {text.size(store.quota())} ({store.QUOTA})")


def _row(snapshot: Snapshot) -> dict[str, str | int]:
    """`bytes` includes shared files; `frees` is what removing the snapshot frees."""
    used = datetime.fromtimestamp(snapshot.used, UTC)
    row: dict[str, str | int] = {"name": snapshot.name, "stack": snapshot.stack, "used": f"{used:%Y-%m-%dT%H:%M:%SZ}"}
    row |= {"bytes": snapshot.size, "frees": store.exclusive_size(snapshot), "damaged": ""}
    row["release"] = _release(snapshot)
    try:
        found = store.read(snapshot)
    except DamagedError as error:
        return {**row, "cloud": "", "created": "", "vms": 0, "damaged": str(error)}
    return {**row, "cloud": found.cloud, "stack": found.stack, "created": found.created, "vms": len(found.guests)}


def _release(snapshot: Snapshot) -> str:
    """The build that its cloud runs, or is being upgraded to."""
    stack = load_deployed(snapshot.stack or "golden", snapshot.folder / DESCRIPTION)
    return stack.build.name if stack else ""


def show(snapshot: Snapshot, *, as_json: bool) -> bool:
    """Print what the snapshot contains. Returns whether all its files match their checksums."""
    found = store.read(snapshot)
    problem = ""
    try:
        store.check(snapshot, found)
    except DamagedError as error:
        problem = str(error)
    if as_json:
        files = {name: {"size": one.size, "sha256": one.sha256} for name, one in found.files.items()}
        document = {
            **_row(snapshot),
            "folder": str(snapshot.folder),
            "root": found.root,
            "well": found.well,
            "files": files,
        }
        print(json.dumps({**document, "host": asdict(found.host), "checksums": problem or "ok"}, indent=1))
        return not problem
    console = text.console()
    verified = found.record.get("verified") or "never"
    console.print(
        f"{snapshot.name}: cloud {found.cloud} of stack {found.stack}, saved {found.created}, last verified {verified}"
        f"{'' if found.well else ', saved without a health check'}"
    )
    console.print(f"  {snapshot.folder}")
    console.print(f"  OpenStack {_release(snapshot)}")
    for line in method_of(found.kind).describe(found):
        console.print(f"  {line}")
    for path, one in found.files.items():
        console.print(f"  {one.sha256[:16]}  {text.size(one.size):>8}  {path}")
    console.print(Text(problem, style="bold red") if problem else Text("checksums: all files ok", style="green"))
    return not problem


def prune(state: Path, older_than: str, *, yes: bool, named: bool) -> None:
    """Golden snapshots that were unused for that long, and partial ones; with `named`, named snapshots too."""
    seconds = ages.older_than(older_than)
    snapshots = [snapshot for snapshot in store.every(state) if snapshot.golden or named]
    going = store.unused([(snapshot, snapshot.used) for snapshot in snapshots], seconds)
    partials = [path for folder in store.folders(state) for path in store.dead_partials(folder)]
    console = text.console()
    for snapshot in going:
        used = datetime.fromtimestamp(snapshot.used, UTC)
        what = f"{snapshot.name}{f' of {snapshot.stack}' if snapshot.stack else ''}"
        console.print(f"{what}: last used {used:%Y-%m-%d %H:%M}, {text.size(store.exclusive_size(snapshot))} exclusive")
    for path in partials:
        console.print(f"{path}: left by an interrupted save")
    if not going and not partials:
        console.print(f"nothing to prune: {text.counted(len(snapshots), 'snapshot')}, all used within {older_than}")
    elif yes:
        freed = sum(map(store.remove, going))
        for folder in store.folders(state):
            store.clear_partials(folder)
        console.print(f"removed; {text.size(freed)} of disk freed")
    else:
        console.print("nothing was removed: add --yes")
