"""The interface of both engines."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Literal, Protocol

from halab.embedded.engine.events import Event, Summary

#: Operations at once: steps wait for nodes more than they work.
PARALLEL = 64
OnEvent = Callable[[Event], object]


class Runner(Protocol):
    """One stack's program under one engine. Every method may raise an error whose text is for the user."""

    name: Literal["cli", "embedded"]

    def preview(self, on_event: OnEvent, target: Sequence[str] = (), replace: Sequence[str] = ()) -> Summary: ...
    def up(self, on_event: OnEvent, target: Sequence[str] = (), replace: Sequence[str] = ()) -> Summary:
        """`target`: names or URN patterns that limit the run; `replace`: resources to replace even if unchanged."""
        ...

    def refresh(self, on_event: OnEvent) -> Summary: ...
    def destroy(self, on_event: OnEvent) -> Summary: ...
    def cancel(self) -> None:
        """Start no new operation, and let the running ones finish."""
        ...
