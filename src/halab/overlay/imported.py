"""Marks the `code` of an imported stack file, so that a file from elsewhere makes this host fetch and build nothing."""

from __future__ import annotations

import json

import yaml

from halab.components.variant import CONFIG_KEY
from halab.components.variant.code import IMPORTED


def marked(description: str) -> str:
    """The stack file with IMPORTED before each value of `code`. The rest of the text stays as it is."""
    node = yaml.compose(description, Loader=yaml.SafeLoader)
    for key in ("config", CONFIG_KEY, "code"):
        entries = node.value if isinstance(node, yaml.MappingNode) else ()
        node = next((value for name, value in entries if name.value == key), None)
    if not isinstance(node, yaml.SequenceNode):
        return description
    for item in reversed(node.value):
        value = json.dumps(IMPORTED + str(item.value).removeprefix(IMPORTED), ensure_ascii=False)
        description = description[: item.start_mark.index] + value + description[item.end_mark.index :]
    return description
