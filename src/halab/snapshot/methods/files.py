"""Keeps containers: the files that each has written over its image go into one archive."""

from __future__ import annotations

import shutil
import tarfile
from collections.abc import Iterable, Iterator
from pathlib import Path

from halab.host.capacity import free, occupied
from halab.snapshot import guests, resuming, store
from halab.snapshot.live import Live, pool_folder
from halab.snapshot.manifest import Manifest
from halab.snapshot.site import Site
from halab.snapshot.storage import folders
from halab.snapshot.transfer import vetting
from halab.snapshot.transfer.unpack import ForeignError, Unpacker
from halab.stack import intent
from halab.stack.connection import connected
from halab.stack.intent import Intent, Phase


class ByFiles:
    nodes_noun = "containers"
    resumes = False

    def most_bytes(self, draft: Manifest, pool: Path) -> int:
        return occupied(pool)

    def capture(self, site: Site, live: Live, draft: Manifest, folder: Path) -> None:
        paths = site.workspace.paths
        nodes = draft.nodes("running")
        if draft.well:
            connected(site.workspace, guests.checkpoint)
        store.need(folder, intent.file(paths))
        # Nothing of the cloud changes, so whoever finds this save interrupted only has to resume the nodes.
        intent.note(paths, Intent("save", str(folder), Phase.RESUMING, {}))
        with resuming.undone_on_failure(site):
            with site.step(f"{len(nodes)} containers frozen, their files copied, resumed"):
                site.backend.fence.hold()
                live.suspend(nodes)
                folders.pack(live.here(pool_folder(draft.pool)), folder / "pool")
                live.resume(nodes)
            resuming.awake(site, nodes)

    def fill_pool(self, manifest: Manifest, folder: Path, pool: Path) -> None:
        folders.fill(pool, folder / "pool")

    def vet(self, manifest: Manifest, folder: Path) -> Iterable[str]:
        """A restore trusts the archives, so they are unpacked with care and written again by this host."""
        scratch = folder / ".nodes"
        for archive in folder.glob("pool/*.tar"):
            unpacked = scratch / archive.stem
            _unpack(archive, unpacked, most_bytes=free(folder))
            if not archive.stem.endswith("-shared"):
                vetting.container(unpacked)
        if not scratch.exists():
            raise ForeignError("the files of its containers are missing")
        folders.pack(scratch, folder / "pool")
        shutil.rmtree(scratch)
        return manifest.files

    def describe(self, manifest: Manifest) -> Iterator[str]:
        images = sorted(str(image) for image in folders.images(manifest))
        yield f"containers, to be booted on {', '.join(images)}"


def _unpack(archive: Path, folder: Path, *, most_bytes: int) -> None:
    folder.mkdir(parents=True)
    with tarfile.open(archive, "r:") as tar:
        unpacker = Unpacker(tar, {".": folder}, most_bytes)
        for member in tar:
            if member.name != ".":
                unpacker.add(member)
        unpacker.finish()
    folder.chmod(0o755)
