"""Refuses a change of the release that no upgrade leads to."""

from __future__ import annotations

from halab.backend.deployed import Deployed
from halab.components.variant import releases
from halab.errors import RefusedError
from halab.stack import upgrades
from halab.stack.workspace import Workspace


def require(workspace: Workspace, state: Deployed | None = None) -> None:
    """Raises RefusedError. `state` is that of a plain `pulumi up`."""
    # The cloud may have been taken down since its workspace was loaded.
    workspace = workspace.timed(state=state)
    stack = workspace.topology.stack
    if len(stack.history) == 1:
        return
    if rule := _broken_rule(workspace, workspace.resources() if state is None else state):
        raise RefusedError(f"{workspace.stack}: release: {stack.release}: {rule}; nothing was changed")


def _broken_rule(workspace: Workspace, state: Deployed) -> str:
    wanted = workspace.topology
    deployed = workspace.as_deployed().topology
    previous, build = wanted.stack.history[-2:]
    if wanted.stack.history[:-1] == deployed.stack.history and upgrades.pending(deployed, state):
        return f"the upgrade to {previous.name} is under way; finish it with that release, or restore a snapshot"
    if rule := releases.why_not(previous.release, build.release):
        return rule
    if wanted.nodes != deployed.nodes and upgrades.can_be_dropped(wanted, state):
        return "a new node would run it before its schemas are there; change the nodes in an up of their own"
    return ""
