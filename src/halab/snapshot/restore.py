"""Restore a snapshot in place of a stack's cloud. VMs resume from their RAM; containers boot as after a power loss.

A fork is a restore into another stack, for which the state is rewritten.
"""

from __future__ import annotations

import asyncio
import re
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path

from halab.backend import fence_daemon
from halab.backend.hypervisor import FenceConfig, programs
from halab.embedded.engine.storage.lock import locked
from halab.errors import HalabError, RefusedError
from halab.host.equipment import own_tools
from halab.snapshot import guests, held, host, resuming, state, store
from halab.snapshot.live import Live, pool_folder, uuid_of
from halab.snapshot.manifest import DamagedError, Manifest
from halab.snapshot.methods import method_of
from halab.snapshot.site import Site
from halab.snapshot.storage import folders
from halab.snapshot.store import Snapshot
from halab.stack import intent, pinned
from halab.stack.connection import Connection, connected, undo
from halab.stack.intent import Intent, Phase
from halab.stack.keys import read_seed
from halab.stack.record import STOPPED
from halab.status import waiting


def restore(site: Site, snapshot: Snapshot, found: Manifest) -> None:
    """`found`: the result of `checked`. If it is interrupted, the next command repeats it."""
    with returning(site, snapshot, found):
        pass


@contextmanager
def returning(site: Site, snapshot: Snapshot, found: Manifest) -> Iterator[None]:
    """A restore at the end of the block, however that ends. Meanwhile the snapshot cannot be evicted."""
    with locked(site.workspace.checkpoint, site.warn):
        store.need(snapshot.folder, intent.file(site.workspace.paths))
        intent.begin_restore(
            site.workspace.paths, Intent("restore", str(snapshot.folder), Phase.RETURNING, found.layers)
        )
        try:
            yield
        finally:
            _apply(site, snapshot, store.read(snapshot))


def checked(site: Site, snapshot: Snapshot) -> Manifest:
    """The manifest of a snapshot that is intact, fits this host, and can be decrypted. Raises a HalabError if not."""
    workspace = site.workspace
    found = store.read(snapshot)
    if found.cloud != workspace.topology.stack.cloud:
        raise RefusedError(
            f"snapshot {snapshot.name} is of the cloud {found.cloud}, whose names its nodes have, not of "
            f"{workspace.topology.stack.cloud}; ./halab fork {found.cloud} NAME makes a second one"
        )
    if found.imported and not site.backend.is_isolated:
        raise RefusedError(
            f"snapshot {snapshot.name} was imported, and needs the embedded hypervisor: first ./halab down --stack "
            f"{workspace.stack}"
        )
    own_tools.require()
    if _needs_hosts_packages(site, found):
        if programs.are_chosen(workspace.paths):
            raise RefusedError(
                f"snapshot {snapshot.name} needs the QEMU of this host's packages: first ./halab down --stack "
                f"{workspace.stack}"
            )
    elif (reason := _unresumable(site, found)) and not found.imported:
        raise RefusedError(f"snapshot {snapshot.name}: {reason}; ./halab up --fresh builds the cloud here")
    if gone := [image for image in folders.images(found) if not image.exists()]:
        raise DamagedError(f"snapshot {snapshot.name}: its image {gone[0]} is gone; run ./halab up --fresh")
    with site.step("checksums of all files compared"), ThreadPoolExecutor(1) as beside:
        opened = beside.submit(state.load, workspace, snapshot.folder)
        store.check(snapshot, found)
        opened.result()
    if (expired := read_seed(snapshot.folder / state.SEED).expires) < datetime.now(UTC):
        raise RefusedError(
            f"snapshot {snapshot.name}: its certificates expired on {expired:%Y-%m-%d}, so its services cannot start; "
            "./halab up --fresh builds a cloud whose certificates do not expire"
        )
    return found


def _unresumable(site: Site, found: Manifest) -> str | None:
    return host.differs(found.host, host.here(replace(site.backend, kind=found.kind)))


def _needs_hosts_packages(site: Site, found: Manifest) -> bool:
    return not found.imported and host.needs_hosts_packages(found.host, replace(site.backend, kind=found.kind))


def _for_boot(found: Manifest) -> Manifest:
    """With this QEMU's own version of the machine type: it may not know the exporting host's."""
    machine = re.compile(r"machine='pc-i440fx-[^']*'")
    defined = {node: replace(guest, xml=machine.sub("machine='pc'", guest.xml)) for node, guest in found.guests.items()}
    return replace(found, guests=defined)


