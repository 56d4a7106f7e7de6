"""Recovers the settings as the user typed them. The Pulumi CLI sorts their keys, and turns 3.0 into 3."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path

from halab import debug
from halab.components.model.topology import Topology, derive
from halab.components.variant import CONFIG_KEY, document
from halab.components.variant.own import Settings


def restored(topology: Topology, description: object, file: Path) -> tuple[Topology, object]:
    """Return the topology and the stack's `description` with the settings as `file` spells them.

    Both stay unchanged if the engine has passed other settings than those of that file.
    """
    if not isinstance(description, Mapping) or not description.get("settings"):
        return topology, description
    try:
        typed = document.tree(file.read_bytes())["config"][CONFIG_KEY]["settings"]
    except OSError, ValueError, KeyError, TypeError:
        debug.handled()
        return topology, description
    if _meaning(typed) != _meaning(description["settings"]):
        return topology, description
    stack = replace(topology.stack, settings=Settings().recall(typed))
    return derive(stack), {**description, "settings": typed}


def _meaning(value: object) -> object:
    """The value with its numbers and texts in one spelling, so that it is the same from either engine."""
    if isinstance(value, Mapping):
        return {key: _meaning(item) for key, item in value.items()}
    if isinstance(value, list):
        return [_meaning(item) for item in value]
    with debug.ignoring(ValueError):
        return repr(float(str(value)))
    return "" if value is None else str(value)
