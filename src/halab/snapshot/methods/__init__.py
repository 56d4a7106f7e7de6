"""The two ways to keep a cloud's nodes: VMs by their RAM and disks, and containers by the files that they wrote."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Protocol

from halab.backend.kinds import NodeKind
from halab.snapshot.live import Live
from halab.snapshot.manifest import Manifest
from halab.snapshot.methods.files import ByFiles
from halab.snapshot.methods.memory import ByMemory
from halab.snapshot.site import Site


class Method(Protocol):
    """In these methods, `folder` is the snapshot's, and `pool` the folder of the cloud's volumes."""

    #: What the display calls the nodes.
    nodes_noun: str
    #: Whether the nodes go on where they were. If not, they boot as after a power loss.
    resumes: bool

    def most_bytes(self, draft: Manifest, pool: Path) -> int:
        """How large the files can be that `capture` writes."""

    def capture(self, site: Site, live: Live, draft: Manifest, folder: Path) -> None:
        """Write the nodes into the folder while all are suspended. They run again afterwards, also after a failure."""

    def fill_pool(self, manifest: Manifest, folder: Path, pool: Path) -> None:
        """Replace the pool's content by the snapshot's."""

    def vet(self, manifest: Manifest, folder: Path) -> Iterable[str]:
        """Make the unpacked files of an import safe to restore. Returns those that this has rewritten.

        Raises ForeignError if they name anything of this host.
        """

    def describe(self, manifest: Manifest) -> Iterator[str]:
        """The lines of `snapshot show` about the nodes."""


def method_of(kind: NodeKind) -> Method:
    return ByMemory() if kind.has_own_kernel else ByFiles()
