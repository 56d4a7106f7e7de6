"""Keeps VMs: their RAM is written to files, and their disks are frozen as layers under new overlays."""

from __future__ import annotations

import os
from collections.abc import Iterable, Iterator
from pathlib import Path

from halab.errors import HalabError
from halab.screen import text
from halab.snapshot import guests, resuming, store
from halab.snapshot.live import Live, pool_folder
from halab.snapshot.manifest import Manifest
from halab.snapshot.site import Site
from halab.snapshot.storage import disks
from halab.snapshot.transfer import vetting
from halab.stack import intent
from halab.stack.connection import connected
from halab.stack.intent import Intent, Phase

_MIB = 1024**2


class ByMemory:
    nodes_noun = "VMs"
    resumes = True

    def most_bytes(self, draft: Manifest, pool: Path) -> int:
        return draft.memory * _MIB

    def capture(self, site: Site, live: Live, draft: Manifest, folder: Path) -> None:
        workspace = site.workspace
        nodes = draft.nodes("running", "paused")
        running = draft.nodes("running")
        if draft.well:  # Another host may have to boot an exported snapshot from its disks.
            connected(workspace, lambda connection: guests.sync(connection, nodes))

        def reached(phase: Phase) -> None:
            intent.note(workspace.paths, Intent("save", str(folder), phase, draft.layers))

        (folder / "ram").mkdir(mode=0o700)
        _reserve_room(folder, resuming.reserve_size(draft))
        store.need(folder, intent.file(workspace.paths))
        reached(Phase.SAVING)
        with resuming.undone_on_failure(site):
            with site.step("fencing held off, all VMs suspended"):
                site.backend.fence.hold()
                live.suspend(running)
            with site.step(f"RAM of {len(nodes)} VMs written"):
                live.save_ram(folder / "ram", nodes)
            with site.step("disks frozen"):
                pool_in_libvirt = pool_folder(draft.pool)
                reached(Phase.FREEZING)
                for disk, layer in draft.layers.items():
                    disks.freeze(live.here(pool_in_libvirt), pool_in_libvirt, disk, layer)
                reached(Phase.RETURNING)
            with site.step("VMs back and resumed"):
                live.load_ram(folder / "ram", nodes)
                reached(Phase.RESUMING)
                live.resume(running)
            resuming.awake(site, running)
        (folder / resuming.RESERVE).unlink()

    def fill_pool(self, manifest: Manifest, folder: Path, pool: Path) -> None:
        disks.fill(pool, pool_folder(manifest.pool), folder / "pool", manifest.layers)

    def vet(self, manifest: Manifest, folder: Path) -> Iterable[str]:
        vetting.machines(folder, manifest)
        return ()

    def describe(self, manifest: Manifest) -> Iterator[str]:
        host = manifest.host
        processor = f", {host.cpu}" if host.cpu else ""
        yield f"to be resumed under {host.domain_type}, QEMU {host.qemu}, {host.hypervisor} hypervisor{processor}"
        for node, guest in manifest.guests.items():
            layers = ", ".join(manifest.layers[disk] for disk in guest.disks)
            ram = manifest.files.get(f"ram/{node}.save")
            size = text.size(ram.size) if ram else "off"
            yield f"{node:<14} {guest.ip:<15} RAM {size:>7}  {layers}"


def _reserve_room(folder: Path, size: int) -> None:
    try:
        with (folder / resuming.RESERVE).open("wb") as file:
            os.posix_fallocate(file.fileno(), 0, size)
    except OSError as error:
        raise HalabError(f"{folder}: {error.strerror}; ./halab snapshot prune makes room") from None
