"""Builds, updates and lists the images that a stack's nodes run on: `halab image`, and the first part of `up`."""

from __future__ import annotations

import json
from collections.abc import Sequence
from dataclasses import asdict, dataclass
from pathlib import Path

from rich.console import Console
from rich.progress import BarColumn, Progress, TaskID, TextColumn, TimeElapsedColumn

from halab import image as builder
from halab.backend import selection
from halab.backend.images import ImageFormat, is_newest
from halab.backend.interface import Backend
from halab.components.model.topology import Topology
from halab.components.variant.releases import split_image
from halab.embedded.engine.storage.lock import Lock
from halab.errors import DONE, RefusedError
from halab.host.capacity import occupied
from halab.image import cache, spec
from halab.overlay import packages
from halab.screen import text
from halab.screen.model import table
from halab.screen.progress import Reporter
from halab.stack import hypervisors, pinned
from halab.stack.workspace import Workspace

_MIB = 1024**2


@dataclass(frozen=True, slots=True)
class _Row:
    """A line of `image list`. The names of the fields are released JSON keys."""

    image: str
    key: str
    built: bool
    bytes: int
    path: str
    #: The earlier build that the stack has pinned, or "".
    kept: str


def ensure(workspace: Workspace, backend: Backend, reporter: Reporter) -> None:
    """Build the images that the cloud needs, unless it has pinned them or the cache has them."""
    topology = workspace.topology
    image_format = backend.kind.images
    deployed = workspace.resources()
    kept = pinned.kept(topology, workspace.paths, deployed, image_format)
    for line in pinned.outdated(workspace.stack, kept):
        reporter.warn(line, "note: ")
    layers = pinned.unpinned_layers(topology, kept, image_format)
    for name, layer in layers.items():
        if cache.built(layer) is None and (damage := image_format.damage(name)):
            reporter.say(f"image {name} is damaged: {damage}")
    layers |= pinned.release_layers(topology)
    missing = [name for name, layer in layers.items() if cache.built(layer) is None]
    if missing:
        reporter.say(f"building {text.counted(len(missing), 'image')}, once for this host: {', '.join(missing)}")
    _build(list(layers.values()), reporter.console)
    if topology.stack.contents:  # The program runs in the cloud's network, from which it cannot download.
        packages.download(topology, pinned.select(topology, workspace.paths, deployed, image_format), reporter.say)


def ensure_current(topology: Topology, image_format: ImageFormat, console: Console) -> None:
    """Build the images that a new cloud would get, whichever ones the present cloud has pinned."""
    _build([image_format.layer(name) for name in pinned.names(topology)], console)


def ensure_release(topology: Topology, console: Console) -> None:
    """Build the release that the nodes of an upgraded cloud get beside their images."""
    _build(list(pinned.release_layers(topology).values()), console)


def update(workspace: Workspace, names: tuple[str, ...], *, undo: bool) -> int:
    """Have the cloud take today's images at its next `up`. No node is touched."""
    stack = workspace.stack
    used = pinned.names(workspace.topology)
    names = _with_release(workspace, names)
    for name in names:
        if name not in used:
            raise RefusedError(f"NAME: {name!r}: stack {stack} uses {', '.join(used)}")
    if undo and names:
        raise RefusedError(f"NAME: {names[0]!r}: --undo applies to all images; leave the names out")
    if workspace.record() is None:
        raise RefusedError(f"{stack}: not up; a new cloud gets today's images anyway: ./halab up --stack {stack}")
    names = names or tuple(used)
    with Lock(workspace.up_lock, print):
        image_format = hypervisors.expected_kind(workspace).images
        if undo:
            pinned.adopt(workspace.topology, workspace.paths, workspace.resources(), image_format)
            print(f"{stack} keeps the images that its nodes run on")
            return DONE
        _build([image_format.layer(name) for name in names], text.console())
        newest = {name: image for name in names if (image := image_format.newest(name))}
        pinned.record(workspace.paths, pinned.recorded(workspace.paths) | newest)
    print(f"{stack} uses the current images {', '.join(names)} from its next up; no node was changed")
    print(f"  see which nodes that rebuilds: ./halab preview --stack {stack}")
    print(f"  go back: ./halab image update --undo --stack {stack}")
    return DONE


