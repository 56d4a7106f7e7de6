"""Save a running cloud: suspend all nodes together, write their RAM, freeze their disks, and resume them.

Of containers only the files that they have written are saved.
"""

from __future__ import annotations

import os
import secrets
import shutil
from collections.abc import Collection, Iterator
from contextlib import contextmanager
from dataclasses import asdict, replace
from datetime import UTC, datetime
from pathlib import Path

from lxml import etree

from halab.embedded.engine.lock import locked
from halab.errors import HalabError, RefusedError, again
from halab.host.capacity import free, occupied
from halab.image import cache
from halab.snapshot import disks, folders, guests, held, host, manifest, ram, state, store
from halab.snapshot.live import Live, pool_folder
from halab.snapshot.live import disks as disks_of
from halab.snapshot.manifest import Guest, Manifest
from halab.snapshot.site import Site
from halab.snapshot.store import Snapshot
from halab.stack import consistency, intent
from halab.stack.connection import connected
from halab.stack.intent import Intent, Phase
from halab.stack.workspace import now as taken

_MIB = 1024**2
#: Room for what brings the cloud back should the disk be full by then: an overlay of each of its disks, and the rest.
_RESERVE = ".reserve"


def save(site: Site, snapshot: Snapshot, *, as_it_is: bool = False) -> Manifest:
    """The cloud keeps running, also after a failure, which leaves no snapshot. `as_it_is` skips the health check."""
    workspace = site.workspace
    if snapshot.exists():
        raise RefusedError(
            f"snapshot {snapshot.name} of {workspace.stack} exists: ./halab snapshot rm {snapshot.name} first"
        )
    with locked(site.workspace.checkpoint, site.warn), site.live() as live:
        draft = _draft(site, snapshot, live, as_it_is)
        if not as_it_is:
            _refuse_unhealthy(site)
        _refuse_full(site, live, snapshot, draft)
        with store.writing(snapshot) as folder:
            for image in folders.images(draft):
                cache.pin(image, snapshot.folder)
            (_copy if draft.containers else _freeze)(site, live, draft, folder)
            with site.step("files linked, checksums taken"):
                _gather(site, live, draft, folder)
                made = replace(
                    draft, files=manifest.measure(folder, manifest.contents(folder), store.sums(workspace.state))
                )
                manifest.write(folder, made)
        snapshot.touch()
    return made


def _draft(site: Site, snapshot: Snapshot, live: Live, as_it_is: bool) -> Manifest:
    """Everything about the snapshot but its files. Raises RefusedError for a cloud that cannot be saved."""
    workspace = site.workspace
    record = workspace.record()
    if record is None or not workspace.checkpoint.exists():
        raise RefusedError(f"{workspace.stack}: not up; ./halab up --stack {workspace.stack}")
    if consistency.unfinished(workspace):
        raise RefusedError(
            f"{workspace.stack}: an up was interrupted; ./halab up --stack {workspace.stack} continues it"
        )
    states = live.states()
    power = {node: word for node, word in states.items() if word != "running"}
    if not states or not set(power.values()) <= ({"off", "paused"} if as_it_is else set()):
        what = ", ".join(f"{node} is {word}" for node, word in power.items()) or "there are no nodes"
        raise RefusedError(f"{workspace.stack}: {what}; without --as-it-is a snapshot needs all nodes running")
    pool = live.pool()
    folder = pool_folder(pool)
    definitions = {node: live.definition(node) for node in states}
    addresses = {node.name: str(node.ip) for node in workspace.topology.nodes}
    id_ = f"{datetime.now(UTC):%y%m%d%H%M%S}{secrets.token_hex(2)}"
    found = {
        node: Guest(name_of(xml), addresses.get(node, ""), xml, disks_of(xml, folder))
        for node, xml in definitions.items()
    }
    domain_type = str(etree.fromstring(next(iter(definitions.values()))).get("type"))
    return Manifest(
        stack=workspace.stack,
        cloud=workspace.topology.stack.cloud,
        name=snapshot.name,
        golden=snapshot.folder.name if snapshot.golden else "",
        created=taken(),
        root=str(workspace.paths.root),
        host=host.here(site.kind, domain_type),
        well=not as_it_is,
        memory=live.memory(),
        guests=found,
        layers={disk: disks.layer_of(disk, id_) for guest in found.values() for disk in guest.disks},
        networks=live.networks(),
        pool=pool,
        record=asdict(record) | ({"power": power, "held": held.of(workspace)} if power else {}),
    )


