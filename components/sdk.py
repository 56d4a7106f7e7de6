"""Turns off work that Pulumi's SDK repeats for each resource, and that halab's own program does not need.

With thousands of resources, that work takes most of the program's time, and some of it grows quadratically. The names
are private to the SDK. With another version of it, the program is only slower.
"""

from __future__ import annotations

import asyncio
import gc
from collections.abc import Iterable
from functools import cached_property
from importlib.metadata import version
from types import SimpleNamespace
from typing import Any

import pulumi
from pulumi.runtime import _depends_on, resource, resource_cycle_breaker, rpc, stack
from pulumi.runtime.proto import source_pb2

#: The SDK whose internals `_Property` relies on.
VERSION = "3.272.0"
_resolve_any_dependencies, _any_urn = _depends_on._resolve_depends_on, resource.create_urn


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
    if version("pulumi") == VERSION:
        rpc.transfer_properties = _properties  # type: ignore[assignment]
        _depends_on._resolve_depends_on = _resolve_dependencies
        resource.create_urn = _urn  # type: ignore[assignment]


class _Property(pulumi.Output[Any]):
    """A resource's output that gets its future when it is first read. The program reads few of them.

    The SDK's own has four futures and a task from the start.
    """

    def __init__(self, owner: pulumi.Resource) -> None:
        self._owner = owner
        self._outcome: tuple[Any, ...] = ()

    @cached_property
    def _data(self) -> asyncio.Future[Any]:  # type: ignore[override]
        future: asyncio.Future[Any] = asyncio.Future()
        if self._outcome:
            self._complete(future)
        return future

    def _resolve(self, *outcome: Any) -> None:
        self._outcome = outcome
        if "_data" in vars(self):
            self._complete(self._data)

    def _complete(self, future: asyncio.Future[Any]) -> None:
        value, known, secret, dependencies, error = self._outcome
        if error is None:
            future.set_result(pulumi.output._OutputData({self._owner, *(dependencies or ())}, value, known, secret))
        else:
            future.set_exception(error)


def _properties(owner: pulumi.Resource, names: Iterable[str], custom: bool) -> dict[str, rpc.Resolver]:
    outputs = {name: _Property(owner) for name in names if name != "urn" and not (custom and name == "id")}
    vars(owner).update(outputs)
    return {name: output._resolve for name, output in outputs.items()}


async def _resolve_dependencies(depends_on: Any) -> set[pulumi.Resource]:
    """The SDK would wrap each resource in an output, and copy the whole set for each."""
    if isinstance(depends_on, list) and all(isinstance(item, pulumi.Resource) for item in depends_on):
        return set(depends_on)
    return await _resolve_any_dependencies(depends_on)


def _urn(name: Any, type_: Any, parent: Any = None, *scope: str | None) -> pulumi.Output[str]:
    """Each registration computes a URN that only mocks use, through a chain of outputs."""
    if all(isinstance(part, str) for part in (name, type_, parent)):
        return pulumi.Output.from_input(f"{parent.rpartition('::')[0]}${type_}::{name}")
    return _any_urn(name, type_, parent, *scope)


def _ignore(*_: object, **__: object) -> None: ...


def _unreachable(from_resource: object, to_resource: object) -> bool:
    return False


async def _wait(tasks: list[asyncio.Task[object]], return_when: str) -> tuple[set[asyncio.Task[object]], ...]:
    return await asyncio.wait(tasks, return_when=asyncio.FIRST_EXCEPTION)
