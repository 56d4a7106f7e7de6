"""Observes the names and signatures that users' Python code relies on."""

from __future__ import annotations

import dis
import importlib
import inspect
import re
from collections.abc import Iterator, Mapping
from enum import Enum
from types import ModuleType
from typing import Any, is_typeddict

from tests.released.compatibility import Facts
from tests.released.observe import facts

#: Only halab calls these constructors.
_MADE_BY_HALAB = {"halab.Cloud", "halab.Node", "halab.fault.Injection"}
_INTERNAL = {"halab.pulumi.Cloud.bootstrap", "halab.pulumi.Cloud.fabric", "halab.pulumi.Cloud.machines"}
_OPERATORS = {"__enter__", "__exit__", "__add__", "__getitem__", "__iter__", "__len__", "__bool__", "__call__"}


def public() -> dict[str, Any]:
    """Every public object by its dotted name."""
    objects = {"halab.fault.store.load": importlib.import_module("halab.fault.store").load}
    for name in ("halab", "halab.fault", "halab.pulumi", "halab.upgrade"):
        objects.update(contents(importlib.import_module(name)))
    return {name: objects[name] for name in sorted(objects.keys() - _INTERNAL)}


def contents(module: ModuleType) -> Iterator[tuple[str, Any]]:
    """What a module exports, and the members of its classes."""
    for name in _exports(module):
        value = getattr(module, name)
        path = f"{module.__name__}.{name}"
        yield path, value
        if inspect.ismodule(value):
            yield from contents(value)
        elif inspect.isclass(value):
            yield from ((f"{path}.{member}", inspect.getattr_static(value, member, None)) for member in _members(value))


def _exports(module: ModuleType) -> list[str]:
    if hasattr(module, "__all__"):
        return list(module.__all__)
    defined = (name for name, value in vars(module).items() if getattr(value, "__module__", "") == module.__name__)
    return [name for name in defined if not name.startswith("_")]


def _members(cls: type) -> set[str]:
    members: set[str] = set()
    for base in cls.__mro__:
        if base.__module__.startswith("halab"):
            members.update(vars(base), inspect.get_annotations(base), _assigned_by_constructor(base))
    operators = {name for name in _OPERATORS if inspect.isfunction(getattr(cls, name, None))}
    return operators | {name for name in members if not name.startswith("_")}


def _assigned_by_constructor(cls: type) -> set[str]:
    constructor = vars(cls).get("__init__")
    if not inspect.isfunction(constructor):
        return set()
    return {step.argval for step in dis.get_instructions(constructor) if step.opname == "STORE_ATTR"}


def names(objects: Mapping[str, Any]) -> dict[str, Facts]:
    """What kind of thing each name is. Fields and properties are both attributes."""
    classes = [value for value in objects.values() if inspect.isclass(value)]
    return {name: _described(value, classes) for name, value in objects.items()}


def _described(value: Any, public_classes: list[type]) -> Facts:
    if inspect.isclass(value):
        bases = [base for base in value.__mro__[1:-1] if base in public_classes or _is_foreign(base)]
        return facts(
            kind="class",
            bases=[base.__name__ for base in bases] or None,
            abstract=sorted(getattr(value, "__abstractmethods__", ())) or None,
            values=[member.value for member in value] if issubclass(value, Enum) else None,
        )
    if isinstance(value, classmethod | staticmethod):
        return facts(kind="class method")
    if inspect.iscoroutinefunction(value):
        return facts(kind="coroutine")
    return facts(kind="function" if inspect.isfunction(value) else "attribute")


def _is_foreign(cls: type) -> bool:
    return cls.__module__.partition(".")[0] in ("builtins", "pulumi")


def signatures(objects: Mapping[str, Any]) -> dict[str, dict[str, Facts]]:
    """The parameters of each function, method and constructor."""
    parameters = {}
    for name, value in objects.items():
        if is_typeddict(value) or name in _MADE_BY_HALAB:
            continue
        function = value.__init__ if inspect.isclass(value) else getattr(value, "__func__", value)
        if function is object.__init__:
            parameters[name] = {}
        elif inspect.isfunction(function) and function.__module__.startswith("halab"):
            parameters[name] = dict(_parameters(inspect.signature(function)))
    return parameters


def _parameters(signature: inspect.Signature) -> Iterator[tuple[str, Facts]]:
    passed = [parameter for name, parameter in signature.parameters.items() if name not in ("self", "cls")]
    for position, parameter in enumerate(passed, 1):
        if parameter.kind is parameter.VAR_POSITIONAL:
            yield "*", facts(position=position)
        elif parameter.kind is parameter.VAR_KEYWORD:
            yield "**", {}
        else:
            yield parameter.name, _parameter(parameter, position)


def _parameter(parameter: inspect.Parameter, position: int) -> Facts:
    required = parameter.default is parameter.empty
    return facts(
        position=None if parameter.kind is parameter.KEYWORD_ONLY else position,
        positional_only=parameter.kind is parameter.POSITIONAL_ONLY,
        required=required,
        default=None if required else re.sub(r"<function .*>| at 0x\w+", "…", repr(parameter.default)),
    )
