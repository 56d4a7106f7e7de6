"""Checks that Galera's members form one synced cluster, replicate a row, and serve the services from one writer."""

from __future__ import annotations

import secrets as random
from collections import Counter
from functools import partial
from pathlib import Path

import pymysql

from halab import debug
from halab.components.services import galera
from halab.components.variant import Service
from halab.screen.text import counted
from halab.verify.context import Context, aside, converging, script
from halab.verify.copies import ssh
from halab.verify.report import Finding, Topic, all_of

_STATUS = (
    "mysql -N -B -e \"SHOW GLOBAL STATUS WHERE Variable_name IN ('wsrep_cluster_state_uuid','wsrep_cluster_size',"
    "'wsrep_local_state_comment','wsrep_cluster_status')\"\n"
)

_MAKE = """mysql <<SQL
CREATE DATABASE $user;
CREATE USER '$user'@'%' IDENTIFIED BY '$password';
GRANT ALL ON $user.* TO '$user'@'%';
SQL
"""
_READ = 'mysql -N -B -e "SET SESSION wsrep_sync_wait=1; SELECT value FROM $user.probe"\n'
_DROP = "mysql -e \"DROP USER IF EXISTS '$user'@'%'; DROP DATABASE IF EXISTS $user\"\n"
_SESSIONS = Path(__file__).with_name("sessions.sh").read_text()


@converging
async def component(context: Context) -> list[Finding]:
    """Every database node is Synced in one Primary component of full size."""
    nodes = tuple(node.name for node in context.topology.running(Service.GALERA))
    answers = await context.everywhere(nodes, _STATUS)
    status = {node: dict(line.split("\t", 1) for line in text.splitlines()) for node, text in answers.items()}
    uuids = {values.get("wsrep_cluster_state_uuid", "none") for values in status.values()}
    size = len(context.topology.voters(Service.GALERA))
    problems = [] if len(uuids) == 1 else [f"{len(uuids)} cluster UUIDs: {', '.join(sorted(uuids))}"]
    for node, values in status.items():
        seen_size = values.get("wsrep_cluster_size")
        state = values.get("wsrep_local_state_comment")
        cluster_status = values.get("wsrep_cluster_status")
        if (seen_size, state, cluster_status) != (str(size), "Synced", "Primary"):
            problems.append(f"{node}: size {seen_size}, state {state}, component {cluster_status}")
    evidence = f"UUID {', '.join(uuids)}, size {size}"
    return [all_of("galera: one UUID, full size, Synced on every node", problems, evidence, topic=Topic.DATABASE)]


def _write(host: str, user: str, password: str, value: str) -> str:
    with (
        pymysql.connect(
            host=host, user=user, password=password, database=user, connect_timeout=20, read_timeout=30, autocommit=True
        ) as connection,
        connection.cursor() as cursor,
    ):
        cursor.execute("CREATE TABLE probe (value VARCHAR(64) PRIMARY KEY) ENGINE=InnoDB")
        cursor.execute("INSERT INTO probe VALUES (%s)", (value,))
        cursor.execute("SELECT @@hostname")
        row = cursor.fetchone()
        return str(row[0]) if row else "?"


async def row(context: Context) -> list[Finding]:
    """A row written through the VIP is read back on each node."""
    nodes = tuple(node.name for node in context.topology.running(Service.GALERA))
    vip = context.topology.vip(Service.GALERA)
    user = f"verify_{random.token_hex(4)}"
    password = random.token_hex(16)
    value = random.token_hex(16)
    try:
        await context.run(nodes[0], script(_MAKE, user=user, password=password))
        writer = await aside(lambda: _write(str(vip.ip), user, password, value))
        answers = await context.everywhere(nodes, script(_READ, user=user))
    finally:
        await context.run(nodes[0], script(_DROP, user=user))
    problems = [f"{node} reads {text.strip()!r}" for node, text in answers.items() if text.strip() != value]
    evidence = f"written on {writer} through {vip.ip}, read on {', '.join(nodes)}"
    return [all_of("galera: a row written through the VIP is on every node", problems, evidence, topic=Topic.DATABASE)]


def _writer(context: Context) -> str:
    """The name of the member that a new session through the VIP reaches, or "" if no member answers."""
    user, secret = next(iter(galera.databases(context.topology).items()))
    try:
        with (
            pymysql.connect(
                host=str(context.topology.vip(Service.GALERA).ip),
                user=user,
                password=context.secrets.value(secret),
                ssl_ca=str(context.ca),
                ssl_verify_cert=True,
                connect_timeout=context.timeout,
                read_timeout=context.timeout,
            ) as connection,
            connection.cursor() as cursor,
        ):
            cursor.execute("SELECT @@wsrep_node_name")
            return str(cursor.fetchall()[0][0])
    except pymysql.Error:
        debug.handled()
        return ""


@converging
async def one_writer(context: Context) -> list[Finding]:
    """The services have their database sessions on one member, and their next session arrives there too."""
    finding = partial(Finding, "galera: the services use one writer", topic=Topic.DATABASE)
    services = galera.databases(context.topology)
    answers = await context.everywhere(tuple(node.name for node in context.topology.running(Service.GALERA)), _SESSIONS)
    sessions = {node: Counter(user for user in text.split() if user in services) for node, text in answers.items()}
    used = {node: users for node, users in sessions.items() if users}
    evidence = "; ".join(
        f"{node} has {counted(users.total(), 'session')} of {', '.join(sorted(users))}" for node, users in used.items()
    )
    if not used:
        return [finding(True, "no service has a session at the moment")]
    writer = await aside(lambda: _writer(context))
    if not writer:
        # A VIP that does not answer is reported by the check `row`.
        return [finding(len(used) == 1, f"{evidence}; no member answers through the VIP")]
    if set(used) == {writer}:
        return [finding(True, evidence)]
    kills = []
    for node, users in used.items():
        if node != writer:
            statements = "; ".join(f"KILL USER {user}" for user in sorted(users))
            kills.append(f"{ssh(context, node)} \"mariadb --no-defaults -e '{statements}'\"")
    advice = f"{' && '.join(kills)} (the services reconnect through the VIP)"
    return [finding(False, f"{evidence}; the VIP leads to {writer}", advice=advice)]


SUBJECT = "database"
CHECKS = (component, row, one_writer)
