"""The image of a node: a disk and a kernel for a VM, or a root tree for a container. Pure."""

from __future__ import annotations

from dataclasses import dataclass
from pathlib import Path


@dataclass(frozen=True, slots=True)
class ImageFile:
    """A file of an image. Its SHA-256, in hex, identifies it wherever it lies."""

    path: Path
    digest: str


@dataclass(frozen=True, slots=True)
class Image:
    """A qcow2 root filesystem, and the kernel and initrd that boot it directly."""

    disk: ImageFile
    kernel: ImageFile
    initrd: ImageFile

    @property
    def files(self) -> tuple[ImageFile, ImageFile, ImageFile]:
        return self.disk, self.kernel, self.initrd

    @property
    def path(self) -> Path:
        """The file that the cache must keep while a cloud uses the image."""
        return self.disk.path

    @property
    def identity(self) -> tuple[str, ...]:
        """Two images have the same identity exactly if changing from one to the other rebuilds no node."""
        return tuple(file.digest for file in self.files)

    @property
    def build_name(self) -> str:
        """Tells this build from others of the same image, and can be part of a file's name."""
        return self.disk.digest[:12]

    @property
    def label(self) -> str:
        """How a measurement names this build."""
        return f"sha256:{self.build_name}"

    def uploads(self, name: str) -> dict[str, tuple[ImageFile, str]]:
        """Each file with its format, by the name of the resource that uploads it. `name` is the image's."""
        files = ((name, self.disk, "qcow2"), ("kernel", self.kernel, "raw"), ("initrd", self.initrd, "raw"))
        return {f"{what}-{file.digest[:12]}": (file, format_) for what, file, format_ in files}


@dataclass(frozen=True, slots=True)
class Tree:
    """A root filesystem as a folder, whose content never changes. It has the same properties as an `Image`."""

    folder: Path

    @property
    def path(self) -> Path:
        return self.folder

    @property
    def identity(self) -> tuple[str, ...]:
        return (str(self.folder),)

    @property
    def build_name(self) -> str:
        return self.folder.parent.name

    @property
    def label(self) -> str:
        return self.build_name

    def uploads(self, name: str) -> dict[str, tuple[ImageFile, str]]:
        """None, because containers read their tree where it is."""
        return {}


#: Images by their names, such as "controller".
Images = dict[str, Image | Tree]