def name_of(xml: str) -> str:
    return etree.fromstring(xml).findtext("name") or ""


def _refuse_unhealthy(site: Site) -> None:
    with site.step("clusters asked"):
        wrong = connected(site.workspace, guests.problems)
    if wrong:
        raise RefusedError(
            f"{site.workspace.stack}: not healthy: {'; '.join(wrong)}; ./halab status shows it, --as-it-is saves it "
            "anyway"
        )


def _refuse_full(site: Site, live: Live, snapshot: Snapshot, draft: Manifest) -> None:
    """RAM images are at most as large as RAM; disks cost nothing where they can be linked."""
    pool = live.here(pool_folder(draft.pool))
    needed = (occupied(pool) if draft.containers else draft.memory * _MIB) + _reserve(draft)
    if not disks.shares(pool, snapshot.folder):
        needed += sum(path.stat().st_blocks * 512 for path in pool.iterdir() if path.is_file())
    if (short := needed - free(snapshot.folder)) > 0:
        raise RefusedError(
            f"{snapshot.folder.parent}: {-(-short // _MIB)} MiB short of the {needed // _MIB} MiB that a snapshot of "
            f"{site.workspace.stack} may take; ./halab snapshot prune makes room"
        )


def _reserve(draft: Manifest) -> int:
    return (1 + len(draft.layers)) * _MIB


def _copy(site: Site, live: Live, draft: Manifest, folder: Path) -> None:
    """Copy the containers' files while all are frozen."""
    nodes = draft.nodes("running")
    if draft.well:
        connected(site.workspace, guests.checkpoint)
    store.need(folder, intent.file(site.workspace))
    # Nothing of the cloud changes: whoever finds this cut short has only to resume it.
    intent.note(site.workspace, Intent("save", str(folder), Phase.RESUMING, {}))
    with _undone_on_failure(site):
        with site.step(f"{len(nodes)} containers frozen, their files copied, resumed"):
            site.fence.hold()
            live.suspend(nodes)
            folders.pack(live.here(pool_folder(draft.pool)), folder / "pool")
            live.resume(nodes)
        awake(site, nodes)


@contextmanager
def _undone_on_failure(site: Site) -> Iterator[None]:
    """After the block no save is under way: it has finished, or it was undone."""
    try:
        yield
    except BaseException as error:
        if found := intent.read(site.workspace):
            _make_room(Path(found.folder))
        site.warn(f"{error or 'interrupted'}: resuming the nodes")
        # the libvirtd that was asked may be what has died
        site.start()
        with site.live() as anew:
            undo(site, anew)
        raise
    intent.forget(site.workspace)


def _make_room(folder: Path) -> None:
    """Delete the parts of a failed save that resuming does not need: the disk may be full."""
    for path in (folder / _RESERVE, *folder.glob("pool/*.tar")):
        path.unlink(missing_ok=True)


