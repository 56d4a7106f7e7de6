"""A service's own database, for the small programs beside it. OpenStack's libraries would cost each of them 100 MiB."""

from __future__ import annotations

import configparser
from typing import Any
from urllib.parse import parse_qsl, unquote, urlsplit

import pymysql

#: Seconds for the database to answer.
_TIMEOUT = 10


class Database:
    """The one that a section of the service's configuration names. It connects again after a failure."""

    def __init__(self, config: str, section: str = "database") -> None:
        options = configparser.ConfigParser(interpolation=None, strict=False)
        options.read(config)
        self._url = urlsplit(options[section]["connection"])
        self._connection: Any = None

    def rows(self, statement: str, *values: object) -> list[tuple[Any, ...]]:
        """No rows while the database is away: the caller asks again in its next round."""
        return self._execute(statement, values)[1]

    def changes(self, statement: str, *values: object) -> bool:
        """Whether the statement has changed a row. Of several nodes that send the same, it does so for one."""
        return self._execute(statement, values)[0] > 0

    def _execute(self, statement: str, values: tuple[object, ...]) -> tuple[int, list[tuple[Any, ...]]]:
        try:
            self._connection = self._connection or self._connect()
            with self._connection.cursor() as cursor:
                return cursor.execute(statement, values), list(cursor.fetchall())
        except (OSError, pymysql.MySQLError) as error:
            if self._connection:
                print(f"the database does not answer: {error}", flush=True)
            self._connection = None
            return 0, []

    def _connect(self) -> Any:
        url = self._url
        authority = dict(parse_qsl(url.query)).get("ssl_ca")
        return pymysql.connect(
            host=url.hostname,
            port=url.port or 3306,
            user=url.username,
            password=unquote(url.password or ""),
            database=url.path.lstrip("/"),
            ssl={"ca": authority} if authority else None,
            autocommit=True,
            connect_timeout=_TIMEOUT,
            read_timeout=_TIMEOUT,
            write_timeout=_TIMEOUT,
        )
