"""Finds what the services' modules declare. No list names them: a folder counts by having a service.yaml."""

from __future__ import annotations

from functools import cache
from importlib import import_module
from types import ModuleType
from typing import Any

from halab.components import extensions
from halab.components.variant import Service, Stack

#: These declare something for several services.
_SHARED_MODULES = ("messaging",)


def declared[T](kind: type[T], stack: Stack | None = None) -> tuple[T, ...]:
    """The public constants of this class in the modules of halab's services, in the order of those services.

    With a `stack`, those of its extensions follow, which runs their code and may raise ExtensionError. Do not call this
    while a service's module is being imported.
    """
    constants = list(_built_in())
    for extension in stack.extensions if stack else ():
        if extension.service and (package := extensions.module(extension, extensions.PACKAGE)):
            constants += _constants(package)
    return tuple(value for value in constants if isinstance(value, kind))


@cache
def _built_in() -> tuple[Any, ...]:
    names = sorted((*(service.folder.name for service in Service), *_SHARED_MODULES))
    modules = [import_module(f"{__package__}.{name}") for name in names]
    by_identity = {id(value): value for module in modules for value in _constants(module)}
    return tuple(sorted(by_identity.values(), key=lambda value: value.service.facts.position))


def _constants(module: ModuleType) -> list[Any]:
    """The module's public values that belong to a service."""
    public = (value for name, value in vars(module).items() if not name.startswith("_"))
    return [value for value in public if isinstance(getattr(value, "service", None), Service)]