def _freeze(site: Site, live: Live, draft: Manifest, folder: Path) -> None:
    """Write the VMs' RAM, put their disks under new overlays, and resume them."""
    workspace, nodes, running = site.workspace, draft.nodes("running", "paused"), draft.nodes("running")
    if draft.well:  # Another host may have to boot an exported snapshot from its disks.
        connected(workspace, lambda connection: guests.sync(connection, nodes))
    now = Intent("save", str(folder), Phase.SAVING, draft.layers)

    def reached(phase: Phase) -> None:
        intent.note(workspace, replace(now, phase=phase))

    (folder / "ram").mkdir(mode=0o700)
    try:
        with (folder / _RESERVE).open("wb") as file:
            os.posix_fallocate(file.fileno(), 0, _reserve(draft))
    except OSError as error:
        raise HalabError(f"{folder}: {error.strerror}; ./halab snapshot prune makes room") from None
    store.need(folder, intent.file(workspace))
    reached(Phase.SAVING)
    with _undone_on_failure(site):
        with site.step("fencing held off, all VMs suspended"):
            site.fence.hold()
            live.suspend(running)
        with site.step(f"RAM of {len(nodes)} VMs written"):
            live.save_ram(folder / "ram", nodes)
        with site.step("disks frozen"):
            seen = pool_folder(draft.pool)
            reached(Phase.FREEZING)
            for disk, layer in draft.layers.items():
                disks.freeze(live.here(seen), seen, disk, layer)
            reached(Phase.RETURNING)
        with site.step("VMs back and resumed"):
            live.load_ram(folder / "ram", nodes)
            reached(Phase.RESUMING)
            live.resume(running)
        awake(site, running)
    (folder / _RESERVE).unlink()


def awake(site: Site, nodes: Collection[str]) -> None:
    """After a resume: set the clocks, then turn fencing on."""
    if not site.containers:  # they use the host's clock
        with site.step("clocks set"):
            for problem in connected(site.workspace, lambda connection: guests.set_clocks(connection, nodes)):
                site.warn(problem)
    with site.step("fencing on"):
        site.fence.release(site.prefix)


def undo(site: Site, live: Live) -> None:
    """Resume the nodes after an interrupted save, from their RAM if it is intact, and delete the partial snapshot.

    It follows the intent on disk, and may itself be interrupted and repeated.
    """
    workspace = site.workspace
    found = intent.read(workspace)
    if found is None:
        return
    _make_room(Path(found.folder))
    site.fence.hold()
    live.abandon_jobs()
    folder, states = Path(found.folder) / "ram", live.states()
    if found.phase in (Phase.FREEZING, Phase.RETURNING):
        # nothing has run since: whatever a dead process or libvirtd half brought back goes, and all begin anew, with
        # new overlays, as one may know more than the RAM that comes back
        live.clear(states)
        seen = pool_folder(live.pool())
        for disk in (disk for node in states for disk in disks_of(live.definition(node), seen)):
            disks.freeze(live.here(seen), seen, disk, found.layers[disk])
            disks.overlay(live.here(seen), seen, disk, found.layers[disk])
        states = live.states()
    if found.phase is not Phase.RESUMING:
        with site.step("VMs back from their RAM"):
            off = [node for node, word in states.items() if word == "off"]
            live.load_ram(folder, [node for node in off if ram.is_whole(ram.image(folder, node))])
        intent.note(workspace, replace(found, phase=Phase.RESUMING))
        states = live.states()
    asleep, off = ([node for node, word in states.items() if word == which] for which in ("paused", "off"))
    if off:
        site.warn(f"the RAM of {', '.join(off)} is lost: booting from disk")
    with site.step("VMs resumed"):
        live.resume(asleep)
        live.start(off)
    awake(site, asleep)
    intent.forget(workspace)
    shutil.rmtree(found.folder, ignore_errors=True)


def _gather(site: Site, live: Live, draft: Manifest, folder: Path) -> None:
    """Everything but RAM into the snapshot's folder."""
    pool = live.here(pool_folder(draft.pool))
    (folder / "pool").mkdir(mode=0o700, exist_ok=True)
    try:
        for name in sorted(disks.needed(pool, draft.layers) - draft.layers.keys()):
            disks.share(pool / name, folder / "pool" / name)
        state.keep(site.workspace, folder)
    except OSError as error:
        raise HalabError(f"{folder}: {error.strerror}; {again(str(error))}") from None
    disks.sweep(pool, draft.layers)
