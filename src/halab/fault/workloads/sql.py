"""Clients of Galera: writes through its VIP, and reads on every member."""

from __future__ import annotations

import secrets
import ssl
from functools import partial
from typing import Any

import pymysql

from halab import debug
from halab.api.cloud import Cloud
from halab.api.node import Node
from halab.components import services
from halab.components.recipes.recipe import PLAIN_CLIENTS
from halab.components.variant import Service
from halab.errors import HalabError
from halab.fault.runner import Workload
from halab.fault.targets import running
from halab.fault.workloads.api import CONNECT
from halab.fault.workloads.pool import Pool

#: The place of a read that went through the VIP instead of to a named member.
VIP = "VIP"
#: Seconds for a script on a member.
_SCRIPT_TIMEOUT = 120.0
_DROP = "DROP USER IF EXISTS '{name}'@'%'; DROP DATABASE IF EXISTS {name};"
_CREATE = """CREATE DATABASE {name}; USE {name}; {schema}
CREATE USER '{name}'@'%' IDENTIFIED BY '{password}' REQUIRE SSL; GRANT ALL ON {name}.* TO '{name}'@'%';"""
#: Galera then waits until the member has applied all that the cluster has committed.
_CAUSAL = "SET SESSION wsrep_sync_wait=1"


class _Table(Workload):
    """A database and an account of its own, both called `name`. The final read maps each member to the result of
    `query` there, or to None if the member cannot be read."""

    interval, timeout, costly = 0.1, 2.0, True
    needs = (Service.GALERA,)
    name = schema = query = ""

    def setup(self, cloud: Cloud) -> None:
        self._cloud, self._password = cloud, secrets.token_hex(16)
        self._context = ssl.create_default_context(cafile=cloud.connection.keys.ca)
        self._context.check_hostname = False  # The members' own addresses are not in the certificate.
        self._pool = self.pool(str(cloud.topology.vip(Service.GALERA).ip))
        self._anywhere((_DROP + _CREATE).format(name=self.name, schema=self.schema, password=self._password))

    def pool(self, address: str, first: str | None = None) -> Pool[pymysql.Connection[Any]]:
        """Connections to that address, each of which begins with the statement `first`."""
        listener, timeout = services.PARTS[Service.GALERA].listener, self.pace(self._cloud).timeout
        assert listener is not None
        connect = partial(
            pymysql.connect,
            host=address,
            port=listener(self._cloud.topology).port,
            user=self.name,
            password=self._password,
            database=self.name,
            connect_timeout=CONNECT * 0.9,
            read_timeout=timeout,
            write_timeout=timeout,
            autocommit=True,
            init_command=first,
            ssl=self._context,
        )
        return Pool(connect, lambda connection: connection._force_close())  # type: ignore[attr-defined]

    def final_read(self) -> dict[str, list[int] | None]:
        found: dict[str, list[int] | None] = {}
        for member in running(self._cloud, Service.GALERA):
            try:
                found[member.name] = list(map(int, _run(member, f"{_CAUSAL}; USE {self.name}; {self.query}").split()))
            except HalabError:
                debug.handled()
                found[member.name] = None
        return found

    def teardown(self) -> None:
        self._pool.clear()
        self._anywhere(_DROP.format(name=self.name))

    def _anywhere(self, statements: str) -> None:
        problems = []
        for member in running(self._cloud, Service.GALERA):
            try:
                _run(member, statements)
                return
            except HalabError as error:
                problems.append(str(error).replace(self._password, "***"))
        raise HalabError(f"cannot query Galera: {'; '.join(problems)}; see ./halab status")


def _run(member: Node, statements: str) -> str:
    if not member.power_state().runs:
        raise HalabError(f"{member} is not running")
    return member.run(f"{PLAIN_CLIENTS}mysql -N -B <<'SQL'\n{statements}\nSQL\n", timeout=_SCRIPT_TIMEOUT).stdout


class SqlInserts(_Table):
    """Each request inserts its number through the VIP. See `checkers.no_lost_writes`."""

    name, schema, query = "halab_inserts", "CREATE TABLE probe (n BIGINT PRIMARY KEY);", "SELECT n FROM probe;"

    def invoke(self, n: int) -> int:
        with self._pool.lend() as connection, connection.cursor() as cursor:
            cursor.execute("INSERT INTO probe VALUES (%s)", (n,))
        return n


class SqlCounter(_Table):
    """Each request increments one row through the VIP and returns the new value. See `checkers.no_lost_updates`."""

    interval, probe = 0.25, False
    name, query = "halab_counter", "SELECT value FROM counter;"
    schema = "CREATE TABLE counter (id INT PRIMARY KEY, value BIGINT); INSERT INTO counter VALUES (1, 0);"

    def invoke(self, n: int) -> int:
        with self._pool.lend() as connection, connection.cursor() as cursor:
            cursor.execute("UPDATE counter SET value = LAST_INSERT_ID(value + 1) WHERE id = 1")
            return int(cursor.lastrowid)


class SqlReads(Workload):
    """Reads the counter, which must come before it in the scenario, in turn through the VIP and on each member.

    Like the services, it asks for causal reads, because only then does Galera promise a fresh value. A value is
    `[place, counter]`, and the final read lists the places. See `checkers.no_stale_reads`.
    """

    interval, timeout, probe, costly = 0.1, 2.0, False, True

    def __init__(self, counter: SqlCounter) -> None:
        self._counter = counter
        self._pools: list[tuple[str, Pool[pymysql.Connection[Any]]]] = []

    def setup(self, cloud: Cloud) -> None:
        places = {VIP: str(cloud.topology.vip(Service.GALERA).ip)}
        places |= {node.name: node.address for node in running(cloud, Service.GALERA)}
        self._pools = [(place, self._counter.pool(address, _CAUSAL)) for place, address in places.items()]

    def invoke(self, n: int) -> tuple[str, int]:
        place, pool = self._pools[n % len(self._pools)]
        with pool.lend() as connection, connection.cursor() as cursor:
            cursor.execute(self._counter.query)
            return place, int(cursor.fetchall()[0][0])

    def final_read(self) -> list[str]:
        return [place for place, _ in self._pools]

    def teardown(self) -> None:
        for _, pool in self._pools:
            pool.clear()
