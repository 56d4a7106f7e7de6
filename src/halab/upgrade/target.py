"""The stack as a rehearsal will upgrade it, and the edit of its file's key `release`."""

from __future__ import annotations

from dataclasses import replace

import yaml

from halab.admission import edit, releases
from halab.components.model.topology import derive
from halab.components.variant import CONFIG_KEY, StackError
from halab.components.variant.loading import described
from halab.components.variant.problems import shown
from halab.components.variant.releases import RELEASES
from halab.errors import RefusedError
from halab.stack import upgrades
from halab.stack.workspace import DERIVED, Workspace


def wanted(deployed: Workspace, release: str) -> Workspace:
    """The stack as its file describes it, with that release. Raises RefusedError unless there is an upgrade to do."""
    if release not in RELEASES:
        raise RefusedError(f"RELEASE: {shown(release)}: one of {', '.join(RELEASES)} is needed, in this order")
    stack = deployed.stack
    if deployed.record() is None:
        raise RefusedError(f"{stack}: not up; ./halab up --stack {stack}")
    text = with_release(deployed, release)
    try:
        topology = derive(described(stack, text.encode(), str(deployed.file)))
    except StackError as error:
        raise RefusedError(str(error)) from None
    workspace = replace(deployed, topology=topology, text=text if text.startswith(DERIVED) else "").timed()
    workspace = workspace.with_contents()
    releases.require(workspace)
    if not upgrades.pending(workspace.topology, workspace.resources()):
        raise RefusedError(f"RELEASE: {release}: {stack} runs it already; see ./halab release list")
    return workspace


def with_release(workspace: Workspace, release: str) -> str:
    """The text of the stack's file with this release. Raises RefusedError."""
    try:
        return edit.put(workspace.file.read_text(encoding="utf-8-sig"), ("config", CONFIG_KEY, "release"), release)
    except (edit.EditError, yaml.YAMLError, ValueError) as error:
        raise RefusedError(f"{workspace.file}: {' '.join(str(error).split())}") from None


def write_release(workspace: Workspace, release: str) -> None:
    """In place, so that the file keeps its owner, its mode and the links to it."""
    workspace.file.write_text(with_release(workspace, release))
