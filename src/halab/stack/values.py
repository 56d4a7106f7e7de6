"""Reads a stack file as flat keys and values, so that two files can be compared whatever their layout and comments."""

from __future__ import annotations

import hashlib
import json
from collections.abc import Iterator, Mapping
from pathlib import Path

from halab import debug
from halab.components.variant import CONFIG_KEY, document


def read(file: Path) -> dict[str, object]:
    """The values by their dotted keys, such as {"timers.token": 3000}. Empty if the file describes no stack."""
    try:
        return dict(_flat(document.tree(file.read_bytes())["config"][CONFIG_KEY]))
    except OSError, ValueError, KeyError, TypeError, AttributeError:
        debug.handled()
        return {}


def _flat(tree: Mapping[str, object], prefix: str = "") -> Iterator[tuple[str, object]]:
    for key, value in tree.items():
        # A role without keys still has nodes.
        if isinstance(value, Mapping) and (value or prefix != "roles."):
            yield from _flat(value, f"{prefix}{key}.")
        else:
            yield f"{prefix}{key}", value


def digest(file: Path) -> str:
    """A short hash of the file's values, or "" if it has none.

    It leaves out the timer profile, which `compare --profile` overrides, and which a result stores separately.
    """
    values = {key: value for key, value in read(file).items() if key != "timers.profile"}
    return hashlib.sha256(json.dumps(values, sort_keys=True, default=str).encode()).hexdigest()[:12] if values else ""
