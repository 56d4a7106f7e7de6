"""Made-up values of halab's types, in which nothing is empty or None, so that their JSON has every key."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import fields, is_dataclass
from enum import Enum
from pathlib import Path
from types import UnionType
from typing import Any, Literal, Union, get_args, get_origin, get_type_hints

from tests.released.json_keys import EACH_VALUE

_SCALARS = {str: "text", int: 1, float: 1.0, bool: True, Path: Path("example"), object: "text", Any: "text"}


def example(annotation: Any, **given: object) -> Any:
    """A value of the type. `given` are fields of a dataclass that are not to be made up."""
    if get_origin(annotation):
        return _generic(get_origin(annotation), get_args(annotation))
    if annotation in _SCALARS:
        return _SCALARS[annotation]
    if issubclass(annotation, Enum):
        return next(iter(annotation))
    hints = get_type_hints(annotation)
    names = [field.name for field in fields(annotation) if field.init] if is_dataclass(annotation) else hints
    made_up = {name: example(hints[name]) for name in names if name not in given}
    return annotation(**made_up, **given)


def _generic(origin: Any, arguments: tuple[Any, ...]) -> Any:
    if origin is Literal:
        return arguments[0]
    if origin in (Union, UnionType):
        return example(arguments[0])
    if issubclass(origin, Mapping):
        return {EACH_VALUE: example(arguments[1])}
    entries = tuple(example(argument) for argument in arguments if argument is not ...)
    return origin(entries) if origin in (list, set, frozenset) else entries
