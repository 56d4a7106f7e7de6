"""Rewrite an exported snapshot for the stack, the hypervisor and the image folders that it has on this host."""

from __future__ import annotations

import json
import re
import secrets
from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path
from typing import Any

from halab.backend import selection
from halab.backend.hypervisor.paths import EMBEDDED
from halab.components.model.images import Tree
from halab.components.nodes import definition
from halab.embedded.engine.state import Resource
from halab.embedded.engine.storage.checkpoint import Loaded
from halab.host.files import write_text
from halab.provider import unwrap
from halab.snapshot import state
from halab.snapshot.manifest import Manifest
from halab.snapshot.transfer.unpack import ForeignError
from halab.stack.keys import read_seed
from halab.stack.workspace import DESCRIPTION, Workspace

_PROVIDER = "pulumi:providers:libvirt"
_OWN_COMMANDS = "(fence-daemon|egress|host-link) (start|stop)|sweep-layers"
_TYPES = ("libvirt:", "command:", _PROVIDER, "pulumi:providers:command")


def relocate(folder: Path, found: Manifest, workspace: Workspace, images: Mapping[Path, Path]) -> Manifest:
    """`images`: the folder here for each folder on the exporting host. The result has the old checksums."""
    now = state.Names(workspace.stack, str(workspace.paths.root))
    uri = selection.named(EMBEDDED, workspace.topology, workspace.paths, found.kind).uri
    loaded = state.rewritten(state.decrypt(folder, "")[0], state.Names(found.stack, found.root), now)
    changes = {str(old): str(new) for old, new in images.items()} | _epochs(folder, workspace, images)
    for resource in loaded.resources:
        if resource.type == _PROVIDER:  # The input of the fence daemon has the URI too.
            changes[json.dumps(resource.inputs["uri"])] = json.dumps(uri)

    def change(text: str) -> str:
        for old, new in changes.items():
            text = text.replace(old, new)
        return text

    resources = tuple(_confined(state.with_texts(item, change), now.stack, uri) for item in loaded.resources)
    state.write(folder, now.stack, Loaded(resources), secrets.token_hex(24))
    write_text(folder / DESCRIPTION, workspace.text)
    return replace(
        found,
        stack=now.stack,
        root=now.root,
        golden="",
        host=replace(found.host, hypervisor=EMBEDDED),
        guests={node: replace(guest, xml=change(guest.xml)) for node, guest in found.guests.items()},
        record={**found.record, "engine": "embedded", "nodes": "the imported snapshot has them", "imported": True},
    )


def _epochs(folder: Path, workspace: Workspace, images: Mapping[Path, Path]) -> dict[str, str]:
    """The new epoch for each old one. A container's depends on its image's path, and `up` would rebuild it."""
    keys, topology = read_seed(folder / state.SEED), workspace.topology
    builds = {path: path.parent.name.partition("-root-")[0] for path in images}
    changes: dict[str, str] = {}
    for path, name in builds.items():
        old, new = (
            definition.epochs(topology, {node.image: Tree(tree) for node in topology.nodes}, keys, "lxc")
            for tree in (path, images[path])
        )
        changes |= {old[node.name]: new[node.name] for node in topology.nodes if node.image == name}
    return changes


def _confined(resource: Resource, stack: str, uri: str) -> Resource:
    """The resource without what an engine would run on this host: another hypervisor, or a command at its deletion."""
    if resource.custom and not resource.type.startswith(_TYPES):
        raise ForeignError(f"its state has a resource of the type {resource.type!r}")

    def confine(properties: Mapping[str, Any]) -> dict[str, Any]:
        if resource.type == _PROVIDER:
            return {**properties, "uri": uri}
        kept = {key: value for key, value in properties.items() if key not in ("interpreter", "environment", "dir")}
        for key in ("create", "update", "delete"):
            command = str(unwrap(kept.pop(key, "")))
            if own := re.search(rf" ({_OWN_COMMANDS}) --stack {re.escape(stack)}$", command):
                kept[key] = f"./halab{own[0]}"
        return kept

    if resource.type not in (_PROVIDER, "command:local:Command"):
        return resource
    return replace(resource, inputs=confine(resource.inputs), outputs=confine(resource.outputs))
