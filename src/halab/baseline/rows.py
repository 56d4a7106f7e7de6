"""The rows that have to go from a table, and those that have to come, for it to be as in a baseline. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from halab.baseline.model import Layout, Row, Table
from halab.components.recipes.resetting import Bookkeeping
from halab.screen.text import counted


@dataclass(frozen=True, slots=True)
class Change:
    """A row that has changed is in both: its key among the `stale` ones, and its former values among the `due`."""

    stale: Sequence[Row]
    due: Sequence[Row]

    def __bool__(self) -> bool:
        return bool(self.stale or self.due)

    def __str__(self) -> str:
        return f"{counted(len(self.stale), 'row')} new or changed, {len(self.due)} missing or changed"


def key_columns(layout: Layout) -> tuple[str, ...]:
    return layout.key or layout.columns


def change(kept: Table, found: Iterable[Row], bookkeeping: Bookkeeping | None = None) -> Change:
    """The columns of the `bookkeeping` do not count, and keep their present values."""
    columns = kept.layout.columns
    key_places = [columns.index(column) for column in key_columns(kept.layout)]
    own_places = {place for place, column in enumerate(columns) if bookkeeping and column in bookkeeping.columns}
    former = {tuple(row[place] for place in key_places): row for row in kept.rows}
    present = {tuple(row[place] for place in key_places): row for row in found}
    if bookkeeping and bookkeeping.registers:
        present = {key: row for key, row in present.items() if key in former}
    wanted = {
        key: _with_values(row, present[key], own_places) if own_places and key in present else row
        for key, row in former.items()
    }
    stale = [key for key, row in present.items() if wanted.get(key) != row]
    due = [row for key, row in wanted.items() if present.get(key) != row]
    return Change(stale, due)


def _with_values(row: Row, other: Row, places: set[int]) -> Row:
    return tuple(other[place] if place in places else value for place, value in enumerate(row))
