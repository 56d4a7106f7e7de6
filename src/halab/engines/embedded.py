"""Runs the program with halab's own engine."""

from __future__ import annotations

import sys
from collections.abc import Mapping, Sequence
from typing import Literal

from halab import project
from halab.embedded.engine.engine import Engine
from halab.embedded.engine.events import Event, Summary
from halab.embedded.providers import providers
from halab.engines import config
from halab.engines.interface import PARALLEL, OnEvent
from halab.errors import RefusedError
from halab.host import doctor
from halab.stack.workspace import Workspace


class Embedded:
    name: Literal["cli", "embedded"] = "embedded"

    def __init__(
        self,
        workspace: Workspace,
        uri: str,
        environment: Mapping[str, str],
        *,
        keep: bool = True,
        parallel: int = PARALLEL,
    ) -> None:
        """Without `keep`, a new passphrase is not stored, so that a preview writes nothing.

        Raises RefusedError if this process may not start enough threads.
        """
        if (short := doctor.threads()) and short.verdict is doctor.Verdict.FAIL:
            raise RefusedError(f"{short.seen}: {short.fix}")
        self._sink: OnEvent = lambda event: None
        self._engine = Engine(
            workspace.project,
            workspace.stack,
            workspace.engine_state / ".pulumi" / "stacks",
            workspace.passphrase(keep=keep),
            providers(uri, workspace.project, environment),
            parallel=parallel,
            on_event=self._pass,
            python=sys.executable,
            env=environment,
            config=config.needed(workspace.file),
            name=project.NAME,
        )

    def _pass(self, event: Event) -> None:
        self._sink(event)

    def preview(self, on_event: OnEvent, target: Sequence[str] = (), replace: Sequence[str] = ()) -> Summary:
        self._sink = on_event
        return self._engine.preview(target=target, replace=replace)

    def up(self, on_event: OnEvent, target: Sequence[str] = (), replace: Sequence[str] = ()) -> Summary:
        self._sink = on_event
        return self._engine.up(target=target, replace=replace)

    def refresh(self, on_event: OnEvent) -> Summary:
        self._sink = on_event
        return self._engine.refresh()

    def destroy(self, on_event: OnEvent) -> Summary:
        self._sink = on_event
        return self._engine.destroy()

    def cancel(self) -> None:
        self._engine.cancel()

    def clear(self) -> None:
        """Replace the state by one without resources."""
        self._engine.clear()
