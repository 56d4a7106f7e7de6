"""A stack's tags, where the Pulumi CLI's file backend keeps them: `pulumi stack tag ls` tells what it is and whose."""

from __future__ import annotations

import json

from halab import debug
from halab.host.files import write_json
from halab.stack.workspace import Workspace

#: Of the backend's file.
_VERSION = 1


def write(workspace: Workspace) -> None:
    """Architecture, owner and creation, as halab knows them; tags of other names are the users'."""
    file = workspace.checkpoint.with_suffix(".pulumi-tags")
    known: dict[str, str] = {}
    if file.exists():
        try:
            noted = json.loads(file.read_bytes())
            known |= noted["tags"]
        except ValueError, KeyError, TypeError:
            debug.handled()
            return  # the CLI says what is wrong with it
        if noted["version"] != _VERSION:
            return
    record = workspace.record()
    assert record is not None, "a stack comes up with a record"
    own = {"architecture": str(workspace.topology.stack.variant), "owner": record.owner, "created": record.since}
    write_json(file, {"version": _VERSION, "tags": known | own})
