"""Changed stacks, for tests of what a change may do."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

import yaml

from halab.components.model.topology import Topology, derive
from halab.components.variant import CONFIG_KEY, parse
from tests.pure.support.stacks import PROJECT


def changed(file: str, **keys: Any) -> Topology:
    """A stack file's topology with other values; `roles__ovn__count=4` is the key roles.ovn.count, None removes it."""
    return derive(parse("any", edited(file, {path.replace("__", "."): value for path, value in keys.items()})))


def edited(file: str, keys: Mapping[str, Any]) -> dict[str, Any]:
    """A stack file's description with other values by dotted path."""
    described = yaml.safe_load((PROJECT / "stacks" / file).read_text())["config"][CONFIG_KEY]
    for path, value in keys.items():
        *above, last = path.split(".")
        place = described
        for key in above:
            place = place.setdefault(key, {})
        place[last] = value
        if value is None:
            del place[last]
    return described
