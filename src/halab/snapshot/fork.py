"""A fork: a snapshot that is restored as another stack, beside the original."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

import yaml

from halab.components.model.topology import derive
from halab.components.variant import CONFIG_KEY, load_deployed, parse, stack_file
from halab.components.variant.document import tree
from halab.components.variant.keys import STACK_NAME, STACK_NAME_RULE
from halab.components.variant.loading import noting_defaults
from halab.errors import RefusedError
from halab.host import owner
from halab.host.files import write_text
from halab.screen.progress import Reporter
from halab.snapshot import command, store
from halab.snapshot.command import SnapshotResult
from halab.snapshot.site import refuse_hosts
from halab.snapshot.store import Snapshot
from halab.stack import hypervisors, intent
from halab.stack.intent import Intent, Phase
from halab.stack.workspace import DERIVED, DESCRIPTION, Workspace


def run(
    workspace: Workspace, snapshot: Snapshot, reporter: Reporter, *, overcommit: bool, began: Callable[[], None]
) -> SnapshotResult:
    """Restore the snapshot as the stack that `plan` returned. `began` is called once that stack exists."""
    path, file = stack_file(workspace.project, workspace.stack, examples=False), not workspace.text.startswith(DERIVED)

    def begin() -> None:
        """In this order, `down` can remove an interrupted fork, then `fork` can repeat it, then `up` can finish it."""
        write_text(workspace.description, noting_defaults(workspace.text, workspace.topology.stack))
        layers, made = store.read(snapshot).layers, str(path) if file else ""
        intent.note(workspace.paths, Intent("restore", str(snapshot.folder), Phase.RETURNING, layers, made))
        if file:
            owner.write(path, workspace.text)
        began()

    return command.restore(workspace, snapshot, reporter, overcommit=overcommit, first=begin)


def plan(origin: Workspace, name: str, source: str, *, file: bool) -> tuple[Workspace, Snapshot]:
    """The fork `name` of the snapshot `source`; `file` gives it a stack file in the project. Raises RefusedError."""
    if STACK_NAME.fullmatch(name) is None:
        raise RefusedError(f"stack: {name!r}: {STACK_NAME_RULE}")
    refuse_hosts(origin.topology)
    backend = hypervisors.expected(origin)
    if not backend.is_isolated:
        raise RefusedError(
            f"{origin.stack}: on {backend.uri} the addresses of a fork would clash with the original's; "
            f"./halab new {name} --variant {origin.topology.stack.variant} makes a stack with addresses of its own"
        )
    snapshot, path = command.find(origin, source), stack_file(origin.project, name, examples=False)
    text = ("" if file else DERIVED) + document((snapshot.folder / DESCRIPTION).read_text(), origin)
    described = yaml.safe_load(text)["config"][CONFIG_KEY]
    stack = parse(name, described, str(path.relative_to(origin.project)), origin.project)
    if original := load_deployed(origin.stack, snapshot.folder / DESCRIPTION):
        stack = replace(stack.with_auto(original.timers.timing.profile), default_vcpus=original.default_vcpus)
        stack = stack.with_history(original.history)
    workspace = Workspace(origin.project, derive(stack), origin.state, text)
    _refuse_taken(workspace, path, snapshot)
    if file:
        owner.require_writable(path)
    return workspace, snapshot


def _refuse_taken(workspace: Workspace, path: Path, snapshot: Snapshot) -> None:
    """Raises RefusedError if a stack has that name, unless it is an interrupted attempt at this fork."""
    cut, stack = intent.read(workspace.paths), workspace.stack
    if cut is not None and (cut.made, cut.folder) == (str(path), str(snapshot.folder)):
        return
    if path.exists():
        file = path.relative_to(workspace.project)
        raise RefusedError(f"{file} exists: choose another name, or ./halab up --stack {stack}")
    if workspace.record() is not None or workspace.checkpoint.exists():
        raise RefusedError(f"{stack}: a stack of that name is up already; ./halab down --stack {stack}")


def document(original: str, first: Workspace) -> str:
    """The fork's stack file: the original's settings and cloud name, on the embedded hypervisor."""
    stack = tree(original.encode())["config"][CONFIG_KEY]
    stack["cloud"] = first.topology.stack.cloud
    stack["hypervisor"] = {**(stack.get("hypervisor") or {}), "uri": "embedded"}
    (stack.get("networks") or {}).pop("host_link", None)
    head = f"# A fork of {first.stack} (./halab fork): nodes and libvirt objects have its names and addresses.\n"
    return head + str(yaml.safe_dump({"config": {CONFIG_KEY: stack}}, sort_keys=False))
