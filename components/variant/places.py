"""Finds where a misplaced or misspelt key belongs, for the hints in error messages."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from functools import cache

from halab.components.variant.keys import SECTIONS, TOP, role_keys
from halab.components.variant.model import Role
from halab.components.variant.problems import ANY, Path, nearest


@cache
def _all() -> tuple[Path, ...]:
    def found() -> Iterator[Path]:
        yield from ((key.name,) for key in TOP)
        yield ("roles",)
        yield from (("roles", str(role)) for role in Role)
        yield from (("roles", ANY, key.name) for key in role_keys(Role.CONTROLLER))
        for section, keys in SECTIONS.items():
            yield (section,)
            yield from ((section, key.name) for key in keys)

    return tuple(found())


def places(name: str, value: object = None, here: Path = ()) -> tuple[Path, ...]:
    """The paths other than `here` at which a key of this name exists. `ANY` in a path stands for every role.

    If some of them take a mapping and some do not, only those that suit `value` are returned.
    """
    found = tuple(path for path in _all() if path[-1] == name and path != here)
    return tuple(path for path in found if holds_keys(path) == isinstance(value, Mapping)) or found


def holds_keys(path: Path) -> bool:
    """Whether the key at this path takes a mapping."""
    top = path[0] in (*SECTIONS, "settings") and len(path) == 1
    return top or (path[0] == "roles" and len(path) < 3) or path == ("hypervisor", "hosts")


def meant(name: str) -> str:
    """The known key that is closest to a misspelt one, or ""."""
    return nearest(name, {path[-1] for path in _all()}, 0.8)


def told(paths: tuple[Path, ...]) -> str:
    """The paths as a phrase for a message."""
    return " and ".join(sorted(".".join("ROLE" if key == ANY else key for key in path) for path in paths))
