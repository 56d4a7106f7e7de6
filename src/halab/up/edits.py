"""What an `up` does about edits by hand: it names those that it resets, and with --repair undoes the others."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from rich.console import Console
from rich.text import Text

from halab.components.topology import Topology
from halab.embedded.engine.events import Summary
from halab.errors import HalabError, RefusedError
from halab.stack import cloud
from halab.stack.workspace import Workspace
from halab.status.drift import command as drift
from halab.up import repair, resets
from halab.up.repair import Repaired
from halab.up.resets import Resets


class Edits:
    """Of one up. `standing`: the cloud as it was before."""

    def __init__(self, workspace: Workspace, standing: Topology, uri: str, console: Console, *, repairs: bool) -> None:
        self._workspace, self._uri, self._console, self._repairs = workspace, uri, console, repairs
        self._standing = replace(workspace, topology=standing)
        self._resets, self._repaired = Resets(), Repaired()

    def before(self, planned: Summary) -> None:
        """Raises RefusedError during maintenance mode. A repair comes first, since steps wait for working services."""
        self._resets = resets.foresee(self._workspace, planned)
        if self._resets.refusals:
            raise RefusedError("\n".join(("up: nothing was changed:", *self._resets.refusals)))
        for line in self._resets.unknown:
            self._console.print(Text.assemble(("note: ", "yellow"), line))
        resets.show(self._resets, self._console)
        if self._repairs and set(cloud.domains(self._standing, self._uri).values()) == {"running"}:
            self._repaired = repair.run(self._standing, self._console)

    def after(self, *, changed: bool) -> bool:
        """Repairs, and returns whether that undid all it should. `changed`: whether the program has run."""
        try:
            last = repair.run(self._workspace, self._console, booting=changed)
        except RefusedError as error:
            # A refusal would claim that nothing was changed.
            raise HalabError(str(error)) if changed else error from None
        self._repaired = Repaired(self._repaired.undone + last.undone, last.left)
        repair.tell(self._workspace, self._repaired, self._console)
        return self._repaired.ok

    def document(self) -> dict[str, Any]:
        """For `up --json`."""
        topology = self._workspace.topology
        return {
            "resets": self._resets.edits,
            "repaired": [drift.row(topology, one) for one in self._repaired.undone],
            "not_repaired": [drift.row(topology, one) for one in self._repaired.left.differences],
        }
