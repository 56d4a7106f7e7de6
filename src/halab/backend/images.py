"""The two formats of a node's image: a root tree for containers, and a disk with its kernel for VMs.

An image has a name, such as `controller`. The cache may hold several builds of it.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Protocol

from halab.backend.deployed import Deployed, properties
from halab.components.model.images import Image, ImageFile, Tree
from halab.components.variant.releases import split_image
from halab.debug import ignoring
from halab.image import cache, spec

#: Finds the path of a container's tree, and the image's name, in the stylesheet of its domain.
_TREE = re.compile(r'name="image">([^<]*/([a-z0-9.-]+)-root-[0-9a-f]{12}-[^/]+/root)<')
#: The name of an uploaded file's volume ends in the first digits of its digest.
_VOLUME = re.compile(r"(.+)-([0-9a-f]{12})\.(?:qcow2|raw)")


class ImageFormat(Protocol):
    """How images of one format are built and found. `pool` is the folder of the cloud's libvirt pool."""

    @property
    def build_option(self) -> str:
        """What `./halab image build` needs on its command line to build this format."""

    def layer(self, name: str) -> spec.Layer:
        """The top layer of the image, as today's sources define it."""

    def cache_folder(self, name: str, root: Path | None = None) -> Path:
        """Where the cache has that layer, or will have it."""

    def damage(self, name: str, root: Path | None = None) -> str | None:
        """What is wrong with a build that the cache has; None if it is intact or absent."""

    def newest(self, name: str) -> Image | Tree | None:
        """The last build from today's sources, if there is one."""

    def placeholder(self, name: str) -> Image | Tree:
        """Stands for an image that is not built yet, in a preview."""

    def includes(self, image: Image | Tree) -> bool:
        """Whether the image has this format."""

    def in_use(self, deployed: Deployed, pool: Path, names: Collection[str]) -> dict[str, Image | Tree]:
        """The images of these names that the deployed nodes run on, as far as the state tells."""


@dataclass(frozen=True, slots=True)
class RootTrees:
    build_option = ""

    def layer(self, name: str) -> spec.Layer:
        return spec.root(name)

    def cache_folder(self, name: str, root: Path | None = None) -> Path:
        return cache.layer_directory(self.layer(name), root)

    def damage(self, name: str, root: Path | None = None) -> str | None:
        return None  # A tree has no checksums.

    def newest(self, name: str) -> Tree | None:
        folder = cache.built(self.layer(name))
        return Tree(folder / "root") if folder else None

    def placeholder(self, name: str) -> Tree:
        return Tree(self.cache_folder(name) / "root")

    def includes(self, image: Image | Tree) -> bool:
        return isinstance(image, Tree)

    def in_use(self, deployed: Deployed, pool: Path, names: Collection[str]) -> dict[str, Image | Tree]:
        trees: dict[str, Image | Tree] = {}
        for domain in deployed.domains.values():
            stylesheet = (properties(domain).get("xml") or {}).get("xslt")
            match = _TREE.search(str(stylesheet))
            if match and match[2] in names:
                trees.setdefault(match[2], Tree(Path(match[1])))
        return trees


