"""Make a named snapshot of an exported file.

It never becomes a golden snapshot, and its images stay apart from the built ones, so no other cloud gets any of it.
"""

from __future__ import annotations

import json
import os
import tarfile
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

import yaml
from lxml import etree

from halab import children, syscalls
from halab.admission import admission, doctor, edit
from halab.backend import selection
from halab.backend.hypervisor.paths import EMBEDDED
from halab.backend.kinds import NodeKind
from halab.components.model.topology import derive
from halab.components.variant import CONFIG_KEY, Stack, Variant, document, load_deployed, stack_file
from halab.components.variant.code import IMPORTED
from halab.components.variant.extension.note import without_code
from halab.debug import ignoring
from halab.embedded.engine.errors import PassphraseError, StateError
from halab.errors import RefusedError
from halab.host.capacity import free
from halab.image import cache
from halab.overlay import imported
from halab.screen import text
from halab.screen.progress import Reporter
from halab.snapshot import manifest, state, store
from halab.snapshot.archive import Archive
from halab.snapshot.manifest import DamagedError, Manifest, NewerSnapshotError
from halab.snapshot.methods import method_of
from halab.snapshot.storage import folders
from halab.snapshot.store import Snapshot
from halab.snapshot.transfer import vetting
from halab.snapshot.transfer.export import HEAD
from halab.snapshot.transfer.relocation import relocate
from halab.snapshot.transfer.unpack import ForeignError, Unpacker
from halab.stack import hypervisors
from halab.stack.workspace import DERIVED, DESCRIPTION, Workspace

#: The name of an exported golden snapshot after its import.
_OF_GOLDEN = "imported"
_HEAD_LIMIT = 16 << 20
_MALFORMED = (ValueError, KeyError, TypeError, AttributeError, OverflowError, etree.XMLSyntaxError, yaml.YAMLError)


@dataclass(frozen=True, slots=True)
class Offer:
    """An unlocked file, and what its first members say. The sizes are bytes of disk."""

    archive: Archive
    manifest: Manifest
    description: str
    snapshot_size: int
    images_size: int


def read(file: Path, passphrase: str) -> Offer:
    """Writes nothing. Raises RefusedError."""
    archive = Archive.unlock(file, passphrase)
    with _refusing(file), archive.members() as tar:
        sizes, listed, description = (_text(tar, name) for name in HEAD)
        size, found = json.loads(sizes), manifest.parse(listed, file)
        vetting.manifest(found, derive(_stack(found.stack, description)))
        return Offer(archive, found, description, int(size["snapshot"]), int(size["images"]))


def plan(offer: Offer, stack: str, project: Path, folder: Path) -> tuple[Workspace, Snapshot]:
    """The stack and the snapshot that the file becomes. Raises RefusedError if this host has either already."""
    if os.geteuid() != 0:
        raise RefusedError(f"{stack}: snapshots need root, who owns the nodes' RAM and disks")
    with _refusing(offer.archive.path):
        description = _description(offer, stack)
        workspace = Workspace(project, derive(_stack(stack, description)), folder, description)
    snapshot = store.named(folder, stack, _OF_GOLDEN if offer.manifest.golden else offer.manifest.name)
    require_unused(workspace)
    if snapshot.folder.exists():
        raise RefusedError(
            f"{stack}: its snapshot {snapshot.name} exists; nothing was written; restore or remove that snapshot, or "
            "import under another name with --stack NAME"
        )
    return workspace, snapshot


def require_unused(workspace: Workspace) -> None:
    stack = workspace.stack
    own_file = stack not in set(Variant) and stack_file(workspace.project, stack, examples=False).exists()
    if workspace.record() or workspace.made or own_file:
        raise RefusedError(f"{stack}: this host has a stack of that name; import under another with --stack NAME")


def require_host(offer: Offer, workspace: Workspace, reporter: Reporter, *, overcommit: bool, install: bool) -> None:
    """Raises RefusedError unless this host can run the cloud."""
    kind = offer.manifest.kind
    backend = selection.for_snapshot(hypervisors.Situation(workspace), kind, is_imported=True)
    admission.refuse(workspace, backend, overcommit=overcommit)
    doctor.require(backend, install, reporter.console, is_first_up=True)
    if obstacle := kind.obstacle(workspace.state):
        raise RefusedError(f"{offer.archive.path}: this host cannot run its {kind.words}: {obstacle}")


