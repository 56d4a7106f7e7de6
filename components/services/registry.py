"""What the modules of this folder declare. No list names them: a new module counts by being there."""

from __future__ import annotations

from functools import cache
from importlib import import_module
from pathlib import Path
from typing import Any

from halab.components.variant import Service


def declared[T](kind: type[T]) -> tuple[T, ...]:
    """The modules' public constants of a class with a `service`, in the order of Service. Not while one is imported."""
    return tuple(value for value in _constants() if isinstance(value, kind))


@cache
def _constants() -> list[Any]:
    names = sorted(path.stem for path in Path(__file__).parent.glob("[a-z]*.py"))
    found = {
        id(value): value
        for module in names
        for name, value in vars(import_module(f"{__package__}.{module}")).items()
        if not name.startswith("_") and isinstance(getattr(value, "service", None), Service)
    }
    return sorted(found.values(), key=lambda value: list(Service).index(value.service))
