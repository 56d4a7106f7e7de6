"""The images that a stack keeps. Neither a rebuilt nor an expired cache changes them; `./halab image update` does.

They are recorded in the stack's `images.json`. Where that lacks an image, as in an older cloud, the stack's
state tells which image its nodes run on.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any

from halab.components.images import Image, ImageFile, Tree
from halab.components.topology import Topology
from halab.embedded.hypervisor.paths import INSIDE_POOL
from halab.errors import RefusedError
from halab.image import cache, spec
from halab.stack import nodes
from halab.stack.deployed import Deployed, properties
from halab.stack.record import IMAGES
from halab.stack.workspace import Workspace, write_json

Images = dict[str, Image | Tree]
_TREE = re.compile(r'name="image">([^<]*/([a-z-]+)-root-[0-9a-f]{12}-[^/]+/root)<')
_VOLUME = re.compile(r"(.+)-([0-9a-f]{12})\.(?:qcow2|raw)")


def names(topology: Topology) -> list[str]:
    return sorted({node.image for node in topology.nodes})


def source(workspace: Workspace, name: str, *, containers: bool) -> str:
    """The name under which the cache has an image for the stack's kind of node."""
    emulated = name in spec.EMULATED and not containers and nodes.expected(workspace) != nodes.KVM
    return spec.EMULATED[name] if emulated else name


def layer(workspace: Workspace, name: str, *, containers: bool) -> spec.Layer:
    """The layer that the stack's nodes of that image would get today."""
    return spec.top(source(workspace, name, containers=containers), containers=containers)


def unpinned_layers(workspace: Workspace, pinned: Images, *, containers: bool) -> dict[str, spec.Layer]:
    """By name, the layer of each image that the stack uses and has not pinned."""
    unpinned = [name for name in names(workspace.topology) if name not in pinned]
    return {name: layer(workspace, name, containers=containers) for name in unpinned}


def newest(name: str, *, containers: bool) -> Image | Tree | None:
    """The cache's last build from today's sources, None without one."""
    folder = cache.built(spec.top(name, containers=containers))
    if folder and containers:
        return Tree(folder / "root")
    if folder and (manifest := cache.read_manifest(folder)):
        return Image(*(ImageFile(folder / file, manifest.files[file].sha256) for file in cache.FILES))
    return None


def _placeholder(name: str, *, containers: bool) -> Image | Tree:
    if containers:
        return Tree(cache.layer_directory(spec.root(name)) / "root")
    folder, pending = cache.image_directory(name), f"{spec.image_key(name)}-not-built"
    return Image(*(ImageFile(folder / file, f"{pending}-{file}") for file in cache.FILES))


def select(workspace: Workspace, deployed: Deployed, *, containers: bool, preview: bool = False) -> Images:
    """An image for each name that the stack's nodes use: the one it keeps, else the newest.

    A preview does without images that are not built. Raises RefusedError.
    """
    found = kept(workspace, deployed, containers=containers)
    for name in names(workspace.topology):
        cached = source(workspace, name, containers=containers)
        image = found.get(name) or newest(cached, containers=containers)
        if image is None and not preview:
            build = f"./halab image build --stack {workspace.stack}{'' if containers else ' --disks'}"
            raise RefusedError(f"image {name}: not built for these package lists: run {build}")
        found[name] = image or _placeholder(cached, containers=containers)
    return found


def kept(workspace: Workspace, deployed: Deployed, *, containers: bool) -> Images:
    """The images that the stack has pinned. Raises RefusedError for an image that no longer exists."""
    if not deployed.disks:
        return {}
    wanted, kind = names(workspace.topology), Tree if containers else Image
    found: Images = {name: image for name, image in recorded(workspace).items() if isinstance(image, kind)}
    if missing := set(wanted) - found.keys():
        for name, running in _trees(deployed) if containers else _disks(workspace, deployed, missing):
            found.setdefault(name, running)
    return {name: _located(workspace, deployed, name, found[name]) for name in wanted if name in found}


def record(workspace: Workspace, images: Mapping[str, Image | Tree]) -> None:
    """Pin these images, for the stack and in the cache."""
    write_json(_file(workspace), {"version": 1, "images": {name: _plain(image) for name, image in images.items()}})
    for image in images.values():
        path = image.folder if isinstance(image, Tree) else image.disk.path
        if path.is_relative_to(cache.cache_root()):
            with suppress(PermissionError):  # another user's cache; VMs have a copy in their pool
                cache.pin(path, workspace.paths.root)


def adopt(workspace: Workspace, *, containers: bool) -> None:
    """Pin the images that the nodes run on, whatever was recorded. Raises RefusedError as `kept` does."""
    _file(workspace).unlink(missing_ok=True)
    if found := kept(workspace, Deployed.of(workspace), containers=containers):
        record(workspace, found)


def _identity(image: Image | Tree) -> tuple[str, ...]:
    """Equal for two images exactly if changing between them rebuilds no node."""
    return (str(image.folder),) if isinstance(image, Tree) else tuple(file.digest for file in _files(image))