def run(offer: Offer, workspace: Workspace, snapshot: Snapshot, reporter: Reporter) -> None:
    """Unpack a verified file. After any failure nothing of it is left."""
    found, needed = offer.manifest, 2 * offer.snapshot_size + offer.images_size
    for place in (workspace.state, cache.cache_root()):
        if free(place) < needed:
            raise RefusedError(f"{place}: the import needs {text.size(needed)}, and {text.size(free(place))} are free")
    reporter.say(
        f"unpacking the snapshot {snapshot.name} of {workspace.stack}: {text.counted(len(found.guests), 'node')}"
    )
    try:
        with reporter.console.status("unpacking"), _refusing(offer.archive.path), store.writing(snapshot) as folder:
            images = cache.for_import(folders.images(found), folder)
            _unpack(offer, folder, images)
            manifest.check(folder, found)
            rewritten = method_of(found.kind).vet(found, folder)
            made = relocate(folder, found, workspace, images)
            changed = {*rewritten, state.STATE, state.PASSPHRASE, DESCRIPTION}
            files = {**found.files, **manifest.measure(folder, changed)}
            manifest.write(folder, replace(made, name=snapshot.name, files=files))
            # Images have no checksums, so they must be on the disk before the snapshot has its name.
            children.ask(["sync", "--file-system", folder, *images.values()])
            for image in images.values():
                cache.pin(image, snapshot.folder)
    finally:
        cache.release_imported()
        with ignoring(OSError):
            snapshot.folder.parent.rmdir()
    for service in workspace.topology.stack.brought:
        advice = f"before up or reset, name it in the key extensions of {workspace.description}"
        reporter.warn(f"{service} is from an extension, whose code halab does not run by itself; {advice}", "note: ")
    if workspace.topology.stack.networks.egress:
        reporter.warn("its stack file has networks.egress, so its nodes can reach this host's network", "note: ")


@contextmanager
def _refusing(file: Path) -> Iterator[None]:
    try:
        yield
    except NewerSnapshotError as error:
        raise RefusedError(str(error)) from None
    except (ForeignError, DamagedError, StateError, PassphraseError, tarfile.TarError, *_MALFORMED) as error:
        problem = " ".join(str(error).split())
        raise RefusedError(f"{file}: not a snapshot that halab can import: {problem}; nothing was written") from None


def _text(tar: tarfile.TarFile, name: str) -> str:
    member = tar.next()
    if not (member and member.name == name and member.isreg() and member.size < _HEAD_LIMIT):
        raise ForeignError(f"{name} is missing")
    content = tar.extractfile(member)
    assert content is not None
    return content.read().decode()


def _stack(name: str, description: str) -> Stack:
    """The stack of a deployed stack file, read from memory."""
    with open(syscalls.memfd_create(DESCRIPTION), "wb", buffering=0) as file:
        file.write(description.encode())
        if stack := load_deployed(name, Path(f"/proc/self/fd/{file.fileno()}")):
            return stack
    raise ForeignError("its stack file describes no cloud")


def _description(offer: Offer, stack: str) -> str:
    """The exported stack file, which differs only where this host would otherwise make another cloud of it."""
    found, description = offer.manifest, offer.description
    hypervisor = _stack(found.stack, description).hypervisor
    changes: dict[str, Any] = {"cloud": found.cloud} if stack != found.stack else {}
    if changes or hypervisor.uri not in ("auto", EMBEDDED):
        changes["hypervisor.uri"] = EMBEDDED
    if found.kind is NodeKind.EMULATED and hypervisor.domain_type == "auto":
        changes["hypervisor.domain_type"] = found.kind.value
    if _stack(found.stack, description).networks.host_link:  # A file from elsewhere must not add routes to this host.
        changes["networks.host_link"] = False
    if _names_extensions(description):
        changes["extensions"] = []  # Nor may it choose code that runs here.
    for key, value in changes.items():
        description = edit.put(description, ("config", CONFIG_KEY, *key.split(".")), value)
    description = without_code(description)
    if _names_extensions(description):
        raise ForeignError("its key extensions cannot be emptied")
    description = imported.marked(description)
    if not all(value.startswith(IMPORTED) for value in _stack(found.stack, description).code):
        raise ForeignError("the key code of its stack file is no plain list")
    return DERIVED + description.removeprefix(DERIVED).removeprefix("\ufeff")


def _names_extensions(description: str) -> bool:
    return bool(document.tree(description.encode())["config"][CONFIG_KEY].get("extensions"))


def _unpack(offer: Offer, folder: Path, images: Mapping[Path, Path]) -> None:
    files = offer.manifest.files
    places = {name.rpartition("/")[0]: (folder / name).parent for name in files}
    for place in places.values():
        place.mkdir(mode=0o700, exist_ok=True)
    with offer.archive.members() as tar:
        own = Unpacker(tar, places, offer.manifest.size)
        trees = Unpacker(tar, {new.parent.name: new.parent for new in images.values()}, free(cache.cache_root()))
        while member := tar.next():
            if member.name in files and member.isreg():
                member.uid, member.gid, member.mode, member.pax_headers = os.geteuid(), -1, member.mode & 0o644, {}
                own.add(member)
            elif member.name.split("/")[1:2] == ["root"]:
                trees.add(member)
            elif member.name not in HEAD:
                raise ForeignError(f"{member.name!r} is not a file of its manifest")
        trees.finish()
    for image in images.values():
        if image.is_symlink() or not image.is_dir():
            raise ForeignError(f"the image {image.parent.name} is missing")
