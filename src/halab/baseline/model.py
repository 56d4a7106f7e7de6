"""What a baseline holds, and its stored format. Pure."""

from __future__ import annotations

import base64
import json
import re
import zlib
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from halab.components.model.topology import Topology
from halab.errors import HalabError, NewerError, RefusedError

FORMAT = 1
#: The baseline of a reset that names none. It is the new cloud's until a user marks another.
DEFAULT = "default"
_NAME = re.compile(r"[a-z0-9][a-z0-9._-]{0,62}")

#: As the database writes it: bytes for a binary column, and text for any other.
Value = str | bytes | None
Row = tuple[Value, ...]
#: The things in a store, by name (components/stores).
State = Mapping[str, Any]


class UnfitError(HalabError):
    """The cloud cannot be put back to the baseline while it runs. Nothing was changed."""


@dataclass(frozen=True, slots=True)
class Layout:
    """A table's columns with their types, and those of its primary key."""

    columns: tuple[str, ...]
    types: tuple[str, ...]
    key: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class Table:
    layout: Layout
    checksum: str
    rows: Sequence[Row]


@dataclass(frozen=True, slots=True)
class Copy:
    """A store as it was. `spared`: the names in it that a reset leaves alone."""

    state: State
    spared: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class Baseline:
    """`shape` is that of its stack. `tables` are by "database.table", and `copies` by `Place.name`."""

    id: str
    shape: Mapping[str, str]
    tables: Mapping[str, Table]
    copies: Mapping[str, Copy]


def require_name(name: str) -> None:
    if not _NAME.fullmatch(name):
        rule = "up to 63 of a-z, 0-9, '.', '_' and '-' are needed, the first a letter or digit"
        raise RefusedError(f"baseline: {name!r}: {rule}")


def shape(topology: Topology) -> dict[str, str]:
    """What `up` enters into the services' tables. Rows from before a change of it would undo that change."""
    stack = topology.stack
    return {
        "release": str(stack.release),
        **{f"node {node.name}": " ".join(sorted(node.services)) for node in topology.nodes},
        **{f"image {guest.name}": guest.checksum for guest in stack.images},
        **{f"VIP {vip.name}": str(vip.ip) for vip in topology.vips},
    }


def differences(kept: State, found: State) -> list[str]:
    """A phrase for each thing that is not as it was."""
    return [
        f"{name} is {'new' if name not in kept else 'missing' if name not in found else 'changed'}"
        for name in sorted(kept.keys() | found.keys())
        if name not in kept or name not in found or kept[name] != found[name]
    ]


def encode(baseline: Baseline) -> bytes:
    tables = {
        name: [table.layout.columns, table.layout.types, table.layout.key, table.checksum, table.rows]
        for name, table in baseline.tables.items()
    }
    copies = {name: [copy.state, copy.spared] for name, copy in baseline.copies.items()}
    document = {"format": FORMAT, "id": baseline.id, "shape": baseline.shape, "tables": tables, "copies": copies}
    return zlib.compress(json.dumps(document, default=_encode_binary).encode())


def decode(name: str, content: bytes) -> Baseline:
    """Raises UnfitError for a damaged one, and NewerError for a newer halab's."""
    try:
        document = json.loads(zlib.decompress(content))
        if document["format"] > FORMAT:
            raise NewerError(f"baseline {name}", document["format"], FORMAT)
        tables = {table: _decode_table(*fields) for table, fields in document["tables"].items()}
        copies = {place: Copy(state, tuple(spared)) for place, (state, spared) in document["copies"].items()}
        return Baseline(document["id"], document["shape"], tables, copies)
    except zlib.error, ValueError, KeyError, TypeError:
        raise UnfitError(f"the baseline {name} is damaged") from None


def _encode_binary(value: bytes) -> list[str]:
    return [base64.b64encode(value).decode()]


def _decode_table(columns: list[str], types: list[str], key: list[str], checksum: str, rows: list[Any]) -> Table:
    decoded = [tuple(base64.b64decode(value[0]) if isinstance(value, list) else value for value in row) for row in rows]
    return Table(Layout(tuple(columns), tuple(types), tuple(key)), checksum, decoded)
