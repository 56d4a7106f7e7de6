"""Saves a running cloud: suspend all nodes together, capture them (methods/), and resume them."""

from __future__ import annotations

import secrets
from dataclasses import asdict, replace
from datetime import UTC, datetime
from pathlib import Path

from lxml import etree

from halab.backend.kinds import NodeKind
from halab.embedded.engine.storage.lock import locked
from halab.errors import HalabError, RefusedError, again
from halab.host.capacity import free
from halab.image import cache
from halab.snapshot import guests, held, host, manifest, resuming, state, store
from halab.snapshot.live import Live, pool_folder
from halab.snapshot.live import disks as disks_of
from halab.snapshot.manifest import Guest, Manifest
from halab.snapshot.methods import method_of
from halab.snapshot.site import Site
from halab.snapshot.storage import disks, folders
from halab.snapshot.store import Snapshot
from halab.stack import consistency
from halab.stack.connection import connected
from halab.stack.record import now

_MIB = 1024**2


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
            method_of(draft.kind).capture(site, live, draft, folder)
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
        created=now(),
        root=str(workspace.paths.root),
        host=host.here(replace(site.backend, kind=NodeKind(domain_type))),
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
    needed = method_of(draft.kind).most_bytes(draft, pool) + resuming.reserve_size(draft)
    if not disks.shares(pool, snapshot.folder):
        needed += sum(path.stat().st_blocks * 512 for path in pool.iterdir() if path.is_file())
    if (short := needed - free(snapshot.folder)) > 0:
        raise RefusedError(
            f"{snapshot.folder.parent}: {-(-short // _MIB)} MiB short of the {needed // _MIB} MiB that a snapshot of "
            f"{site.workspace.stack} may take; ./halab snapshot prune makes room"
        )


def _gather(site: Site, live: Live, draft: Manifest, folder: Path) -> None:
    """Everything but RAM into the snapshot's folder."""
    pool = live.here(pool_folder(draft.pool))
    (folder / "pool").mkdir(mode=0o700, exist_ok=True)
    try:
        for name in sorted(disks.needed(pool, draft.layers) - draft.layers.keys()):
            disks.share(pool / name, folder / "pool" / name)
        state.keep(site.workspace, folder)
    except OSError as error:
        raise HalabError(f"{folder}: {error.strerror}; {again(error)}") from None
    disks.sweep(pool, draft.layers)
