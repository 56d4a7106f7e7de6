"""The tables of the services' databases: reading them, comparing them with a baseline, and putting them back.

Each function runs in a transaction. Databases that users have added are left alone.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Mapping

from pymysql.cursors import Cursor

from halab.baseline import rows
from halab.baseline.database import fetch
from halab.baseline.model import Layout, Table
from halab.baseline.rows import Change
from halab.components.model.topology import Topology
from halab.components.recipes.resetting import Bookkeeping
from halab.components.services import galera
from halab.components.services.registry import declared

_COLUMNS = (
    "SELECT CONCAT(table_schema, '.', table_name), column_name, column_type, column_key "
    "FROM information_schema.columns WHERE table_schema = %s ORDER BY table_name, ordinal_position"
)
#: Rows that one statement deletes.
_BATCH = 500


def layouts(cursor: Cursor, topology: Topology) -> dict[str, Layout]:
    """By "database.table"."""
    columns = defaultdict(list)
    for database in galera.databases(topology):
        for table, *column in fetch(cursor, _COLUMNS, (database,)):
            columns[table].append(column)
    return {
        table: Layout(
            tuple(name for name, _, _ in listed),
            tuple(kind for _, kind, _ in listed),
            tuple(name for name, _, key in listed if key == "PRI"),
        )
        for table, listed in columns.items()
    }


def read(cursor: Cursor, topology: Topology) -> dict[str, Table]:
    found = layouts(cursor, topology)
    checksums = _checksums(cursor, found)
    return {
        name: Table(layout, checksums[name], fetch(cursor, _select(name)) if checksums[name] != "0" else ())
        for name, layout in found.items()
    }


def changes(cursor: Cursor, topology: Topology, kept: Mapping[str, Table], *, lock: bool = False) -> dict[str, Change]:
    """For each table that differs. With `lock`, clients wait for those tables until the transaction ends."""
    bookkeeping = {entry.table: entry for entry in declared(Bookkeeping, topology.stack)}
    compared = [name for name in kept if name not in bookkeeping or bookkeeping[name].columns]
    found = {}
    for name, checksum in _checksums(cursor, compared).items():
        if checksum == kept[name].checksum:
            continue
        change = rows.change(kept[name], fetch(cursor, _select(name)), bookkeeping.get(name))
        if change and lock:
            change = rows.change(kept[name], fetch(cursor, f"{_select(name)} FOR UPDATE"), bookkeeping.get(name))
        if change:
            found[name] = change
    return found


def put_back(cursor: Cursor, topology: Topology, kept: Mapping[str, Table]) -> None:
    for name, change in changes(cursor, topology, kept, lock=True).items():
        layout = kept[name].layout
        is_row = " AND ".join(f"{_quoted(column)} <=> %s" for column in rows.key_columns(layout))
        for start in range(0, len(change.stale), _BATCH):
            keys = change.stale[start : start + _BATCH]
            condition = " OR ".join(len(keys) * [is_row])
            cursor.execute(f"DELETE FROM {_named(name)} WHERE {condition}", [value for key in keys for value in key])
        values = ", ".join(len(layout.columns) * ["%s"])
        cursor.executemany(f"INSERT INTO {_named(name)} VALUES ({values})", change.due)


def _checksums(cursor: Cursor, names: Iterable[str]) -> dict[str, str]:
    listed = ", ".join(map(_named, names))
    return dict(fetch(cursor, f"CHECKSUM TABLE {listed}")) if listed else {}


def _select(name: str) -> str:
    return f"SELECT * FROM {_named(name)}"


def _named(table: str) -> str:
    return ".".join(map(_quoted, table.split(".", 1)))


def _quoted(identifier: str) -> str:
    return f"`{identifier.replace('`', '``')}`"