def build(workspace: Workspace, names: tuple[str, ...], *, rebuild: bool, disks: bool = False) -> int:
    """Build these images, by default the stack's. With `disks` they are for VMs, whatever its nodes would be."""
    if workspace.topology.stack.release_lock:
        workspace = workspace.with_contents()
    for name in names:
        if name not in (*builder.NAMES, *pinned.names(workspace.topology)):
            raise RefusedError(f"NAME: {name!r}: there are {', '.join(builder.NAMES)}")
    names = _with_release(workspace, names)
    # Stacks on a system libvirtd have VMs. A disk is built from the tree that containers run on, so it serves both.
    image_format: ImageFormat
    if disks or hypervisors.has_system_libvirtd():
        image_format = hypervisors.expected_kind(workspace).disks
    else:
        kind, _ = selection.choose_kind(hypervisors.Situation(workspace))
        image_format = kind.images
    layers = {name: image_format.layer(name) for name in names or pinned.names(workspace.topology)}
    if not names:
        layers |= pinned.release_layers(workspace.topology)
    folders = _build(list(layers.values()), text.console(), fresh=rebuild)
    for name, folder in zip(layers, folders, strict=True):
        print(f"{name}: {folder}")
    return DONE


def _with_release(workspace: Workspace, names: tuple[str, ...]) -> tuple[str, ...]:
    """A name such as `controller` stands for the stack's image of that name, whichever release that has."""
    full_names = {split_image(name)[0]: name for name in pinned.names(workspace.topology)}
    return tuple(full_names.get(name, name) for name in names)


def tree(name: str, console: Console) -> Path:
    """A Debian tree with the packages of images/NAME.list. It is built if it is missing."""
    return _build([spec.installed(name)], console)[0] / "root"


def show(workspace: Workspace, *, as_json: bool) -> int:
    """Print the stack's images, and whether each is built."""
    image_format = hypervisors.expected_kind(workspace).images
    kept = pinned.recorded(workspace.paths)
    rows = []
    for name in pinned.names(workspace.topology):
        layer = image_format.layer(name)
        folder = cache.built(layer)
        is_older = name in kept and not is_newest(name, kept[name])
        rows.append(
            _Row(
                image=name,
                key=layer.key()[:12],
                built=folder is not None,
                bytes=occupied(folder) if folder else 0,
                path=str(folder or image_format.cache_folder(name)),
                kept=pinned.label(name, kept[name]) if is_older else "",
            )
        )
    if as_json:
        print(json.dumps([asdict(row) for row in rows], indent=1))
        return DONE
    listing = table("image", "key", "built", "MiB", "path", right=("MiB",))
    for row in rows:
        size = str(row.bytes // _MIB) if row.built else ""
        listing.add_row(row.image, row.key, "yes" if row.built else "no", size, row.path)
    text.console().print(listing)
    for line in pinned.outdated(workspace.stack, kept):
        print(line)
    return DONE


def _build(layers: Sequence[spec.Layer], console: Console, *, fresh: bool = False) -> list[Path]:
    with _Bars(console) as bars:
        return builder.build(layers, bars.show, fresh=fresh)


class _Bars:
    """Shows a bar for each layer on a terminal. Elsewhere it prints a line when a layer begins and when it is built."""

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

    def show(self, progress: builder.Progress) -> None:
        if self._console.is_terminal:
            if progress.layer not in self._tasks:
                self._bars.start()
                self._tasks[progress.layer] = self._bars.add_task(progress.layer, total=1.0, words="")
            self._bars.update(self._tasks[progress.layer], completed=progress.done, words=progress.text)
        elif progress.done in (0.0, 1.0):
            self._console.print(f"image {progress.layer}: {progress.text}")