def _apply(site: Site, snapshot: Snapshot, found: Manifest) -> None:
    """Idempotent: it may be interrupted anywhere, and repeated from its start."""
    workspace, nodes = site.workspace, found.nodes("running", "paused")
    if reason := found.imported and _unresumable(site, found):
        site.warn(f"{snapshot.name}: {reason}; its VMs boot from their disks, as after a power loss")
        found = _for_boot(found)
    if _needs_hosts_packages(site, found):
        programs.note(workspace.paths, own=False)
    method = method_of(found.kind)
    boots = not method.resumes or bool(reason)
    workspace.mark_touched()
    (workspace.paths.root / STOPPED).unlink(missing_ok=True)
    site.backend.fence.hold()
    site.start()
    with site.live() as live:
        with site.step("disks and definitions put in place"):
            live.clear(found.guests)
            undo.discard(workspace)
            workspace.note(cloud_id=uuid_of(found.pool))
            _objects(site, live, snapshot.folder, found)
            config = _state(site, snapshot.folder, found)
            site.follow_description()
            site.backend.connect_outside()
            held.put_back(site.workspace, found.record.get("held", {}))
        if boots:
            with site.step(f"{len(nodes)} {method.nodes_noun} started"):
                live.start(nodes)
                live.suspend(found.nodes("paused"))
        else:
            with site.step(f"RAM of {len(nodes)} VMs back"):
                live.load_ram(snapshot.folder / "ram", nodes)
            with site.step("all VMs resumed"):
                live.resume(found.nodes("running"))
    if not boots:
        _awake(site, found)
    # Clusters that boot start their fence devices first of all.
    with site.step("fencing on"):
        if config is not None:
            site.backend.fence.configure(config)
        site.release_fence()
    intent.forget(workspace.paths)
    snapshot.touch()
    if boots and found.well:
        with site.step("services started"):
            report = waiting.health(site.workspace, wait=True)
        if not report.serves:
            raise HalabError(f"{snapshot.name} is restored, but {waiting.summary(site.workspace.topology, report)}")
        if not report.healthy:
            site.warn(waiting.summary(site.workspace.topology, report))


def _objects(site: Site, live: Live, folder: Path, found: Manifest) -> None:
    """Disks, networks, pool and domains as they were defined."""
    pool = live.here(pool_folder(found.pool))
    fresh = not pool.exists()
    with ThreadPoolExecutor() as at_once:
        begun = [
            at_once.submit(method_of(found.kind).fill_pool, found, folder, pool),
            at_once.submit(live.define_networks, found.networks, site.backend.command_prefix()),
            at_once.submit(live.define_domains, {node: guest.xml for node, guest in found.guests.items()}),
        ]
    for future in begun:
        future.result()
    if fresh:
        # qemu walks through it as an unprivileged user
        pool.chmod(0o711)
    live.define_pool(found.pool)


def _state(site: Site, folder: Path, found: Manifest) -> FenceConfig | None:
    """Restore the stack's state, keys and record. Returns the configuration of its fence daemon."""
    workspace = site.workspace
    loaded = state.put_back(workspace, folder, state.Names(found.stack, found.root))
    pinned.adopt(workspace.as_deployed().topology, workspace.paths, workspace.resources(), found.kind.images)
    saved = {
        key: value for key, value in found.record.items() if key in ("engine", "fenced", "verified", "built", "nodes")
    }
    of_data = {key: found.record.get(key, {}) for key in ("guests", "baselines")}
    workspace.note(hypervisor=site.backend.name, **saved, **of_data)
    given = state.fencing(loaded)
    return fence_daemon.parse(given)[1] if given else None


def _awake(site: Site, found: Manifest) -> None:
    """Set the guests' clocks, and wait until their clusters have formed again."""

    async def wake(connection: Connection) -> list[str]:
        clocks = guests.set_clocks(connection, found.nodes("running"))
        return (await asyncio.gather(clocks, guests.wait_for_quorum(connection)))[0] if found.well else await clocks

    with site.step("clocks set, clusters quorate" if found.well else "clocks set"):
        problems = connected(site.workspace, wake)
    for problem in problems:
        site.warn(problem)


def settle(site: Site) -> Snapshot | None:
    """Undo an interrupted save, or repeat an interrupted restore and return its snapshot.

    Raises LockedError while the command that began it is alive.
    """
    if intent.read(site.workspace.paths) is None:
        return None
    with locked(site.workspace.checkpoint, site.warn):
        found = intent.read(site.workspace.paths)
        if found and found.op == "restore":
            snapshot = store.at(site.workspace.state, Path(found.folder))
            site.warn(f"a restore of {snapshot.folder.name} was interrupted: repeating it")
            _apply(site, snapshot, checked(site, snapshot))
            return snapshot
        if found:
            site.warn("a save was interrupted: resuming the cloud, and deleting the partial snapshot")
            site.backend.fence.hold()
            site.start()
            with site.live() as live:
                resuming.undo(site, live)
    return None
