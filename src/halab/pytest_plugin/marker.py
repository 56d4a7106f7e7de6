"""The cloud that a test's `halab` markers ask for."""

from __future__ import annotations

import hashlib
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest

from halab.errors import RefusedError
from halab.project import cache_root

_TYPES: dict[str, tuple[Any, str]] = {
    **dict.fromkeys(("stack", "name"), (str, "a name")),
    **dict.fromkeys(("project", "state"), (str | Path, "a path")),
    "set": (dict, 'a dict such as {"timers.token": 3000}'),
    "restore": (bool | None, "True or False"),
    "engine": (str, "auto, cli or embedded"),
    "parallel": (int, "a number"),
    **dict.fromkeys(
        ("reset", "verify", "fence_proof", "golden", "fresh", "overcommit", "doctor", "install", "verbose"),
        (bool, "True or False"),
    ),
}


@dataclass(frozen=True, slots=True)
class Wanted:
    """`options` are arguments of `Cloud.up`. Tests with the same `key` share a cloud."""

    stack: str
    restore: bool | None
    options: dict[str, Any]
    reset: bool = False

    @property
    def key(self) -> str:
        changes = sorted(self.options.get("set", {}).items())
        return repr((self.stack, sorted((self.options | {"set": changes}).items())))


def wanted(item: pytest.Item) -> Wanted:
    """Merge the markers from the test outwards, up to the first that names a stack. Raises RefusedError."""
    merged: dict[str, Any] = {}
    for marker in item.iter_markers("halab"):
        if len(marker.args) + ("stack" in marker.kwargs) > 1:
            raise RefusedError(f"marker: {marker.args!r}: one stack is needed; parametrize the test for several")
        given = dict(zip(["stack"], marker.args, strict=False), **marker.kwargs)
        for key, value in given.items():
            if key not in _TYPES:
                raise RefusedError(f"marker: {key}: no such option; there are {', '.join(_TYPES)}")
            if not isinstance(value, _TYPES[key][0]) or (key == "set" and not all(isinstance(k, str) for k in value)):
                raise RefusedError(f"marker: {key}: {value!r}: {_TYPES[key][1]} is needed")
        merged = given | merged | {"set": given.get("set", {}) | merged.get("set", {})}
        if "stack" in given:
            break
    if "name" in merged and "state" not in merged:
        raise RefusedError(f"marker: name: {merged['name']!r}: a state folder for the tests is needed too (state=)")
    stack = merged.pop("stack", item.config.getoption("halab_stack"))
    restore, reset = merged.pop("restore", None), merged.pop("reset", False)
    return Wanted(stack, restore, merged, reset)


def digest(*parts: object) -> str:
    return hashlib.sha256(ascii(parts).encode()).hexdigest()[:8]


def leases_folder(root: Path) -> Path:
    """Where the clouds of the tests below `root` are recorded."""
    return cache_root() / "pytest" / digest(str(root))