@dataclass(frozen=True, slots=True)
class Disks:
    """Some images have a second disk for `emulated` VMs, with a guest kernel that boots faster under emulation."""

    emulated: bool
    build_option = " --disks"

    def cached_name(self, name: str) -> str:
        plain, build = split_image(name)
        return build.of_image(spec.EMULATED.get(plain, plain)) if self.emulated else name

    def layer(self, name: str) -> spec.Layer:
        return spec.disk(self.cached_name(name))

    def cache_folder(self, name: str, root: Path | None = None) -> Path:
        return cache.image_directory(self.cached_name(name), root)

    def damage(self, name: str, root: Path | None = None) -> str | None:
        folder = self.cache_folder(name, root)
        return cache.damage(folder) if folder.exists() else None

    def newest(self, name: str) -> Image | None:
        folder = cache.built(self.layer(name))
        manifest = cache.read_manifest(folder) if folder else None
        if folder is None or manifest is None:
            return None
        return Image(*(ImageFile(folder / file, manifest.files[file].sha256) for file in cache.FILES))

    def placeholder(self, name: str) -> Image:
        folder = self.cache_folder(name)
        key = spec.image_key(self.cached_name(name))
        return Image(*(ImageFile(folder / file, f"{key}-not-built-{file}") for file in cache.FILES))

    def includes(self, image: Image | Tree) -> bool:
        return isinstance(image, Image)

    def in_use(self, deployed: Deployed, pool: Path, names: Collection[str]) -> dict[str, Image | Tree]:
        images: dict[str, Image | Tree] = {}
        for volumes in _boot_volumes(deployed):
            name = volumes[0][1].removeprefix(f"{pool.name}-")
            if name not in names or name in images:
                continue
            disk, kernel, initrd = (_uploaded_file(volume[2], pool / volume[0]) for volume in volumes)
            if disk and kernel and initrd:
                images[name] = Image(disk, kernel, initrd)
        return images


def is_newest(name: str, image: Image | Tree) -> bool:
    """Whether a change to the last build from today's sources would rebuild no node."""
    formats: tuple[ImageFormat, ...] = (RootTrees(), Disks(emulated=False), Disks(emulated=True))
    builds = (candidate.newest(name) for candidate in formats if candidate.includes(image))
    return any(build is not None and build.identity == image.identity for build in builds)


def located(image: Image | Tree, deployed: Deployed, pool: Path) -> Image | Tree | None:
    """The image with the paths that have its content now, or None if that was deleted.

    A rebuild puts other content at a disk's recorded path, but the cloud's pool has a copy of the old.
    """
    if isinstance(image, Tree):
        with ignoring(PermissionError):  # Only root may look into a layer.
            if not image.folder.exists():
                return None
        return image
    disk, kernel, initrd = (_cached_file(file.digest) or _copy_in_pool(file, deployed, pool) for file in image.files)
    return Image(disk, kernel, initrd) if disk and kernel and initrd else None


def _boot_volumes(deployed: Deployed) -> Iterator[list[re.Match[str]]]:
    """For each VM, the parsed names of the volumes with its base disk, its kernel and its initrd."""
    names = {resource.get("id"): str(properties(resource).get("name")) for resource in deployed.resources}
    disks = deployed.disks
    for node, domain in deployed.domains.items():
        boot = properties(domain)
        ids = (properties(disks.get(node, {})).get("baseVolumeId"), boot.get("kernel"), boot.get("initrd"))
        matches = (_VOLUME.fullmatch(names.get(volume_id, "")) for volume_id in ids if volume_id)
        volumes = [match for match in matches if match]
        if len(volumes) == len(ids):
            yield volumes


def _uploaded_file(digest_start: str, copy: Path) -> ImageFile | None:
    """The file whose digest begins like this: from the cache if that still has it, otherwise the pool's `copy`."""
    if file := _cached_file(digest_start):
        return file
    with ignoring(OSError):
        digest = cache.file_digest(copy)
        if digest.startswith(digest_start):
            return ImageFile(copy, digest)
    return None


def _cached_file(digest_start: str) -> ImageFile | None:
    """The file of an undamaged image in the cache whose digest begins like this."""
    for folder in sorted((cache.cache_root() / "images").glob("*")):
        manifest = cache.read_manifest(folder)
        if manifest is None:
            continue
        for name, file in manifest.files.items():
            if file.sha256.startswith(digest_start) and cache.damage(folder) is None:
                return ImageFile(folder / name, file.sha256)
    return None


def _copy_in_pool(file: ImageFile, deployed: Deployed, pool: Path) -> ImageFile | None:
    for volume in sorted(deployed.volumes):
        if f"-{file.digest[:12]}." in volume:
            return ImageFile(pool / volume, file.digest)
    return None
