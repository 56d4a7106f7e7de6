"""A session, as root, with the member of Galera that takes the writes."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import asynccontextmanager
from typing import Any

import pymysql
from pymysql.converters import encoders
from pymysql.cursors import Cursor

from halab import debug
from halab.baseline.model import UnfitError
from halab.components.services import galera
from halab.components.variant import Service
from halab.errors import HalabError, RefusedError
from halab.stack.connection import Connection

#: Seconds for a login, and for a statement.
_LOGIN, _STATEMENT = 10.0, 300.0
#: The rows that are written are whole and consistent, but come in no order that foreign keys would allow.
_SETTINGS = "SET foreign_key_checks = 0, sql_mode = 'NO_AUTO_VALUE_ON_ZERO', time_zone = '+00:00'"
_DEADLOCKS = (1205, 1213)


class ConflictError(HalabError):
    """A transaction has lost against a client's, and was rolled back."""


class Database:
    """Its values are text or bytes, as the server sends them. Its methods raise HalabError."""

    def __init__(self, node: str, session: pymysql.Connection[Any]) -> None:
        self.node = node
        self._session = session
        self._turn = asyncio.Lock()

    async def rows(self, statement: str, arguments: Sequence[object] | None = None) -> Sequence[tuple[Any, ...]]:
        return await self.in_transaction(lambda cursor: fetch(cursor, statement, arguments))

    async def lines(self, query: str) -> list[str]:
        """The values of a query for one column."""
        return [line for (line,) in await self.rows(query)]

    async def in_transaction[T](self, work: Callable[[Cursor], T]) -> T:
        """The function runs in a thread, and reads one state of the whole database."""
        async with self._turn:
            try:
                return await asyncio.to_thread(self._transact, work)
            except pymysql.MySQLError as error:
                kind = ConflictError if error.args and error.args[0] in _DEADLOCKS else HalabError
                raise kind(f"the database on {self.node}: {error.args[-1] if error.args else error}") from None

    def _transact[T](self, work: Callable[[Cursor], T]) -> T:
        with self._session.cursor() as cursor:
            cursor.execute("START TRANSACTION WITH CONSISTENT SNAPSHOT")
            try:
                result = work(cursor)
            except BaseException:
                with debug.ignoring(pymysql.MySQLError):
                    self._session.rollback()
                raise
            self._session.commit()
            return result


def fetch(cursor: Cursor, statement: str, arguments: Sequence[object] | None = None) -> Sequence[tuple[Any, ...]]:
    cursor.execute(statement, arguments)
    return cursor.fetchall()


@asynccontextmanager
async def opened(connection: Connection) -> AsyncIterator[Database]:
    """Raises UnfitError unless every member answers.

    A transaction on another member than the writer would lose against the services' own.
    """
    members = [node.name for node in connection.topology.running(Service.GALERA)]
    if not members:
        raise RefusedError(f"{connection.workspace.stack}: it has no database, and so no tenants' data")
    answers = await asyncio.gather(*(_log_in(connection, member) for member in members), return_exceptions=True)
    sessions = {member: one for member, one in zip(members, answers, strict=True) if isinstance(one, tuple)}
    try:
        for member, answer in zip(members, answers, strict=True):
            if isinstance(answer, HalabError | pymysql.MySQLError | OSError):
                raise UnfitError(f"it is not healthy: the database on {member} does not answer ({answer})")
            if isinstance(answer, BaseException):
                raise answer
        writer = max(sessions, key=lambda member: sessions[member][1])
        yield Database(writer, sessions[writer][0])
    finally:
        for session, _ in sessions.values():
            with debug.ignoring(pymysql.MySQLError):
                session.close()


async def _log_in(connection: Connection, member: str) -> tuple[pymysql.Connection[Any], int]:
    """A session, and the number of the member's clients."""
    slower = connection.kind.paced(1, emulated=10)
    tunnel = await connection.remote.tunnel(member, galera.SOCKET, timeout=slower * _LOGIN)
    session = pymysql.connect(
        user="root",
        unix_socket=galera.SOCKET,
        ssl_disabled=True,
        defer_connect=True,
        conv=dict(encoders),  # type: ignore[arg-type]
        binary_prefix=True,
        read_timeout=slower * _LOGIN,
        write_timeout=slower * _STATEMENT,
    )

    def count_clients() -> int:
        session.connect(tunnel)
        with session.cursor() as cursor:
            cursor.execute(f"{_SETTINGS}, wsrep_sync_wait = 1")
            ((clients,),) = fetch(cursor, "SELECT COUNT(*) FROM information_schema.processlist WHERE db IS NOT NULL")
        session._read_timeout = slower * _STATEMENT  # type: ignore[attr-defined]
        return int(clients)

    return session, await asyncio.to_thread(count_clients)