def is_newest(name: str, image: Image | Tree) -> bool:
    containers = isinstance(image, Tree)
    builds = (
        newest(cached, containers=containers)
        for cached in {name, name if containers else spec.EMULATED.get(name, name)}
    )
    return any(last is not None and _identity(last) == _identity(image) for last in builds)


def label(name: str, image: Image | Tree | None) -> str:
    """Names an image in measurements: by the key of today's sources, or by the earlier build that is pinned."""
    if image is None or is_newest(name, image):
        return spec.image_key(name)[:12]
    return image.folder.parent.name if isinstance(image, Tree) else f"sha256:{image.disk.digest[:12]}"


def outdated(workspace: Workspace, images: Mapping[str, Image | Tree]) -> list[str]:
    """A line for the user if the sources have changed, or the cache has other builds, since the stack got these."""
    older = [name for name, image in images.items() if not is_newest(name, image)]
    update = f"./halab image update --stack {workspace.stack}"
    return [f"{workspace.stack} keeps its images {', '.join(older)}; {update} switches to newer ones"] if older else []


def _file(workspace: Workspace) -> Path:
    return workspace.paths.root / IMAGES


def _files(image: Image) -> tuple[ImageFile, ImageFile, ImageFile]:
    return image.disk, image.kernel, image.initrd


def _plain(image: Image | Tree) -> dict[str, Any]:
    if isinstance(image, Tree):
        return {"tree": str(image.folder)}
    return {"files": [{"path": str(file.path), "sha256": file.digest} for file in _files(image)]}


def recorded(workspace: Workspace) -> Images:
    """Nothing from a damaged file: the state knows the images too."""
    try:
        return {
            name: Tree(Path(entry["tree"]))
            if "tree" in entry
            else Image(*(ImageFile(Path(file["path"]), file["sha256"]) for file in entry["files"]))
            for name, entry in json.loads(_file(workspace).read_text())["images"].items()
        }
    except (OSError, ValueError, KeyError, TypeError, AttributeError):
        return {}


def _trees(deployed: Deployed) -> Iterator[tuple[str, Tree]]:
    for domain in deployed.domains.values():
        if found := _TREE.search(str((properties(domain).get("xml") or {}).get("xslt"))):
            yield found[2], Tree(Path(found[1]))


def _disks(workspace: Workspace, deployed: Deployed, wanted: set[str]) -> Iterator[tuple[str, Image]]:
    """The state has only the first digits of each digest: the rest is in the cache, or follows from the pool's copy."""
    by_id = {item.get("id"): str(properties(item).get("name")) for item in deployed.resources}
    disks, prefix = deployed.disks, f"{workspace.topology.prefix}-"
    for node, domain in deployed.domains.items():
        boot = properties(domain)
        ids = (properties(disks.get(node, {})).get("baseVolumeId"), boot.get("kernel"), boot.get("initrd"))
        volumes = [_VOLUME.fullmatch(by_id.get(id_, "")) for id_ in ids if id_]
        if len(volumes) == 3 and volumes[0] and (name := volumes[0][1].removeprefix(prefix)) in wanted:
            files = [file for volume in volumes if volume and (file := _content(workspace, deployed, volume))]
            if len(files) == 3:
                wanted = wanted - {name}
                yield name, Image(*files)


def _content(workspace: Workspace, deployed: Deployed, volume: re.Match[str]) -> ImageFile | None:
    if file := _cached(volume[2]):
        return file
    copy = _pool(workspace, deployed) / volume[0]
    with suppress(OSError):
        if (digest := cache.file_digest(copy)).startswith(volume[2]):
            return ImageFile(copy, digest)
    return None


def _cached(digest: str) -> ImageFile | None:
    """A file of an undamaged image in the cache whose digest begins like this."""
    for folder in sorted((cache.cache_root() / "images").glob("*")):
        manifest = cache.read_manifest(folder)
        for name, file in manifest.files.items() if manifest else ():
            if file.sha256.startswith(digest) and cache.damage(folder) is None:
                return ImageFile(folder / name, file.sha256)
    return None


def _pool(workspace: Workspace, deployed: Deployed) -> Path:
    return (workspace.paths.pool if workspace.paths.serve(deployed.uri) else INSIDE_POOL) / workspace.topology.prefix


def _located(workspace: Workspace, deployed: Deployed, name: str, image: Image | Tree) -> Image | Tree:
    """The image with the paths where its content is now: a rebuild puts other content at the recorded path."""

    def gone() -> RefusedError:
        return RefusedError(
            f"{workspace.stack}: its image {name} was deleted from {cache.cache_root()}; nothing was changed; "
            f"./halab image update {name} --stack {workspace.stack} uses the current image, which rebuilds its nodes"
        )

    def locate(file: ImageFile) -> ImageFile:
        copies = (volume for volume in sorted(deployed.volumes) if f"-{file.digest[:12]}." in volume)
        in_pool = (ImageFile(_pool(workspace, deployed) / volume, file.digest) for volume in copies)
        if found := _cached(file.digest) or next(in_pool, None):
            return found
        raise gone()

    if isinstance(image, Image):
        return Image(*map(locate, _files(image)))
    with suppress(PermissionError):  # only root may look into a layer
        if not image.folder.exists():
            raise gone()
    return image
