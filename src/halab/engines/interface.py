"""The interface of both engines."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Literal, Protocol

from halab.embedded.engine.events import Event, Summary

#: How many operations run at once. It can be high, because steps mostly wait for their nodes.
PARALLEL = 64
#: Begins a message of the program that `halab up` shows, although it is no warning.
NEWS = "halab: "
OnEvent = Callable[[Event], object]


class Runner(Protocol):
    """One stack's program under one engine. Every method may raise an error whose text is for the user."""

    name: Literal["cli", "embedded"]

    def preview(self, on_event: OnEvent, target: Sequence[str] = (), replace: Sequence[str] = ()) -> Summary: ...
    def up(self, on_event: OnEvent, target: Sequence[str] = (), replace: Sequence[str] = ()) -> Summary:
        """Create or update the cloud. `target` limits the run, and `replace` replaces resources even if unchanged.

        Both have names of resources, or patterns of URNs.
        """
        ...

    def refresh(self, on_event: OnEvent) -> Summary: ...
    def destroy(self, on_event: OnEvent) -> Summary: ...
    def cancel(self) -> None:
        """Start no new operation, and let the running ones finish."""
        ...
