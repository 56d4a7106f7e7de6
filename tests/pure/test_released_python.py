"""Python code, pytest suites and Pulumi programs that were written for a release still fit today's halab."""

from __future__ import annotations

from pathlib import Path
from types import ModuleType
from typing import Literal, Required, TypedDict

import pytest

from halab import pytest_plugin
from halab.pulumi import CloudArgs
from halab.pytest_plugin import marker
from tests.released import LATER_RELEASES, inputs, python_api, surface
from tests.released.compatibility import breaks, breaks_within

PROJECT = Path(__file__).parents[2]
LIBRARY = """
from abc import ABC, abstractmethod
from dataclasses import dataclass
from enum import Enum
class Refused(ValueError): ...
class Health(Enum): GOOD = "good"
@dataclass
class Result:
    ok: bool
class Lab(ABC):
    def __init__(self): self.seed = 1
    def stop(self): ...
def up(stack, name, *, keep=False): ...
"""

later_releases = pytest.mark.parametrize("commit", LATER_RELEASES)


@later_releases
def test_every_released_name_is_the_same_kind_of_thing(commit: str) -> None:
    assert breaks(surface(commit)["python_names"], python_api.names(python_api.public())) == []


@later_releases
def test_every_released_call_still_fits_its_signature(commit: str) -> None:
    assert breaks_within(surface(commit)["python_signatures"], python_api.signatures(python_api.public())) == []


def breaks_of_edit(old_text: str, new_text: str) -> list[str]:
    names, signatures = [], []
    assert old_text in LIBRARY
    for source in (LIBRARY, LIBRARY.replace(old_text, new_text)):
        module = ModuleType("halab")
        exec(source, vars(module))
        objects = dict(python_api.contents(module))
        names.append(python_api.names(objects))
        signatures.append(python_api.signatures(objects))
    return breaks(*names) + breaks_within(*signatures)


@pytest.mark.parametrize(
    ("old_text", "new_text"),
    [
        ("keep=False", "fresh=True, keep=False"),
        ("name, *,", "name='lab',"),
        ("ok: bool", "ok: bool\n    seconds: float = 0"),
        ('"good"', '"good"; BAD = "bad"'),
        ("def up", "def down(stack): ...\ndef up"),
    ],
)
def test_an_addition_to_the_api_is_allowed(old_text: str, new_text: str) -> None:
    assert breaks_of_edit(old_text, new_text) == []


@pytest.mark.parametrize(
    ("old_text", "new_text", "complaint"),
    [
        ("def up", "def start", "up is gone"),
        ("def up", "async def up", "up: kind was function"),
        ("keep=", "stay=", "up keep is gone"),
        ("keep=False", "keep=True", "keep: default was False"),
        ("keep=False", "keep", "keep: required"),
        ("stack, name", "name, stack", "stack: position was 1"),
        ("name, *", "*, name", "name: position was 2"),
        ("stack,", "stack, /,", "stack: positional_only"),
        ("ok: bool", "ok: bool\n    seconds: float", "seconds is new and required"),
        ("self.seed", "self._seed", "Lab.seed is gone"),
        ("def stop", "@property\n    def stop", "stop: kind was function"),
        ("def stop", "@abstractmethod\n    def stop", "Lab: abstract"),
        ("ValueError", "Exception", "Refused: bases"),
        ('"good"', '"fine"', "Health: values"),
    ],
)
def test_an_incompatible_change_of_the_api_is_noticed(old_text: str, new_text: str, complaint: str) -> None:
    assert complaint in "\n".join(breaks_of_edit(old_text, new_text))


@later_releases
def test_the_component_takes_its_released_arguments(commit: str) -> None:
    assert breaks_within(surface(commit)["component_arguments"], inputs.typed_keys(CloudArgs)) == []


def test_arguments_may_get_wider_but_not_narrower() -> None:
    class Narrow(TypedDict, total=False):
        cache: Literal["shared"]
        count: Required[int]

    class Wide(TypedDict, total=False):
        cache: Literal["shared", "local"]
        count: int | None
        trial: bool

    narrow, wide = inputs.typed_keys(Narrow), inputs.typed_keys(Wide)
    assert breaks_within(narrow, wide) == []
    assert breaks_within(wide, narrow) == [
        "args cache: words was ['shared', 'local'], is ['shared']",
        "args count: required was None, is True",
        "args count: types was ['NoneType', 'int'], is ['int']",
        "args trial is gone",
    ]


@later_releases
def test_the_pytest_plugin_has_its_released_options_marker_and_fixtures(commit: str) -> None:
    assert breaks(surface(commit)["pytest"], inputs.pytest_plugin(PROJECT)) == []


def test_what_the_pytest_plugin_loses_is_noticed(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delattr(pytest_plugin, "cloud")
    monkeypatch.delitem(marker._TYPES, "restore")
    for hook in ("pytest_addoption", "pytest_configure"):
        monkeypatch.setattr(pytest_plugin, hook, lambda _: None)
    complaints = breaks(surface("960653e")["pytest"], inputs.pytest_plugin(PROJECT))
    for name in ("fixture cloud", "marker halab", "marker keyword restore", "--halab-logs"):
        assert f"{name} is gone" in complaints
