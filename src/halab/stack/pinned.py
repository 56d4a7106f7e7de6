"""The images that a cloud keeps. Neither a rebuilt nor an expired cache changes them; `./halab image update` does.

They are recorded in the stack's `images.json`. Where that lacks an image, as in an older cloud, the stack's state tells
which image its nodes run on.
"""

from __future__ import annotations

import json
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from halab import debug
from halab.backend import images, inventory
from halab.backend.deployed import Deployed
from halab.backend.hypervisor import Paths
from halab.backend.images import ImageFormat
from halab.components.model.images import Image, ImageFile, Images, Tree
from halab.components.model.topology import Topology
from halab.errors import RefusedError
from halab.host.files import write_json
from halab.image import cache, spec
from halab.stack.record import IMAGES


def names(topology: Topology) -> list[str]:
    """The names of the images that the cloud's nodes use."""
    return sorted({node.image for node in topology.nodes})


def unpinned_layers(topology: Topology, pinned: Images, image_format: ImageFormat) -> dict[str, spec.Layer]:
    """For each image that the cloud uses and has not pinned, by name: the layer that its nodes would get today."""
    return {name: image_format.layer(name) for name in names(topology) if name not in pinned}


def release_layers(topology: Topology) -> dict[str, spec.Layer]:
    """The layer with the build of OpenStack that the nodes need beside their images, by its name; most need none."""
    stack = topology.stack
    if stack.build == stack.history[0]:
        return {}
    layer = spec.release(stack.build)
    return {layer.name: layer}


def select(
    topology: Topology, paths: Paths, deployed: Deployed, image_format: ImageFormat, *, preview: bool = False
) -> Images:
    """An image for each name that the nodes use: the one that the cloud keeps, or else the newest.

    Raises RefusedError for an image that is not built. A `preview` gets a placeholder for it instead.
    """
    selected = kept(topology, paths, deployed, image_format)
    for name in names(topology):
        image = selected.get(name) or image_format.newest(name)
        if image is None and not preview:
            command = f"./halab image build --stack {paths.stack}{image_format.build_option}"
            raise RefusedError(f"image {name}: not built for these package lists: run {command}")
        selected[name] = image or image_format.placeholder(name)
    return selected


def kept(topology: Topology, paths: Paths, deployed: Deployed, image_format: ImageFormat) -> Images:
    """The images that the cloud has pinned; none before it has nodes. Raises RefusedError if one was deleted."""
    if not deployed.disks:
        return {}
    pool = inventory.pool_folder(paths.backend_name(deployed.uri), paths, topology)
    pinned = {name: image for name, image in recorded(paths).items() if image_format.includes(image)}
    if unrecorded := set(names(topology)) - pinned.keys():
        pinned |= image_format.in_use(deployed, pool, unrecorded)
    located = {}
    for name in names(topology):
        if name not in pinned:
            continue
        image = images.located(pinned[name], deployed, pool)
        if image is None:
            raise RefusedError(
                f"{paths.stack}: its image {name} was deleted from {cache.cache_root()}; nothing was changed; "
                f"./halab image update {name} --stack {paths.stack} uses the current image, which rebuilds its nodes"
            )
        located[name] = image
    return located


def record(paths: Paths, pinned: Mapping[str, Image | Tree]) -> None:
    """Write `images.json`, and keep the cache from deleting these images."""
    entries = {name: _as_json(image) for name, image in pinned.items()}
    write_json(paths.root / IMAGES, {"version": 1, "images": entries})
    for image in pinned.values():
        if image.path.is_relative_to(cache.cache_root()):
            with debug.ignoring(PermissionError):  # It is another user's cache, and VMs have a copy in their pool.
                cache.pin(image.path, paths.root)


def recorded(paths: Paths) -> Images:
    """The content of `images.json`. A damaged file counts as empty, since the state knows the images too."""
    try:
        entries = json.loads((paths.root / IMAGES).read_text())["images"]
        return {name: _from_json(entry) for name, entry in entries.items()}
    except OSError, ValueError, KeyError, TypeError, AttributeError:
        debug.handled()
        return {}


def adopt(topology: Topology, paths: Paths, deployed: Deployed, image_format: ImageFormat) -> None:
    """Pin the images that the nodes run on, whatever was recorded. Raises RefusedError as `kept` does."""
    (paths.root / IMAGES).unlink(missing_ok=True)
    if in_use := kept(topology, paths, deployed, image_format):
        record(paths, in_use)


def label(name: str, image: Image | Tree | None) -> str:
    """How a measurement names the image: by the key of today's sources, or by the earlier build that is pinned."""
    if image is None or images.is_newest(name, image):
        return spec.image_key(name)[:12]
    return image.label


def outdated(stack: str, pinned: Mapping[str, Image | Tree]) -> list[str]:
    """A line for the user if today's sources would give other images than these; otherwise no line."""
    older = [name for name, image in pinned.items() if not images.is_newest(name, image)]
    if not older:
        return []
    return [f"{stack} keeps its images {', '.join(older)}; ./halab image update --stack {stack} switches to newer ones"]


def _as_json(image: Image | Tree) -> dict[str, Any]:
    if isinstance(image, Tree):
        return {"tree": str(image.folder)}
    return {"files": [{"path": str(file.path), "sha256": file.digest} for file in image.files]}


def _from_json(entry: Mapping[str, Any]) -> Image | Tree:
    if "tree" in entry:
        return Tree(Path(entry["tree"]))
    return Image(*(ImageFile(Path(file["path"]), file["sha256"]) for file in entry["files"]))
