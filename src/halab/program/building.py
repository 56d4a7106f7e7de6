"""Builds the images that a plain `pulumi up` lacks, with their progress in Pulumi's display."""

from __future__ import annotations

from halab import image
from halab.backend.deployed import Deployed
from halab.backend.interface import Backend
from halab.components.runtime import invocation
from halab.errors import RefusedError
from halab.image import cache, spec
from halab.stack import pinned

#: A layer's progress is shown in steps of so many percent: without a terminal, each is a line.
_STEP = 20


def missing(backend: Backend, deployed: Deployed) -> dict[str, spec.Layer]:
    """The layers that have to be built for the cloud, by the names of their images."""
    kept = pinned.kept(backend.topology, backend.paths, deployed, backend.kind.images)
    layers = pinned.unpinned_layers(backend.topology, kept, backend.kind.images)
    layers |= pinned.release_layers(backend.topology)
    return {name: layer for name, layer in layers.items() if cache.built(layer) is None}


def build(stack: str, layers: dict[str, spec.Layer]) -> None:
    """Raises RefusedError."""
    show = invocation.progress()
    shown: dict[str, int] = {}

    def report(progress: image.Progress) -> None:
        percent = int(100 * progress.done) // _STEP * _STEP
        if shown.get(progress.layer) != percent:
            shown[progress.layer] = percent
            show(f"image {progress.layer}: {percent} %, {progress.text}")

    show(f"building the images {', '.join(layers)}, once for this host")
    try:
        image.build(list(layers.values()), report)
    except image.ImageBuildError as error:
        raise RefusedError(f"{stack}: {error}") from None
