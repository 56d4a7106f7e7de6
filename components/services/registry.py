"""Finds what the services' modules declare. No list names them: a folder counts by having a service.yaml."""

from __future__ import annotations

from functools import cache
from importlib import import_module
from types import ModuleType
from typing import Any

from halab.components import extensions
from halab.components.variant import Service, Stack
from halab.components.variant.service import BUILT_IN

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
def modules(name: str) -> tuple[ModuleType, ...]:
    """The modules of this name in the folders of halab's services, by folder. `name` may have wildcards.

    Such a module belongs to the layer that asks for it here, and may import what that layer may.
    """
    files = sorted(BUILT_IN.glob(f"*/{name}.py"))
    return tuple(import_module(f"{__package__}.{file.parent.name}.{file.stem}") for file in files)


@cache
def module(service: Service, name: str) -> ModuleType | None:
    """One service's module of this name, like `modules`. None if it has none, or if an extension brings the service."""
    if not service.is_built_in or not (service.folder / f"{name}.py").is_file():
        return None
    return import_module(f"{__package__}.{service.folder.name}.{name}")


@cache
def _built_in() -> tuple[Any, ...]:
    names = sorted((*(service.folder.name for service in Service), *_SHARED_MODULES))
    packages = [import_module(f"{__package__}.{name}") for name in names]
    by_identity = {id(value): value for package in packages for value in _constants(package)}
    return tuple(sorted(by_identity.values(), key=lambda value: value.service.facts.position))


def _constants(package: ModuleType) -> list[Any]:
    """The module's public values that belong to a service."""
    public = (value for name, value in vars(package).items() if not name.startswith("_"))
    return [value for value in public if isinstance(getattr(value, "service", None), Service)]
