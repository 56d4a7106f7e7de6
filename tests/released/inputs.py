"""Observes what halab accepts from pytest, from a Pulumi program and from the environment."""

from __future__ import annotations

import importlib
import re
import tomllib
from collections.abc import Iterator, Mapping
from pathlib import Path
from types import UnionType
from typing import Any, Literal, Required, Union, get_args, get_origin, get_type_hints, is_typeddict
from unittest import mock

from halab.pytest_plugin import marker
from tests.released.compatibility import Facts
from tests.released.observe import facts

_VARIABLE = r"(HALAB_[A-Z_]+|PULUMI_CONFIG_PASSPHRASE)"


def pytest_plugin(project: Path) -> dict[str, Facts]:
    """The options, markers, marker keywords and fixtures of the plugin that the package registers."""
    package = tomllib.loads((project / "pyproject.toml").read_text())["project"]
    plugin = importlib.import_module(package["entry-points"]["pytest11"]["halab"])
    offered = dict(_options(plugin)) | dict(_markers(plugin))
    for keyword, (annotation, _) in marker._TYPES.items():
        offered[f"marker keyword {keyword}"] = _accepted(annotation)
    for name, value in vars(plugin).items():
        if fixture := getattr(value, "_fixture_function_marker", None):
            offered[f"fixture {fixture.name or name}"] = facts(kind=f"{fixture.scope} scope")
    return offered


def _options(plugin: Any) -> Iterator[tuple[str, Facts]]:
    parser = mock.Mock()
    plugin.pytest_addoption(parser)
    for spellings, settings in parser.getgroup().addoption.call_args_list:
        for spelling in spellings:
            yield spelling, facts(default=settings.get("default"), flag=settings.get("action") == "store_true")


def _markers(plugin: Any) -> Iterator[tuple[str, Facts]]:
    config = mock.Mock(getoption=lambda _: None)
    plugin.pytest_configure(config)
    for (setting, line), _ in config.addinivalue_line.call_args_list:
        if setting == "markers":
            yield f"marker {line.partition('(')[0]}", {}


def typed_keys(typed_dict: Any, path: str = "args") -> dict[str, dict[str, Facts]]:
    """The keys of a TypedDict and of those nested in it, by the path of each dictionary."""
    sections: dict[str, dict[str, Facts]] = {path: {}}
    for key, annotation in get_type_hints(typed_dict, include_extras=True).items():
        sections[path][key] = _accepted(annotation) | facts(required=get_origin(annotation) is Required)
        for nested in filter(is_typeddict, _parts(annotation)):
            sections |= typed_keys(nested, f"{path}.{key}")
    return sections


def _accepted(annotation: Any) -> Facts:
    parts = list(_parts(annotation))
    classes = {Mapping if is_typeddict(part) else part for part in parts if isinstance(part, type)}
    words = [part for part in parts if isinstance(part, str)]
    return facts(types=sorted(cls.__name__ for cls in classes), words=words or None)


def _parts(annotation: Any) -> Iterator[Any]:
    """The classes and literal values that an annotation is made of."""
    origin = get_origin(annotation)
    if origin not in (Literal, Required, Union, UnionType):
        yield origin or annotation
    for argument in get_args(annotation):
        yield from _parts(argument)


def environment_variables(project: Path) -> dict[str, Facts]:
    """Those that the manual names and that the code or the launcher uses."""
    manual = "".join(page.read_text() for page in project.glob("docs/**/*.md"))
    code = "".join(file.read_text() for file in project.glob("src/halab/**/*.py"))
    used = set(re.findall(f'"{_VARIABLE}"', code))
    used.update(re.findall(rf"\$\{{?{_VARIABLE}", (project / "halab").read_text()))
    return {name: {} for name in sorted(used.intersection(re.findall(_VARIABLE, manual)))}
