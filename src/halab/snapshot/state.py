"""The engine's state in a snapshot, and its rewriting for the stack that restores it."""

from __future__ import annotations

import json
import os
import re
import shutil
from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from halab.components.model.topology import derive
from halab.components.variant import load_deployed
from halab.components.variant.own import Contents
from halab.embedded.engine import values
from halab.embedded.engine.state import STACK_TYPE, Resource, parse_ref, qualified_type, urn_name, urn_type
from halab.embedded.engine.storage import checkpoint
from halab.embedded.engine.storage.checkpoint import Loaded, Sealer, Store
from halab.embedded.engine.storage.cipher import Cipher
from halab.errors import HalabError, again
from halab.host.files import write_text
from halab.overlay import note
from halab.project import NAME
from halab.provider import Secret, unwrap
from halab.stack.workspace import DESCRIPTION, Workspace

STATE, PASSPHRASE, SEED = "state.json", "passphrase", "keys/seed.json"
_LAB, _FENCING = "halab:lab:Lab", "fencing"


@dataclass(frozen=True, slots=True)
class Names:
    """The names of a stack that occur in its state: its own and its folder's."""

    stack: str
    root: str


def keep(workspace: Workspace, folder: Path) -> None:
    """Put state, the seed of all keys, and this host's own passphrase into a snapshot. Raises HalabError."""
    for source, name in ((workspace.checkpoint, STATE), (workspace.paths.keys / "seed.json", SEED)):
        target = folder / name
        target.parent.mkdir(exist_ok=True, mode=0o700)
        try:
            shutil.copyfile(source, target)
        except OSError as error:
            raise HalabError(f"{source}: {error.strerror}; {again(error)}") from None
        target.chmod(0o600)
    described = workspace.description if workspace.description.exists() else workspace.file
    write_text(folder / DESCRIPTION, described.read_text())
    own = workspace.state / "passphrase"
    given = os.environ.keys() & {"PULUMI_CONFIG_PASSPHRASE", "PULUMI_CONFIG_PASSPHRASE_FILE"}
    if own.exists() and not given and not workspace.in_users_backend:
        write_text(folder / PASSPHRASE, own.read_text())


def load(workspace: Workspace, folder: Path) -> tuple[Loaded, Sealer]:
    """A snapshot's state, and what encrypts it for this stack. Raises StateError, PassphraseError."""
    mine = workspace.passphrase()
    loaded, opened = decrypt(folder, mine)
    return loaded, opened if _passphrase(folder, mine) == mine else Sealer(Cipher.new(mine))


def decrypt(folder: Path, passphrase: str) -> tuple[Loaded, Sealer]:
    """A snapshot's state, and what encrypted it. `passphrase` is for a snapshot that has none of its own."""
    deployment = checkpoint.deployment_of(json.loads((folder / STATE).read_text()))
    salt, theirs = checkpoint.salt_of(deployment), _passphrase(folder, passphrase)
    opened = Sealer(Cipher.open(theirs, salt, f"the snapshot {folder}") if salt else Cipher.new(passphrase))
    return checkpoint.decode(deployment, opened), opened


def _passphrase(folder: Path, default: str) -> str:
    return own.read_text().strip() if (own := folder / PASSPHRASE).exists() else default


def write(folder: Path, stack: str, loaded: Loaded, passphrase: str) -> None:
    """Put a state and its passphrase into a snapshot."""
    store = Store(folder / STATE, f"organization/{NAME}/{stack}")
    store.write(Sealer(Cipher.new(passphrase)), loaded.resources, loaded.pending)
    store.backup.unlink(missing_ok=True)
    write_text(folder / PASSPHRASE, passphrase)


