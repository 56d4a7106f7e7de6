"""Turns off work that Pulumi's SDK repeats for each resource, and that halab's own program does not need.

With thousands of resources, that work takes most of the program's time, and some of it grows quadratically. The names
are private to the SDK. If another version renames them, the program is only slower.
"""

from __future__ import annotations

import asyncio
import gc
from types import SimpleNamespace

import pulumi
from pulumi.runtime import resource, resource_cycle_breaker, stack
from pulumi.runtime.proto import source_pb2


def speed_up() -> None:
    """Turn off the debug log, source positions and the detection of dependency cycles, for the whole process."""
    # All objects live to the end, and the collector would scan them after every few hundred new ones.
    gc.set_threshold(100_000, 20, 20)
    # About five blocking requests for each resource, with messages that the engine drops.
    pulumi.log.debug = _ignore
    resource._get_stack_trace = source_pb2.StackTrace
    # Each dependency starts a search through all earlier resources. StepGraph has already ruled out cycles.
    resource_cycle_breaker._reachable = _unreachable
    # At the end, the SDK would scan all outputs each time that one of them resolves.
    stack.asyncio = SimpleNamespace(**{**vars(asyncio), "wait": _wait})  # type: ignore[assignment,attr-defined]


def _ignore(*_: object, **__: object) -> None: ...


def _unreachable(from_resource: object, to_resource: object) -> bool:
    return False


async def _wait(tasks: list[asyncio.Task[object]], return_when: str) -> tuple[set[asyncio.Task[object]], ...]:
    return await asyncio.wait(tasks, return_when=asyncio.FIRST_EXCEPTION)
