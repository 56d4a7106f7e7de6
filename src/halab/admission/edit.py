"""Changing one value in a YAML text and leaving the rest of it, comments too, as it is. Pure."""

from __future__ import annotations

import re
import textwrap
from collections.abc import Mapping, Sequence
from typing import Any

import yaml

from halab.components.variant import document

_MARK = "halab-puts-a-block-here"


class EditError(ValueError):
    """The value cannot be put there; the message says where it stops."""


def put(text: str, path: Sequence[str], value: Any) -> str:
    """`text`, a YAML document of mappings, with `value` at `path`; mappings on the way that are missing are made.

    Raises EditError where something on the way is no mapping.
    """
    node = yaml.compose(text, Loader=yaml.SafeLoader)
    for depth, key in enumerate(path):
        if not isinstance(node, yaml.MappingNode):
            raise EditError(f"{'.'.join(path[:depth])}: is not a mapping, so it has no key {key!r}")
        found = next((child for name, child in node.value if name.value == key), None)
        if found is None:
            for missing in reversed(path[depth + 1 :]):
                value = {missing: value}
            return _insert(text, node, f"{_flow(key)}: {_flow(value)}")
        node = found
    assert node is not None, "a path has at least one key"
    begin = node.start_mark.index
    end = _last_part(node).end_mark.index
    kept = text[begin:end]
    # A block of text ends where the next key begins.
    tail = kept[len(kept.rstrip()) :]
    space = "" if text[begin - 1].isspace() else " "
    if isinstance(node, yaml.SequenceNode) and not node.flow_style:
        space = "  "  # Its dashes may stand in the column of its key, where no other value may.
    return text[:begin] + space + _flow(value) + tail + text[end:]


def _last_part(node: yaml.Node) -> yaml.Node:
    """The last value inside a block. The block's own end lies after the comments that follow it."""
    while isinstance(node, yaml.CollectionNode) and not node.flow_style:
        last = node.value[-1]
        node = last[1] if isinstance(node, yaml.MappingNode) else last
    return node


def put_block(text: str, path: Sequence[str], items: Mapping[str, Any] | list[str]) -> str:
    """As `put`, with a line for each key of a mapping or item of a list. Within a flow it stays on one line."""
    marked = put(text, path, _MARK)
    place = re.search(rf"^( *){re.escape(path[-1])}:\s+{_MARK}.*$", marked, re.MULTILINE)
    if place is None:
        return put(text, path, items)
    block = yaml.dump({path[-1]: items}, Dumper=_Dumper, default_flow_style=False, width=10**6, sort_keys=False)
    return marked[: place.start()] + textwrap.indent(block.rstrip(), place[1]) + marked[place.end() :]


def _insert(text: str, mapping: yaml.MappingNode, entry: str) -> str:
    """A last entry for the mapping."""
    if mapping.flow_style:
        at = mapping.end_mark.index - 1
        before = text[:at].rstrip() if mapping.value else text[:at]
        return f"{before}{', ' if mapping.value else ''}{entry}{text[at:]}"
    last = mapping.value[-1][1].end_mark.index
    at = len(text[:last].rstrip())
    line_end = text.find("\n", at)
    at = len(text) if line_end < 0 else line_end
    indent = " " * mapping.value[0][0].start_mark.column
    return f"{text[:at]}\n{indent}{entry}{text[at:] or chr(10)}"


class _Dumper(yaml.SafeDumper):
    """Also quotes the texts that a stack file refuses without quotes, such as 1e3."""

    def ignore_aliases(self, data: Any) -> bool:
        """A stack file has no anchors."""
        return True

    def represent_text(self, text: str) -> yaml.ScalarNode:
        return self.represent_scalar("tag:yaml.org,2002:str", text, "'" if document.needs_quotes(text) else None)


_Dumper.add_representer(str, _Dumper.represent_text)


def _flow(value: Any) -> str:
    """On one line, as it may stand in another flow: written as an item of a list, a text with a comma gets quotes."""
    line = yaml.dump([value], Dumper=_Dumper, default_flow_style=True, width=10**6, sort_keys=False)
    return line.strip()[1:-1]
