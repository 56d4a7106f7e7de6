"""Checks that a stack's state agrees with this host, before `up` relies on it."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Any

from halab.embedded.engine.checkpoint import Store, salt_of
from halab.embedded.engine.cipher import Cipher
from halab.embedded.hypervisor import Hypervisor
from halab.embedded.providers.libvirt.host import api, find
from halab.errors import HalabError, RefusedError
from halab.image import cache
from halab.project import NAME
from halab.stack import intent, pinned
from halab.stack.deployed import DOMAIN, VOLUME
from halab.stack.hypervisors import every, opened
from halab.stack.keys import Keys
from halab.stack.workspace import Workspace

_VOLUMES = (VOLUME, "libvirt:index/cloudInitDisk:CloudInitDisk")
_LEFT = ("domain", "network /", "pool", "volume")


@dataclass(frozen=True, slots=True)
class Expected:
    """The names of the objects in the state. `unfinished`: whether a run was interrupted."""

    domains: frozenset[str]
    volumes: frozenset[str]
    unfinished: bool


def deployment(workspace: Workspace) -> dict[str, Any] | None:
    """The stack's state, None if it has none. Raises StateError if it is damaged."""
    return Store(workspace.checkpoint, workspace.stack).read()


def empty(workspace: Workspace) -> None:
    """Record in the state that the cloud is gone. Raises StateError."""
    Store(workspace.checkpoint, f"organization/{NAME}/{workspace.stack}").empty()


def expected(workspace: Workspace) -> Expected | None:
    """None without a state. Raises StateError when it is damaged."""
    found = deployment(workspace)
    if found is None:
        return None
    there = [resource for resource in found.get("resources") or [] if isinstance(resource, dict)]

    def names(*types: str) -> frozenset[str]:
        return frozenset(_name(resource) for resource in there if resource.get("type") in types)

    return Expected(names(DOMAIN), names(*_VOLUMES), bool(found.get("pending_operations")))


def _name(resource: Mapping[str, Any]) -> str:
    return str((resource.get("outputs") or {}).get("name", ""))


def unfinished(workspace: Workspace) -> bool:
    """Whether the state has pending operations. Raises StateError if it is damaged."""
    found = expected(workspace)
    return found is not None and found.unfinished


def require(workspace: Workspace, *, embedded: bool) -> None:
    """Raises a HalabError for a state or keys that `up` must not build on. Changes nothing."""
    require_passphrase(workspace)
    found, keys = expected(workspace), Keys.load(workspace.stack, workspace.state)
    if found is not None:
        require_keys(workspace, keys, len(found.domains))
    if found is None and embedded and intent.read(workspace) is None:
        left = [line for line in Hypervisor(workspace.stack, workspace.state).leftovers() if line.startswith(_LEFT)]
        if left:
            raise RefusedError(
                f"{workspace.stack}: its state is lost, or a down was interrupted: there is still {left[0]}"
                f"{f' and {len(left) - 1} more' if left[1:] else ''}: {_start_over(workspace)}"
            )


def require_keys(workspace: Workspace, keys: Keys | None, nodes: int) -> None:
    """Raises RefusedError for a stack that has nodes and no keys."""
    if nodes and keys is None:
        raise RefusedError(
            f"{workspace.stack}: its keys are gone from {workspace.paths.keys}: nobody can log in to its "
            f"{nodes} nodes, and an up would rebuild them all with empty disks; "
            f"restore the folder or the earlier HALAB_STATE, or: {_start_over(workspace)}"
        )


def _start_over(workspace: Workspace) -> str:
    return f"./halab down --stack {workspace.stack}, then ./halab up --stack {workspace.stack}"


def require_passphrase(workspace: Workspace) -> None:
    """Fail early if the state cannot be decrypted."""
    found = deployment(workspace) or {}
    provider = (found.get("secrets_providers") or {}).get("type")
    if provider == "passphrase" and (salt := salt_of(found)):
        Cipher.open(workspace.passphrase(keep=False), salt, str(workspace.checkpoint))


def differs(workspace: Workspace, uri: str, domains: Mapping[str, str]) -> bool:
    """Whether the state is out of date: a run was interrupted, or nodes or disks changed without halab.

    `domains`: the state of each node. Raises HalabError for a truncated image.
    """
    found = expected(workspace)
    if found is None:
        return False
    pools = [_volumes(workspace, at) for at in every(workspace.topology, uri)]
    for pool in pools:
        _refuse_truncated_images(workspace, pool)
    off = (
        domains[node.name] not in ("running", "idle", "in shutdown") and node.domain in found.domains
        for node in workspace.topology.nodes
    )
    return found.unfinished or any(off) or not found.volumes <= set().union(*pools)


def _volumes(workspace: Workspace, uri: str) -> Mapping[str, int]:
    """The bytes of each file in the stack's pool, by volume name."""
    with opened(uri) as host:
        name = workspace.topology.prefix
        if find(lambda: host.connection().storagePoolLookupByName(name), "VIR_ERR_NO_STORAGE_POOL") is None:
            return {}
        pool = host.pool(name)
        pool.refresh(0)
        physical = api().VIR_STORAGE_VOL_GET_PHYSICAL
        return {volume.name(): volume.infoFlags(physical)[2] for volume in pool.listAllVolumes()}


def _refuse_truncated_images(workspace: Workspace, volumes: Mapping[str, int]) -> None:
    for name, size in _images(workspace):
        if (has := volumes.get(name, size)) != size:
            raise HalabError(
                f"{workspace.stack}: volume {name} has {has} of its {size} bytes: it is truncated, so the nodes' "
                f"disks are corrupt: {_start_over(workspace)}"
            )


def _images(workspace: Workspace) -> Iterator[tuple[str, int]]:
    """The volumes that are copies of files in the image cache, and the bytes they must have."""
    prefix = workspace.topology.prefix
    for image in sorted({node.image for node in workspace.topology.nodes}):
        manifest = cache.read_manifest(cache.image_directory(pinned.source(workspace, image, containers=False)))
        for file, recorded in manifest.files.items() if manifest else ():
            what, suffix = {"vmlinux": ("kernel", "raw"), "initrd": ("initrd", "raw")}.get(file, (image, "qcow2"))
            yield f"{prefix}-{what}-{recorded.sha256[:12]}.{suffix}", recorded.size
