"""The images that a stack's nodes run on."""

from __future__ import annotations

import json
from collections.abc import Sequence
from pathlib import Path

from rich.console import Console
from rich.progress import BarColumn, Progress, TaskID, TextColumn, TimeElapsedColumn

from halab import image as images
from halab.embedded.engine.lock import Lock
from halab.errors import DONE, RefusedError
from halab.host.capacity import occupied
from halab.image import cache, spec
from halab.screen import text
from halab.screen.model import table
from halab.screen.progress import Reporter
from halab.stack import hypervisors, nodes, pinned
from halab.stack.deployed import Deployed
from halab.stack.own import packages
from halab.stack.workspace import Workspace


def ensure(workspace: Workspace, reporter: Reporter, *, containers: bool = False) -> None:
    """Build the images that the stack needs, unless it has pinned them or the cache has them."""
    kept = pinned.kept(workspace, Deployed.of(workspace), containers=containers)
    for line in pinned.outdated(workspace, kept):
        reporter.warn(line, "note: ")
    layers = pinned.unpinned_layers(workspace, kept, containers=containers)
    missing = [name for name, layer in layers.items() if cache.built(layer) is None]
    for name in missing:
        if not containers and (folder := cache.image_directory(layers[name].name)).exists():
            reporter.say(f"image {name} is damaged: {cache.damage(folder)}")
    if missing:
        reporter.say(f"building {text.counted(len(missing), 'image')}, once for this host: {', '.join(missing)}")
    _build(list(layers.values()), reporter.console)
    if workspace.topology.stack.contents:  # The program runs in the cloud's network, from which it cannot download.
        selected = pinned.select(workspace, Deployed.of(workspace), containers=containers)
        packages.download(workspace.topology, selected, reporter.say)


def ensure_current(workspace: Workspace, reporter: Reporter, *, containers: bool) -> None:
    """Build the images that a new cloud of the stack gets, whichever the present one has pinned."""
    _build(
        [pinned.layer(workspace, name, containers=containers) for name in pinned.names(workspace.topology)],
        reporter.console,
    )


def update(workspace: Workspace, names: tuple[str, ...], *, undo: bool) -> int:
    """Have the stack take today's images at its next up. No node is touched."""
    stack, used = workspace.stack, pinned.names(workspace.topology)
    for name in names:
        if name not in used:
            raise RefusedError(f"NAME: {name!r}: stack {stack} uses {', '.join(used)}")
    if undo and names:
        raise RefusedError(f"NAME: {names[0]!r}: --undo applies to all images; leave the names out")
    if workspace.record() is None:
        raise RefusedError(f"{stack}: not up; a new cloud gets today's images anyway: ./halab up --stack {stack}")
    with Lock(workspace.up_lock, print):
        if undo:
            pinned.adopt(workspace, containers=nodes.contained(workspace))
            print(f"{stack} keeps the images that its nodes run on")
            return DONE
        containers, names = nodes.contained(workspace), names or tuple(used)
        _build([pinned.layer(workspace, name, containers=containers) for name in names], text.console())
        sources = {name: pinned.source(workspace, name, containers=containers) for name in names}
        newest = {name: image for name in names if (image := pinned.newest(sources[name], containers=containers))}
        pinned.record(workspace, pinned.recorded(workspace) | newest)
    print(f"{stack} uses the current images {', '.join(names)} from its next up; no node was changed")
    print(f"  see which nodes that rebuilds: ./halab preview --stack {stack}")
    print(f"  go back: ./halab image update --undo --stack {stack}")
    return DONE


def build(workspace: Workspace, names: tuple[str, ...], *, rebuild: bool, disks: bool = False) -> int:
    """`disks`: build the disks that VMs boot, even if the stack would have containers."""
    known = images.NAMES
    for name in names:
        if name not in known:
            raise RefusedError(f"NAME: {name!r}: there are {', '.join(known)}")
    # Stacks on a system libvirtd have VMs. A disk is built from the tree that containers run on, so this serves both.
    disks = disks or any(Path(socket).exists() for socket in hypervisors.SOCKETS)
    containers = not disks and nodes.choose(workspace).domain_type == nodes.CONTAINERS
    names = names or tuple(pinned.names(workspace.topology))
    built = _build(
        [pinned.layer(workspace, name, containers=containers) for name in names], text.console(), fresh=rebuild
    )
    for name, path in zip(names, built, strict=True):
        print(f"{name}: {path}")
    return DONE


def tree(name: str, console: Console) -> Path:
    """A Debian tree with the packages of images/NAME.list, built if it is missing."""
    return _build([spec.installed(name)], console)[0] / "root"


def _build(layers: Sequence[spec.Layer], console: Console, *, fresh: bool = False) -> list[Path]:
    with _Bars(console) as bars:
        return images.build(layers, bars.show, fresh=fresh)


def show(workspace: Workspace, *, as_json: bool) -> int:
    rows = []
    containers = nodes.expected(workspace) == nodes.CONTAINERS
    kept = pinned.recorded(workspace)
    for name in pinned.names(workspace.topology):
        layer = pinned.layer(workspace, name, containers=containers)
        found = cache.built(layer)
        rows.append(
            {
                "image": name,
                "key": layer.key()[:12],
                "built": found is not None,
                "bytes": occupied(found) if found else 0,
                "path": str(
                    found or (cache.layer_directory(layer) if containers else cache.image_directory(layer.name))
                ),
                "kept": pinned.label(name, kept[name])
                if name in kept and not pinned.is_newest(name, kept[name])
                else "",
            }
        )
    if as_json:
        print(json.dumps(rows, indent=1))
        return DONE
    made = table("image", "key", "built", "MiB", "path", right=("MiB",))
    for row in rows:
        size = f"{row['bytes'] // 1_048_576}" if row["built"] else ""  # type: ignore[operator]
        made.add_row(str(row["image"]), str(row["key"]), "yes" if row["built"] else "no", size, str(row["path"]))
    text.console().print(made)
    for line in pinned.outdated(workspace, kept):
        print(line)
    return DONE


class _Bars:
    """A bar per layer on a terminal; elsewhere a line when a layer begins and when it is built."""

    def __init__(self, console: Console) -> None:
        self._console = console
        self._bars = Progress(
            TextColumn("{task.description:<24}"),
            BarColumn(),
            TimeElapsedColumn(),
            TextColumn("{task.fields[words]}", markup=False),
            console=console,
            disable=not console.is_terminal,
        )
        self._tasks: dict[str, TaskID] = {}

    def __enter__(self) -> _Bars:
        return self

    def __exit__(self, *_: object) -> None:
        if self._tasks:
            self._bars.stop()

    def show(self, progress: images.Progress) -> None:
        if self._console.is_terminal:
            if progress.layer not in self._tasks:
                self._bars.start()
                self._tasks[progress.layer] = self._bars.add_task(progress.layer, total=1.0, words="")
            self._bars.update(self._tasks[progress.layer], completed=progress.done, words=progress.text)
        elif progress.done in (0.0, 1.0):
            self._console.print(f"image {progress.layer}: {progress.text}")
