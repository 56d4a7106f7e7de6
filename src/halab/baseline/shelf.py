"""The database `halab_baselines`, which has the baselines, and what an unfinished mark or reset has left."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass

from pymysql.cursors import Cursor

from halab.baseline import model
from halab.baseline.database import Database, fetch
from halab.baseline.model import Baseline
from halab.stack.record import now

_SCHEMA = (
    "CREATE DATABASE IF NOT EXISTS halab_baselines",
    # A row without a name is of a baseline whose copies are incomplete or no longer needed.
    "CREATE TABLE IF NOT EXISTS halab_baselines.baselines "
    "(id CHAR(12) PRIMARY KEY, name VARCHAR(63) UNIQUE, marked VARCHAR(20) NOT NULL)",
    "CREATE TABLE IF NOT EXISTS halab_baselines.pieces "
    "(id CHAR(12), piece INT, content LONGBLOB NOT NULL, PRIMARY KEY (id, piece))",
    # The units that a reset has ended, and "" for the reset itself, until it is done.
    "CREATE TABLE IF NOT EXISTS halab_baselines.unfinished (unit VARCHAR(100) PRIMARY KEY)",
)
_COUNT_TABLES = "SELECT COUNT(*) FROM information_schema.tables WHERE table_schema = 'halab_baselines'"
#: Bytes that fit into a statement, even if each has to be escaped.
_PIECE = 4 << 20


@dataclass(frozen=True, slots=True)
class BaselineEntry:
    """A baseline in a list. `marked` is a time as in records."""

    name: str
    id: str
    marked: str


async def entries(database: Database) -> list[BaselineEntry]:
    if not await _exists(database):
        return []
    query = "SELECT name, id, marked FROM halab_baselines.baselines WHERE name IS NOT NULL ORDER BY marked, name"
    return [BaselineEntry(*row) for row in await database.rows(query)]


async def load(database: Database, entry: BaselineEntry) -> Baseline:
    pieces = await database.rows("SELECT content FROM halab_baselines.pieces WHERE id = %s ORDER BY piece", (entry.id,))
    return model.decode(entry.name, b"".join(content for (content,) in pieces))


async def reserve(database: Database, baseline_id: str) -> None:
    """Call it before anything is copied under this id."""
    for statement in () if await _exists(database) else _SCHEMA:
        await database.rows(statement)
    await database.rows("INSERT INTO halab_baselines.baselines VALUES (%s, NULL, %s)", (baseline_id, now()))


async def publish(database: Database, name: str, baseline: Baseline) -> None:
    """In one step, it takes the name from any baseline that has it."""
    content = model.encode(baseline)

    def write(cursor: Cursor) -> None:
        for start in range(0, len(content), _PIECE):
            piece = (baseline.id, start // _PIECE, content[start : start + _PIECE])
            fetch(cursor, "INSERT INTO halab_baselines.pieces VALUES (%s, %s, %s)", piece)
        fetch(cursor, "UPDATE halab_baselines.baselines SET name = NULL WHERE name = %s", (name,))
        fetch(cursor, "UPDATE halab_baselines.baselines SET name = %s WHERE id = %s", (name, baseline.id))

    await database.in_transaction(write)


async def retire(database: Database, name: str) -> None:
    await database.rows("UPDATE halab_baselines.baselines SET name = NULL WHERE name = %s", (name,))


async def retired(database: Database) -> list[str]:
    """The ids whose copies can go."""
    is_known = await _exists(database)
    return await database.lines("SELECT id FROM halab_baselines.baselines WHERE name IS NULL") if is_known else []


async def delete(database: Database, baseline_id: str) -> None:
    for table in ("pieces", "baselines"):
        await database.rows(f"DELETE FROM halab_baselines.{table} WHERE id = %s", (baseline_id,))


async def unfinished(database: Database) -> frozenset[str]:
    """Empty unless a reset was begun and is not done."""
    is_known = await _exists(database)
    return frozenset(await database.lines("SELECT unit FROM halab_baselines.unfinished") if is_known else ())


async def note_unfinished(database: Database, units: Iterable[str]) -> None:
    noted = ["", *units]
    await database.rows(f"REPLACE INTO halab_baselines.unfinished VALUES {', '.join(len(noted) * ['(%s)'])}", noted)


async def note_finished(database: Database) -> None:
    await database.rows("DELETE FROM halab_baselines.unfinished")


async def _exists(database: Database) -> bool:
    return await database.lines(_COUNT_TABLES) == [str(len(_SCHEMA) - 1)]
