"""Prepares a stack file as the configuration of an engine, and warns of what is left out."""

from __future__ import annotations

from pathlib import Path
from typing import Any

from halab import debug
from halab.components.variant import CONFIG_KEY, document, warnings


def needed(file: Path) -> dict[str, Any]:
    """The file's content without encrypted values and their salt. Those belong to other programs and passphrases.

    It is empty for an unreadable file, since a stack can be taken down without one.
    """
    tree = _tree(file)
    if isinstance(config := tree.get("config"), dict) and CONFIG_KEY in config:
        config.pop("stack", None)  # an engine would read it in place of halab:stack
    if not (keys := _sealed(tree)):
        return tree
    return {"config": {key: value for key, value in tree["config"].items() if key not in keys}}


def _sealed(tree: dict[str, Any]) -> list[str]:
    """The keys of `config` that have an encrypted value."""
    config = tree.get("config")
    return [key for key, value in config.items() if _is_sealed(value)] if isinstance(config, dict) else []


def notes(file: Path) -> list[str]:
    """Warnings about a stack file: keys that resemble halab's own, and encrypted values that `needed` leaves out."""
    keys = _sealed(_tree(file))
    sealed = [f"{file.name}: {key!r} is encrypted, and halab needs none of it: it is left out" for key in keys]
    return [*lookalikes(file), *sealed]


def lookalikes(file: Path) -> list[str]:
    """Warnings about keys that halab ignores although they resemble its own; none for an unreadable file."""
    try:
        return warnings(file.read_bytes(), file.name)
    except OSError:
        debug.handled()
        return []


def _is_sealed(value: object) -> bool:
    if isinstance(value, dict):
        return set(value) == {"secure"} or _is_sealed(list(value.values()))
    return isinstance(value, list) and any(map(_is_sealed, value))


def _tree(file: Path) -> dict[str, Any]:
    try:
        return document.tree(file.read_bytes())
    except OSError, ValueError:
        debug.handled()
        return {}