def put_back(workspace: Workspace, folder: Path, was: Names) -> Loaded:
    """The snapshot's state and keys as this stack's own. Raises StateError, PassphraseError, HalabError."""
    loaded, sealer = load(workspace, folder)
    now = Names(workspace.stack, str(workspace.paths.root))
    if was != now:
        loaded = rewritten(loaded, was, now)
    seed = workspace.paths.keys / "seed.json"
    write_text(seed, (folder / SEED).read_text())
    seed.parent.chmod(0o700)
    saved = (folder / DESCRIPTION).read_text()
    saved_stack = load_deployed(now.stack, folder / DESCRIPTION)
    if was.stack == now.stack and (saved_stack != workspace.topology.stack or saved == workspace.text):
        write_text(workspace.description, saved)
    else:
        if saved_stack:
            workspace = replace(workspace, topology=derive(workspace.topology.stack.with_history(saved_stack.history)))
        workspace.describe()
        changes = note.noted(folder / DESCRIPTION) or Contents()
        write_text(workspace.description, note.noting(workspace.description.read_text(), changes))
    store = Store(workspace.checkpoint, f"organization/{NAME}/{workspace.stack}")
    store.write(sealer, loaded.resources, loaded.pending)
    return loaded


def fencing(loaded: Loaded) -> str | None:
    """What the state's fencing daemon was given on stdin, None for a cloud without one."""
    for resource in loaded.resources:
        if resource.type == "command:local:Command" and resource.name == _FENCING:
            return str(unwrap(resource.inputs["stdin"]))
    return None


def rewritten(loaded: Loaded, was: Names, now: Names) -> Loaded:
    """The same cloud's state as that of another stack. Pure."""
    return Loaded(
        tuple(_resource(resource, was, now) for resource in loaded.resources),
        tuple((kind, _resource(resource, was, now)) for kind, resource in loaded.pending),
    )


def with_texts(resource: Resource, change: Callable[[str], str]) -> Resource:
    """The resource with `change` applied to every text in its properties and its replacement trigger."""
    names = ("inputs", "outputs", "replacement_trigger")
    return replace(resource, **{name: _value(getattr(resource, name), change, str) for name in names})


def _resource(resource: Resource, was: Names, now: Names) -> Resource:
    def urn(text: str) -> str:
        return _urn(text, was, now)

    def provider(text: str) -> str:
        return "::".join((urn(parse_ref(text)[0]), parse_ref(text)[1])) if text else ""

    def value(tree: Any) -> Any:
        return _value(tree, lambda text: _text(text, was, now), urn)

    return replace(
        resource,
        urn=urn(resource.urn),
        inputs=value(resource.inputs),
        outputs=value(resource.outputs),
        parent=urn(resource.parent),
        provider=provider(resource.provider),
        dependencies=tuple(map(urn, resource.dependencies)),
        property_dependencies={key: tuple(map(urn, urns)) for key, urns in resource.property_dependencies.items()},
        deleted_with=urn(resource.deleted_with),
        replace_with=tuple(map(urn, resource.replace_with)),
    )


def _urn(text: str, was: Names, now: Names) -> str:
    """A URN of the stack `was` as that of `now`: the stack's name is in all of them, and in the names of two."""
    if not text:
        return ""
    name = urn_name(text)
    if urn_type(text) == STACK_TYPE:
        name = f"{NAME}-{now.stack}"
    elif urn_type(text) == _LAB and name == was.stack:
        name = now.stack
    return f"urn:pulumi:{now.stack}::{NAME}::{qualified_type(text)}::{name}"


def _text(text: str, was: Names, now: Names) -> str:
    """A property: paths below the stack's folder, and the option by which halab's commands are told the stack."""
    text = re.sub(rf"{re.escape(was.root)}(?=/|$)", lambda _: now.root, text)
    return re.sub(rf"--stack {re.escape(was.stack)}(?= |$)", lambda _: f"--stack {now.stack}", text)


def _value(tree: Any, text: Callable[[str], str], urn: Callable[[str], str]) -> Any:
    if isinstance(tree, str):
        return text(tree) if type(tree) is str else tree
    if isinstance(tree, Secret):
        return Secret(_value(tree.value, text, urn))
    if isinstance(tree, values.Ref):
        return values.Ref(urn(tree.urn), tree.id)
    if isinstance(tree, Mapping):
        return {key: _value(item, text, urn) for key, item in tree.items()}
    if isinstance(tree, list):
        return [_value(item, text, urn) for item in tree]
    return tree
