"""Checks that a stack's state agrees with this host, before `up` relies on it."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Any

from halab.backend import libvirt
from halab.backend.deployed import DOMAIN, VOLUME
from halab.backend.interface import Backend
from halab.embedded.engine.storage.checkpoint import Store, salt_of
from halab.embedded.engine.storage.cipher import Cipher
from halab.errors import HalabError, RefusedError
from halab.image import cache
from halab.project import NAME
from halab.stack import intent, pinned
from halab.stack.keys import Keys
from halab.stack.workspace import Workspace

_SEED_DISK = "libvirt:index/cloudInitDisk:CloudInitDisk"
_RUNNING = ("running", "idle", "in shutdown")
#: What the volume of an image's file is called, and its format. The disk's volume has the image's own name.
_BOOT_VOLUMES = {"vmlinux": ("kernel", "raw"), "initrd": ("initrd", "raw")}


@dataclass(frozen=True, slots=True)
class Expected:
    """What the state says that libvirt has, by libvirt's names."""

    domains: frozenset[str]
    volumes: frozenset[str]
    #: Whether a run of the engine was interrupted in the middle of an operation.
    unfinished: bool


def deployment(workspace: Workspace) -> dict[str, Any] | None:
    """The stack's state, or None if it has none. Raises StateError if it is damaged."""
    return Store(workspace.checkpoint, workspace.stack).read()


def empty(workspace: Workspace) -> None:
    """Record in the state that the cloud is gone. Raises StateError."""
    Store(workspace.checkpoint, f"organization/{NAME}/{workspace.stack}").empty()


def expected(workspace: Workspace) -> Expected | None:
    """What the state lists, or None without a state. Raises StateError if it is damaged."""
    state = deployment(workspace)
    if state is None:
        return None
    resources = [resource for resource in state.get("resources") or [] if isinstance(resource, dict)]

    def names(*types: str) -> frozenset[str]:
        outputs = (resource.get("outputs") or {} for resource in resources if resource.get("type") in types)
        return frozenset(str(output.get("name", "")) for output in outputs)

    return Expected(names(DOMAIN), names(VOLUME, _SEED_DISK), bool(state.get("pending_operations")))


def unfinished(workspace: Workspace) -> bool:
    """Whether the state has pending operations. Raises StateError if it is damaged."""
    state = expected(workspace)
    return state is not None and state.unfinished


def require(workspace: Workspace, backend: Backend) -> None:
    """Raises a HalabError for a state or keys that `up` must not build on. Changes nothing."""
    require_passphrase(workspace)
    state = expected(workspace)
    keys = Keys.load(workspace.stack, workspace.state)
    if state is not None:
        require_keys(workspace, keys, len(state.domains))
    elif intent.read(workspace.paths) is None and (orphans := backend.stored_objects()):
        more = f" and {len(orphans) - 1} more" if len(orphans) > 1 else ""
        raise RefusedError(
            f"{workspace.stack}: its state is lost, or a down was interrupted: there is still {orphans[0]}{more}: "
            f"{_start_over(workspace.stack)}"
        )


def require_keys(workspace: Workspace, keys: Keys | None, nodes: int) -> None:
    """Raises RefusedError for a stack that has nodes and no keys."""
    if nodes and keys is None:
        raise RefusedError(
            f"{workspace.stack}: its keys are gone from {workspace.paths.keys}: nobody can log in to its "
            f"{nodes} nodes, and an up would rebuild them all with empty disks; "
            f"restore the folder or the earlier HALAB_STATE, or: {_start_over(workspace.stack)}"
        )


def require_passphrase(workspace: Workspace) -> None:
    """Raises PassphraseError if the state cannot be decrypted."""
    state = deployment(workspace) or {}
    provider = (state.get("secrets_providers") or {}).get("type")
    if provider == "passphrase" and (salt := salt_of(state)):
        Cipher.open(workspace.passphrase(keep=False), salt, str(workspace.checkpoint))


def differs(workspace: Workspace, backend: Backend, power_states: Mapping[str, str]) -> bool:
    """Whether the state needs a refresh: a run was interrupted, a node is off, or a volume is gone.

    `power_states` has libvirt's state of each node. Raises HalabError if the copy of an image is truncated.
    """
    state = expected(workspace)
    if state is None:
        return False
    volumes: set[str] = set()
    for uri in backend.uris:
        sizes = libvirt.volume_sizes(uri, backend.topology.prefix)
        _refuse_truncated_images(backend, sizes)
        volumes.update(sizes)
    deployed_nodes = [node for node in workspace.topology.nodes if node.domain in state.domains]
    has_stopped_node = any(power_states[node.name] not in _RUNNING for node in deployed_nodes)
    return state.unfinished or has_stopped_node or not state.volumes <= volumes


def _refuse_truncated_images(backend: Backend, sizes: Mapping[str, int]) -> None:
    stack = backend.paths.stack
    for volume, whole_size in _image_volumes(backend):
        size = sizes.get(volume, whole_size)
        if size != whole_size:
            raise HalabError(
                f"{stack}: volume {volume} has {size} of its {whole_size} bytes: it is truncated, so the nodes' "
                f"disks are corrupt: {_start_over(stack)}"
            )


def _image_volumes(backend: Backend) -> Iterator[tuple[str, int]]:
    """The name of each volume that would be a copy of a file in the image cache, with that file's size."""
    for image in pinned.names(backend.topology):
        manifest = cache.read_manifest(backend.kind.disks.cache_folder(image))
        if manifest is None:
            continue
        for name, file in manifest.files.items():
            stem, suffix = _BOOT_VOLUMES.get(name, (image, "qcow2"))
            yield f"{backend.topology.prefix}-{stem}-{file.sha256[:12]}.{suffix}", file.size


def _start_over(stack: str) -> str:
    return f"./halab down --stack {stack}, then ./halab up --stack {stack}"
