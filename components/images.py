"""What a node boots or, as a container, has for its root; as the program is told of it. Pure."""

from __future__ import annotations

from dataclasses import dataclass
from pathlib import Path


@dataclass(frozen=True, slots=True)
class ImageFile:
    """A file and the SHA-256 of its content in hex; the digest is what identifies it, wherever it lies."""

    path: Path
    digest: str


@dataclass(frozen=True, slots=True)
class Image:
    """A qcow2 root filesystem, and the kernel and initrd that boot it directly."""

    disk: ImageFile
    kernel: ImageFile
    initrd: ImageFile

    def uploads(self, name: str) -> dict[str, tuple[ImageFile, str]]:
        """Each file with its format, by the name of the resource that uploads it. `name` is the image's."""
        files = ((name, self.disk, "qcow2"), ("kernel", self.kernel, "raw"), ("initrd", self.initrd, "raw"))
        return {f"{what}-{file.digest[:12]}": (file, format_) for what, file, format_ in files}


@dataclass(frozen=True, slots=True)
class Tree:
    """A root filesystem as a folder, whose content never changes."""

    folder: Path
