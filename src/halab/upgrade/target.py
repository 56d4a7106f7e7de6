"""The target of a rehearsal: the stack with another `release`, first only in memory and then in its file."""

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
        topology = derive(described(stack, text.encode(), str(deployed.file), deployed.project))
    except StackError as error:
        raise RefusedError(str(error)) from None
    derived_text = text if text.startswith(DERIVED) else ""
    workspace = replace(deployed, topology=topology, text=derived_text)
    workspace = workspace.timed().with_contents()
    releases.require(workspace)
    if not upgrades.pending(workspace.topology, workspace.resources()):
        raise RefusedError(f"RELEASE: {release}: {stack} runs it already; see ./halab release list")
    return workspace


def with_release(workspace: Workspace, release: str) -> str:
    """The text of the stack's file with this release. Raises RefusedError."""
    try:
        text = workspace.file.read_text(encoding="utf-8-sig")
        return edit.put(text, ("config", CONFIG_KEY, "release"), release)
    except (edit.EditError, yaml.YAMLError, ValueError) as error:
        in_one_line = " ".join(str(error).split())
        raise RefusedError(f"{workspace.file}: {in_one_line}") from None


def write_release(workspace: Workspace, release: str) -> None:
    """Set `release` in the stack's file. It is written in place, so that it keeps its owner, mode and links."""
    workspace.file.write_text(with_release(workspace, release))
