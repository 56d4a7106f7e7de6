"""Built images on disk: `<cache>/images/<name>-<key12>/` with root.qcow2, vmlinux, initrd and manifest.json.

Layers are `<cache>/layers/<name>-<key12>-<time>/root/`. None ever changes, since containers run on them: a rebuild
makes another, and `users/` beside `root/` has a link to each node and snapshot that needs one.

A directory appears under its final name only when complete, so a build that dies leaves nothing that looks built.
"""

from __future__ import annotations

import hashlib
import json
import os
import shutil
import tempfile
import time
from collections.abc import Iterable, Mapping
from dataclasses import asdict, dataclass
from pathlib import Path

from halab import debug
from halab.image import spec
from halab.project import cache_root as cache_root

FILES = ("root.qcow2", "vmlinux", "initrd")
_SECONDS = "build-seconds.json"
_IMPORTED = "imported"
#: Days that an image or a layer stays which nothing uses.
_KEPT = 14


@dataclass(frozen=True, slots=True)
class Recorded:
    """A file as it was when the build ended; `sha256` is 64 hex digits, `mtime_ns` nanoseconds since the epoch."""

    size: int
    mtime_ns: int
    sha256: str


@dataclass(frozen=True, slots=True)
class Manifest:
    """What is in an image: its files by name, and its packages with their versions."""

    name: str
    key: str
    files: Mapping[str, Recorded]
    packages: Mapping[str, str]


def image_directory(name: str, root: Path | None = None) -> Path:
    """Where the image for today's sources is or will be."""
    return (root or cache_root()) / "images" / f"{name}-{spec.image_key(name)[:12]}"


def read_manifest(directory: Path) -> Manifest | None:
    """The manifest of a built image, None where there is none that can be read."""
    try:
        document = json.loads((directory / "manifest.json").read_text())
        files = {name: Recorded(**document["files"][name]) for name in FILES}
        return Manifest(document["name"], document["key"], files, document["packages"])
    except OSError, ValueError, KeyError, TypeError:
        debug.handled()
        return None


def write_manifest(directory: Path, name: str, key: str, packages: Mapping[str, str]) -> None:
    """Record the image's files as they are now, and its packages. Raises OSError."""
    files = {file: asdict(_record(directory / file)) for file in FILES}
    document = {"name": name, "key": key, "suite": spec.SUITE, "files": files, "packages": dict(packages)}
    (directory / "manifest.json").write_text(json.dumps(document, indent=1) + "\n")


def damage(directory: Path) -> str | None:
    """What is wrong with a built image, in one line, or None.

    Sizes and modification times are compared; contents only where a time differs.
    """
    manifest = read_manifest(directory)
    if manifest is None:
        return f"{directory}/manifest.json is missing or unreadable"
    for name, recorded in manifest.files.items():
        path = directory / name
        try:
            status = path.stat()
        except OSError:
            debug.handled()
            return f"{path} is missing"
        if status.st_size != recorded.size:
            return f"{path} has {status.st_size} bytes, {recorded.size} were written"
        if status.st_mtime_ns != recorded.mtime_ns and file_digest(path) != recorded.sha256:
            return f"{path} does not have the contents that were written"
    return None


def built(layer: spec.Layer, root: Path | None = None) -> Path | None:
    """The folder of a layer's last build from today's sources, None without one that is whole."""
    if layer.is_disk:
        folder = image_directory(layer.name, root)
        return folder if damage(folder) is None else None
    stem = layer_directory(layer, root)
    return max(stem.parent.glob(f"{stem.name}-*"), default=None)


def layer_directory(layer: spec.Layer, root: Path | None = None) -> Path:
    """What the folders of a layer's builds begin with."""
    return (root or cache_root()) / "layers" / f"{layer.name}-{layer.key()[:12]}"


def to_build(layers: Iterable[spec.Layer], root: Path, *, fresh: bool = False) -> list[spec.Layer]:
    """The layers that a build of these has to make, each after those below it; `fresh`: those in the cache too."""
    found: dict[str, spec.Layer] = {}
    for layer in layers:
        if fresh or built(layer, root) is None:
            found |= {below.name: below for below in to_build(layer.below.values(), root, fresh=fresh)}
            found[layer.name] = layer
    return list(found.values())


def seconds(root: Path | None = None) -> dict[str, float]:
    """What each part of a build took the last time on this host; empty before the first."""
    try:
        found = json.loads(((root or cache_root()) / _SECONDS).read_text())
        return {str(part): float(took) for part, took in found.items()}
    except OSError, ValueError, AttributeError, TypeError:
        debug.handled()
        return {}


def learn_seconds(took: Mapping[str, float], root: Path) -> None:
    """Keep them for the next estimate."""
    document = {**seconds(root), **{part: round(value, 1) for part, value in took.items()}}
    (root / _SECONDS).write_text(json.dumps(document, indent=1) + "\n")


def note_use(path: Path) -> None:
    """An image's directory or a layer is in use today: `unused` goes by that."""
    with debug.ignoring(PermissionError):  # a cache of another user's
        os.utime(path)


def pin(tree: Path, user: Path) -> None:
    """Keep the layer or image that has this `root/` or file for as long as the path `user` exists. Raises OSError."""
    users = tree.parent / "users"
    users.mkdir(exist_ok=True)
    with debug.ignoring(FileExistsError):
        (users / hashlib.sha256(bytes(user)).hexdigest()[:16]).symlink_to(user)


def for_import(trees: Iterable[Path], user: Path) -> dict[Path, Path]:
    """For each of another host's trees its path here, in a new folder that no build looks into. `user` pins them."""
    found = {}
    for tree in trees:
        (folder := cache_root() / _IMPORTED).mkdir(parents=True, exist_ok=True, mode=0o700)
        found[tree] = Path(tempfile.mkdtemp(dir=folder), tree.parent.name, tree.name)
        found[tree].parent.mkdir()
        pin(found[tree], user)
    return found


def release_imported() -> None:
    """Delete the imported trees that no stack or snapshot needs any more. One without a pin is just being made."""
    with debug.ignoring(PermissionError):  # a cache of another user's
        for folder in (cache_root() / _IMPORTED).glob("*"):
            if (users := list(folder.glob("*/users/*"))) and not any(user.exists() for user in users):
                for path in (*folder.glob("*/root"), folder):  # the pins go last
                    shutil.rmtree(path, ignore_errors=True)


def unused(root: Path) -> list[Path]:
    """The images and layers that nothing has used for two weeks, and that no stack or snapshot needs."""
    oldest = time.time() - _KEPT * 86400
    return [
        path
        for path in (*root.glob("images/*"), *root.glob("layers/*"))
        if path.stat().st_mtime < oldest and not any(user.exists() for user in path.glob("users/*"))
    ]


def file_digest(path: Path) -> str:
    """SHA-256 of a file, hex."""
    with path.open("rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()


def _record(path: Path) -> Recorded:
    status = path.stat()
    return Recorded(status.st_size, status.st_mtime_ns, file_digest(path))
