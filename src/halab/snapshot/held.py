"""What `halab node off` and `freeze` have left to undo, kept in a snapshot for `node on` and `up` after a restore."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from dataclasses import astuple

from halab.stack.connection import Connection, undo
from halab.stack.connection.undo import Action, Held, Undo
from halab.stack.workspace import Workspace

Steps = Mapping[str, Sequence[Sequence[str]]]
#: A restore connects every node, and a snapshot never runs a script on the host.
_KEPT = (Action.POWER_ON, Action.RESUME, Action.PERSISTENT)


def of(workspace: Workspace) -> Steps:
    with Connection(workspace) as connection:
        return {".".join(name): list(map(astuple, Held(connection, name).steps)) for name in undo.held(workspace.paths)}


def put_back(workspace: Workspace, saved: Steps) -> None:
    for name, steps in saved.items():
        kept = [Undo(Action(action), *rest) for action, *rest in steps if action in _KEPT]
        if kept and re.fullmatch(r"\w[\w.-]*", name):
            with Connection(workspace) as connection:
                Held(connection, tuple(name.split("."))).replace(kept)
