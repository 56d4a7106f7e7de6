"""The RBD images of Ceph's pools. A baseline's copies are in a namespace of each pool.

A snapshot would cost no space, but glance and cinder refuse to delete an image that has one.
Options: `pools`, and `constant`, those of them whose images are written only once.
"""

# Ceph's bindings are on the nodes only.
# mypy: disable-error-code="import-not-found"

from __future__ import annotations

import hashlib
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from functools import cache
from typing import Any

import rados
import rbd

Options = dict[str, Any]
#: By "POOL/IMAGE": whether it is as its copy.
State = dict[str, bool]
#: The key, in a copy's metadata, of the fingerprint that its image had when they last were equal.
_TWIN = "halab-twin"
_TRASH = "trash:"
#: Seconds for which an image may still be held by a client that was killed.
_RELEASE = 120


def keep(id: str, options: Options) -> State:
    state = {}
    for pool in options["pools"]:
        with _opened(pool) as images:
            rbd.RBD().namespace_create(images, _namespace(id))
            for name in rbd.RBD().list(images):
                _copy(f"{pool}/{name}", f"{pool}/{_namespace(id)}/{name}")
                state[f"{pool}/{name}"] = True
    _note_twins(id, options, list(state))
    return state


def look(id: str, options: Options, kept: State) -> State:
    state: State = {}
    for pool in options["pools"]:
        with _opened(pool) as images, _opened(pool, _namespace(id)) as copies:
            state |= {f"{pool}/{_TRASH}{entry['id']}": False for entry in rbd.RBD().trash_list(images)}
            for name, fingerprint in _fingerprints(images, options).items():
                state[f"{pool}/{name}"] = f"{pool}/{name}" in kept and _twin(copies, name) == fingerprint
    return state


def put_back(id: str, options: Options, kept: State) -> None:
    for path, is_as_copied in look(id, options, kept).items():
        if not is_as_copied:
            pool, name = path.split("/", 1)
            _remove(pool, name)
    missing = sorted(kept.keys() - look(id, options, {}).keys())
    for path in missing:
        pool, name = path.split("/", 1)
        _copy(f"{pool}/{_namespace(id)}/{name}", path)
    _note_twins(id, options, missing)


def damage(id: str, options: Options, kept: State) -> str:
    for path in kept:
        pool, name = path.split("/", 1)
        with _opened(pool, _namespace(id)) as copies:
            if name not in rbd.RBD().list(copies):
                return f"the copy of {path} is gone"
    return ""


def forget(id: str, options: Options) -> None:
    for pool in options["pools"]:
        with _opened(pool) as images, _opened(pool, _namespace(id)) as copies:
            if rbd.RBD().namespace_exists(images, _namespace(id)):
                for name in rbd.RBD().list(copies):
                    _remove(pool, name, _namespace(id))
                rbd.RBD().namespace_remove(images, _namespace(id))


def _namespace(id: str) -> str:
    return f"halab-baseline-{id}"


@cache
def _cluster() -> Any:
    cluster = rados.Rados(conffile="/etc/ceph/ceph.conf")
    cluster.connect()
    return cluster


@contextmanager
def _opened(pool: str, namespace: str = "") -> Iterator[Any]:
    with _cluster().open_ioctx(pool) as images:
        images.set_namespace(namespace)
        yield images


def _copy(source: str, target: str) -> None:
    """With its snapshots. A copy that stayed a clone would keep tenants from deleting its parent."""
    subprocess.run(["rbd", "deep", "cp", "--flatten", "--no-progress", source, target], check=True)


def _fingerprints(images: Any, options: Options) -> dict[str, str]:
    """By name. Every write raises the version of one of an image's objects."""
    versions = []
    for stored in images.list_objects() if images.name not in options["constant"] else ():
        if stored.key.startswith("rbd_data."):
            with suppress(rados.ObjectNotFound):
                images.stat(stored.key)
                versions.append((stored.key, images.get_last_version()))
    fingerprints = {}
    for name in rbd.RBD().list(images):
        with suppress(rbd.ImageNotFound), rbd.Image(images, name, read_only=True) as image:
            snapshots = [(snapshot["id"], snapshot["name"]) for snapshot in image.list_snaps()]
            prefix = f"{image.block_name_prefix()}."
            written = sorted(version for version in versions if version[0].startswith(prefix))
            facts = (image.id(), image.size(), snapshots, written)
            fingerprints[name] = hashlib.sha256(repr(facts).encode()).hexdigest()
    return fingerprints


def _twin(copies: Any, name: str) -> str:
    with rbd.Image(copies, name, read_only=True) as copy:
        return str(copy.metadata_get(_TWIN))


def _note_twins(id: str, options: Options, paths: list[str]) -> None:
    for pool in {path.partition("/")[0] for path in paths}:
        with _opened(pool) as images, _opened(pool, _namespace(id)) as copies:
            for name, fingerprint in _fingerprints(images, options).items():
                if f"{pool}/{name}" in paths:
                    with rbd.Image(copies, name) as copy:
                        copy.metadata_set(_TWIN, fingerprint)


def _remove(pool: str, name: str, namespace: str = "") -> None:
    """With its snapshots and all their clones, one of which it may have been."""
    with _opened(pool, namespace) as images, suppress(rbd.ImageNotFound):
        if name.startswith(_TRASH):
            trashed, name = name.removeprefix(_TRASH), name.replace(":", "-")
            rbd.RBD().trash_restore(images, trashed, name)
        with rbd.Image(images, name, read_only=True) as image:
            clones = list(image.list_descendants())
        for clone in reversed(clones):
            _remove(clone["pool"], _TRASH + clone["id"] if clone["trash"] else clone["image"])
        with rbd.Image(images, name) as image:
            for snapshot in list(image.list_snaps()):
                if snapshot["namespace"] == rbd.RBD_SNAP_NAMESPACE_TYPE_USER:
                    if image.is_protected_snap(snapshot["name"]):
                        image.unprotect_snap(snapshot["name"])
                    image.remove_snap(snapshot["name"])
        _remove_when_released(images, name)


def _remove_when_released(images: Any, name: str) -> None:
    for _ in range(_RELEASE):
        with suppress(rbd.ImageBusy):
            rbd.RBD().remove(images, name)
            return
        time.sleep(1)
    raise RuntimeError(f"{images.name}/{name} still has a client; see rbd status")
