"""The reference of the Python API, from the signatures and docstrings of the names that the releases pin."""

from __future__ import annotations

import inspect
import re
from collections.abc import Iterator
from enum import Enum
from typing import Any

from halab.fault import checkers
from tests.manual import markdown
from tests.released import python_api

PAGE = markdown.DOCS / "reference" / "python-api.md"
_INTRODUCTION = """The guides show these names at work: [`halab`](../guides/python.md),
[`halab.fault`](../guides/faults.md#from-python), [`halab.pulumi`](../guides/pulumi.md#a-cloud-in-your-own-program)
and [`halab.upgrade`](../guides/upgrade.md#from-python).
The names of `halab.extension` are in [Add a service](../guides/add-a-service.md).
Names on neither page may change between releases."""
#: Users get these objects from halab, and never call their constructors.
_MADE_BY_HALAB = {"halab.Cloud", "halab.Node", "halab.fault.Injection"}


class _Source(str):
    """Text that `inspect.Signature` prints without quotes."""

    def __repr__(self) -> str:
        return str(self)


def page() -> str:
    objects = python_api.public()
    by_module: dict[str, list[str]] = {}
    for path, value in objects.items():
        parent = path.rpartition(".")[0]
        if not inspect.ismodule(value) and not inspect.isclass(objects.get(parent)):
            by_module.setdefault(parent, []).append(path)
    modules = sorted(by_module)
    index = "\n".join(f"- [{module}](#{module.replace('.', '')})" for module in modules)
    parts = [markdown.GENERATED, "# Python API", _INTRODUCTION, index]
    for module in modules:
        parts.append(f"## {module}")
        for path in by_module[module]:
            parts.extend(_entry(path, objects))
    return markdown.blocks(parts)


def _entry(path: str, objects: dict[str, Any]) -> Iterator[str]:
    value = objects[path]
    name = path.rpartition(".")[2]
    yield f"### {name}"
    own_name = getattr(value, "__name__", name)
    if own_name != name and objects.get(path.removesuffix(name) + own_name) is value:
        yield f"Another name of `{own_name}`."
    elif inspect.isclass(value):
        yield f"```python\n{_class_line(path, value, objects)}\n```"
        yield _own_docstring(value)
        yield "\n".join(_members(path, value, objects))
    elif inspect.isfunction(value):
        yield f"```python\n{_call(name, value)}\n```"
        yield inspect.getdoc(value) or ""


def _class_line(path: str, cls: type, objects: dict[str, Any]) -> str:
    name = path.rpartition(".")[2]
    constructor = cls.__init__
    is_halabs = inspect.isfunction(constructor) and constructor.__module__.startswith("halab")
    if is_halabs and path not in _MADE_BY_HALAB:
        return _call(name, constructor).removesuffix(" -> None")
    bases = [base.__name__ for base in cls.__bases__ if base in objects.values() or issubclass(base, Exception)]
    return f"class {name}({', '.join(bases)})" if bases else f"class {name}"


def _own_docstring(cls: type) -> str:
    """A dataclass without a docstring gets its signature as one, which is left out here."""
    text = inspect.cleandoc(cls.__doc__ or "")
    return "" if text.startswith(f"{cls.__name__}(") else text


def _members(path: str, cls: type, objects: dict[str, Any]) -> Iterator[str]:
    """A list item for each member, except those that a public base class lists already."""
    if issubclass(cls, Enum):
        yield from (f'- `{member.name} = "{member.value}"`' for member in cls)
        return
    public_bases = [base for base in cls.__mro__[1:] if base in objects.values()]
    for member_path, member in objects.items():
        parent, _, name = member_path.rpartition(".")
        if parent != path or name.startswith("_"):
            continue
        if any(hasattr(base, name) for base in public_bases):
            continue
        spelling, meaning = _member(cls, name, member)
        meaning = " ".join(meaning.split())
        yield f"- `{spelling}`: {meaning}" if meaning else f"- `{spelling}`"


def _member(cls: type, name: str, member: Any) -> tuple[str, str]:
    """How a method or an attribute is written, and what its source says about it."""
    function = getattr(member, "__func__", member)
    if inspect.isfunction(function):
        prefix = f"{cls.__name__}." if isinstance(member, classmethod | staticmethod) else ""
        return _call(prefix + name, function), inspect.getdoc(function) or ""
    getter = getattr(member, "fget", None) or getattr(member, "func", None)
    if getter is not None:
        return _typed(name, getter.__annotations__.get("return")), inspect.getdoc(getter) or ""
    for base in cls.__mro__:
        annotations = inspect.get_annotations(base)
        if name in annotations:
            return _typed(name, annotations[name]), _field_comment(base, name)
    # The constructor assigns it, often from a parameter of the same name.
    return _typed(name, getattr(cls.__init__, "__annotations__", {}).get(name)), ""


def _typed(name: str, annotation: Any) -> str:
    return name if annotation is None else f"{name}: {_annotation(annotation)}"


def _field_comment(cls: type, field: str) -> str:
    """The `#:` lines before a field in the source of its class, or the string after it."""
    source = inspect.getsource(cls)
    if comment := re.search(rf"((?:^ +#: .*\n)+) +{field}:", source, re.MULTILINE):
        return comment[1].replace("#: ", "")
    docstring = re.search(rf'^ +{field}: .*\n +"""(.*)"""', source, re.MULTILINE)
    return docstring[1] if docstring else ""


def _signature(function: Any) -> inspect.Signature:
    """A factory of checkers takes the arguments of its check, apart from the history."""
    signature = inspect.signature(function)
    if function.__qualname__ != checkers.max_lost.__qualname__:
        return signature
    _, *parameters = inspect.signature(inspect.getclosurevars(function).nonlocals["check"]).parameters.values()
    return signature.replace(parameters=parameters)


def _call(name: str, function: Any) -> str:
    signature = _signature(function)
    parameters = [
        parameter.replace(annotation=_annotation(parameter.annotation), default=_default(parameter.default))
        for parameter in signature.parameters.values()
        if parameter.name not in ("self", "cls")
    ]
    readable = signature.replace(parameters=parameters, return_annotation=_annotation(signature.return_annotation))
    keyword = "async " if inspect.iscoroutinefunction(function) else ""
    return f"{keyword}{name}{readable}"


def _annotation(annotation: Any) -> Any:
    if annotation is inspect.Parameter.empty:
        return annotation
    text = getattr(annotation, "__forward_arg__", annotation)
    return _Source(text if isinstance(text, str) else inspect.formatannotation(text))


def _default(default: Any) -> Any:
    """A default whose `repr` has an address in memory, or is no Python, is shown as `...`."""
    if isinstance(default, Enum):
        return _Source(f"{type(default).__name__}.{default.name}")
    is_unreadable = default is not inspect.Parameter.empty and "<" in repr(default)
    return _Source("...") if is_unreadable else default
