"""Lets a cloud run again after a save, whether that has finished, failed or was killed."""

from __future__ import annotations

import shutil
from collections.abc import Collection, Iterator
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path

from halab.snapshot import guests
from halab.snapshot.live import Live, pool_folder
from halab.snapshot.live import disks as disks_of
from halab.snapshot.manifest import Manifest
from halab.snapshot.site import Site
from halab.snapshot.storage import disks, ram
from halab.stack import intent
from halab.stack.connection import connected
from halab.stack.intent import Intent, Phase

#: A file in the snapshot's folder. If the disk fills up, deleting it makes room for the overlays that the VMs need.
RESERVE = ".reserve"
_MIB = 1024**2


def reserve_size(draft: Manifest) -> int:
    return (1 + len(draft.layers)) * _MIB


@contextmanager
def undone_on_failure(site: Site) -> Iterator[None]:
    """After the block no save is under way: it has finished, or it was undone."""
    paths = site.workspace.paths
    try:
        yield
    except BaseException as error:
        if unfinished := intent.read(paths):
            _make_room(Path(unfinished.folder))
        site.warn(f"{error or 'interrupted'}: resuming the nodes")
        site.start()  # The failure may have been the death of libvirtd.
        with site.live() as live:
            undo(site, live)
        raise
    intent.forget(paths)


def awake(site: Site, nodes: Collection[str]) -> None:
    """After the nodes were resumed: set their clocks, then turn fencing on."""
    if site.backend.kind.has_own_kernel:
        with site.step("clocks set"):
            for problem in connected(site.workspace, lambda connection: guests.set_clocks(connection, nodes)):
                site.warn(problem)
    with site.step("fencing on"):
        site.release_fence()


def undo(site: Site, live: Live) -> None:
    """Resume the nodes after an interrupted save, from their RAM if it is intact, and delete the partial snapshot.

    It follows the intent on disk, and may itself be interrupted and repeated.
    """
    paths = site.workspace.paths
    unfinished = intent.read(paths)
    if unfinished is None:
        return
    _make_room(Path(unfinished.folder))
    site.backend.fence.hold()
    live.abandon_jobs()
    if unfinished.phase in (Phase.FREEZING, Phase.RETURNING):
        _renew_overlays(live, unfinished)
    if unfinished.phase is not Phase.RESUMING:
        with site.step("VMs back from their RAM"):
            folder = Path(unfinished.folder) / "ram"
            live.load_ram(folder, [node for node in _nodes_in(live, "off") if ram.is_whole(ram.image(folder, node))])
        intent.note(paths, replace(unfinished, phase=Phase.RESUMING))
    paused = _nodes_in(live, "paused")
    off = _nodes_in(live, "off")
    if off:
        site.warn(f"the RAM of {', '.join(off)} is lost: booting from disk")
    with site.step("VMs resumed"):
        live.resume(paused)
        live.start(off)
    awake(site, paused)
    intent.forget(paths)
    shutil.rmtree(unfinished.folder, ignore_errors=True)


def _renew_overlays(live: Live, unfinished: Intent) -> None:
    """Stop the half-loaded VMs, and give every disk an empty overlay, which matches the saved RAM.

    No VM has run since that was saved, so nothing is lost.
    """
    nodes = live.states()
    live.clear(nodes)
    pool_in_libvirt = pool_folder(live.pool())
    pool = live.here(pool_in_libvirt)
    for node in nodes:
        for disk in disks_of(live.definition(node), pool_in_libvirt):
            disks.freeze(pool, pool_in_libvirt, disk, unfinished.layers[disk])
            disks.overlay(pool, pool_in_libvirt, disk, unfinished.layers[disk])


def _nodes_in(live: Live, wanted_state: str) -> list[str]:
    return [node for node, state in live.states().items() if state == wanted_state]


def _make_room(folder: Path) -> None:
    """Delete the parts of a failed save that resuming does not need: the disk may be full."""
    for path in (folder / RESERVE, *folder.glob("pool/*.tar")):
        path.unlink(missing_ok=True)
