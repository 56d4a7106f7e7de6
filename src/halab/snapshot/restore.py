"""Bring a saved cloud back: what runs of the stack goes, and the VMs are where they were when it was saved.

Containers boot from the files they had, as after a loss of all at once.

The same makes a fork: a snapshot of one stack brought back as another, whose state is rewritten to its name.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from datetime import UTC, datetime
from pathlib import Path

from halab.embedded.engine.lock import locked
from halab.embedded.hypervisor import FenceConfig
from halab.errors import HalabError, RefusedError
from halab.snapshot import disks, folders, guests, host, state, store
from halab.snapshot.live import Live, pool_folder, uuid_of
from halab.snapshot.manifest import DamagedError, Manifest
from halab.snapshot.site import Say, Site, Step
from halab.snapshot.store import Place
from halab.stack import fence_daemon, intent, pinned
from halab.stack.intent import Intent, Phase
from halab.stack.keys import read_seed
from halab.stack.workspace import Workspace
from halab.status import waiting


def restore(site: Site, place: Place, found: Manifest, step: Step, say: Say) -> None:
    """`found`: what `checked` found; nothing is touched before that.

    Raises LockedError, HalabError. What is cut short from now on is done again by the next command.
    """
    with returning(site, place, found, step, say):
        pass


@contextmanager
def returning(site: Site, place: Place, found: Manifest, step: Step, say: Say) -> Iterator[None]:
    """A `restore` that begins with the block and is done at its end, however that comes: within it the cloud may go to
    pieces, and what its record is to say afterwards be noted in the snapshot, which does not go to make room.
    """
    with locked(site.workspace.checkpoint, say):
        store.need(place.folder, intent.file(site.workspace))
        intent.begin(site.workspace, Intent("restore", str(place.folder), Phase.RETURNING, found.layers))
        try:
            yield
        finally:
            bring(site, place, store.read(place), step, say)


def checked(site: Site, place: Place, step: Step) -> Manifest:
    """The manifest of a snapshot that is whole and fits, and whose state the passphrase opens.

    Raises DamagedError, RefusedError, PassphraseError.
    """
    workspace = site.workspace
    found = store.read(place)
    if found.cloud != workspace.topology.stack.cloud:
        raise RefusedError(
            f"snapshot {place.name} is of the cloud {found.cloud}, whose names its guests have, not of "
            f"{workspace.topology.stack.cloud}; ./halab fork {found.cloud} NAME makes a second one"
        )
    if reason := host.differs(found.host, host.here(site.kind, found.host.domain_type)):
        raise RefusedError(f"snapshot {place.name}: {reason}; ./halab up --fresh builds the cloud here")
    if gone := [image for image in folders.images(found) if not image.exists()]:
        raise DamagedError(f"snapshot {place.name}: its image {gone[0]} is gone; ./halab up --fresh builds the cloud")
    with step("checksums of all files compared"), ThreadPoolExecutor(1) as beside:
        opened = beside.submit(state.load, workspace, place.folder)
        store.check(place, found)
        opened.result()
    if (expired := read_seed(place.folder / state.SEED).expires) < datetime.now(UTC):
        raise RefusedError(
            f"snapshot {place.name}: its certificates expired on {expired:%Y-%m-%d}, so its services would not start; "
            "./halab up --fresh builds a cloud whose certificates do not expire"
        )
    return found


def bring(site: Site, place: Place, found: Manifest, step: Step, say: Say) -> None:
    """From whatever is there to the cloud of the snapshot; may be cut short anywhere and done again from its start."""
    workspace, nodes = site.workspace, list(found.guests)
    workspace.mark_touched()
    site.fence.hold()
    site.start()
    with site.live() as live:
        with step("disks and definitions put in place"):
            live.clear(nodes)
            workspace.note(cloud_id=uuid_of(found.pool))
            _objects(live, place.folder, found)
            config = _state(site, place.folder, found)
            # as it was saved, which its file may not say any more
            site.workspace = workspace.as_it_stands()
        if found.containers:
            with step(f"{len(nodes)} containers started"):
                live.start(nodes)
        else:
            with step(f"RAM of {len(nodes)} VMs back"):
                live.load_ram(place.folder / "ram", nodes)
            with step("all VMs resumed"):
                live.resume(nodes)
    if not found.containers:
        asyncio.run(_awake(site, found, step, say))
    # Clusters that boot start their fence devices first of all.
    with step("fencing on"):
        if config is not None:
            site.fence.configure(config)
        site.fence.release(site.prefix)
    intent.forget(workspace)
    place.touch()
    if found.containers and found.well:
        with step("services started"):
            report = asyncio.run(waiting.look(site.workspace, wait=True))
        if not report.serves:
            raise HalabError(f"{place.name} is restored, but {waiting.summary(site.workspace.topology, report)}")
        if not report.healthy:
            say(waiting.summary(site.workspace.topology, report))


def _objects(live: Live, folder: Path, found: Manifest) -> None:
    """Disks, networks, pool and domains as they were defined."""
    seen = pool_folder(found.pool)
    pool = live.here(seen)
    fresh = not pool.exists()
    with ThreadPoolExecutor() as at_once:
        begun = [
            at_once.submit(folders.fill, pool, folder / "pool")
            if found.containers
            else at_once.submit(disks.fill, pool, seen, folder / "pool", found.layers),
            at_once.submit(live.define_networks, found.networks),
            at_once.submit(live.define_domains, {node: guest.xml for node, guest in found.guests.items()}),
        ]
    for one in begun:
        one.result()
    if fresh:
        # qemu walks through it as an unprivileged user
        pool.chmod(0o711)
    live.define_pool(found.pool)


def _state(site: Site, folder: Path, found: Manifest) -> FenceConfig | None:
    """The engine's state, keys and record of the stack; how fencing is configured by that."""
    workspace = site.workspace
    loaded = state.put_back(workspace, folder, state.Names(found.stack, found.root))
    pinned.adopt(workspace.as_it_stands(), containers=found.containers)
    saved = {
        key: value for key, value in found.record.items() if key in ("engine", "fenced", "verified", "built", "nodes")
    }
    workspace.note(hypervisor=site.name, **saved)
    given = state.fencing(loaded)
    return fence_daemon.parse(given)[1] if given else None


async def _awake(site: Site, found: Manifest, step: Step, say: Say) -> None:
    """The guests know what time it is, and their clusters are together again."""
    async with site.remote() as remote:
        with step("clocks set, clusters quorate" if found.well else "clocks set"):
            clocks = guests.set_clocks(remote, site.known(found.guests))
            if found.well:
                late, _ = await asyncio.gather(clocks, guests.wait_until_well(site.workspace.topology, remote))
            else:
                late = await clocks
        for problem in late.values():
            say(f"its clock is late: {problem}")


def again(site: Site, cut_short: Intent, step: Step, say: Say) -> None:
    """Do a restore again that was cut short. Raises DamagedError when its snapshot is not whole any more."""
    place = place_of(site.workspace, Path(cut_short.folder))
    bring(site, place, checked(site, place, step), step, say)


def place_of(workspace: Workspace, folder: Path) -> Place:
    is_golden = folder.parent == workspace.state / store.GOLDEN
    return Place(folder, "" if is_golden else folder.parent.name, is_golden)
