"""What both engines do for a stack."""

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
        """`target`: names or URN patterns to which the run is limited; `replace`: of what is replaced in any case."""
        ...

    def refresh(self, on_event: OnEvent) -> Summary: ...
    def destroy(self, on_event: OnEvent) -> Summary: ...
    def cancel(self) -> None:
        """Start nothing new; running operations go on to their end."""
        ...
