"""Stack files with changes and with mistakes."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import yaml

PROJECT = Path(__file__).resolve().parents[3]
MISTAKES = sorted((Path(__file__).parents[1] / "fixtures" / "stacks").glob("*.yaml"))


def changed(tree: Any, change: Any) -> Any:
    """`tree` with `change` laid over it; a None takes a key away."""
    if not (isinstance(tree, dict) and isinstance(change, dict)):
        return change
    merged = {**tree, **{key: changed(tree.get(key), value) for key, value in change.items()}}
    return {key: value for key, value in merged.items() if value is not None}


def described(change: Any) -> Any:
    document = yaml.safe_load((PROJECT / "stacks" / "Pulumi.collapsed.yaml").read_text())
    return changed(document["config"]["halab:stack"], change)
