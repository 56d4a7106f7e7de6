"""The SQL that makes the accounts and endpoints, which the image has put into keystone's database, those of this cloud.

In: argv[1] what is wanted (JSON); argv[2] the answer to keystone_catalog.py's QUERY; stdin one
`NAME=password` line per secret of the stack's accounts. Out: statements whose last one tells how many rows they have
changed: none when all is as wanted. Without keystone, whose own commands take an emulated guest two minutes.
"""

# bcrypt is in the image only, and keystone_catalog is a top-level module only there.
# mypy: disable-error-code="import-not-found"

from __future__ import annotations

import base64
import hashlib
import json
import sys
from collections.abc import Iterator, Mapping
from typing import Any

import bcrypt
from keystone_catalog import Change, changes, parse

_STANDARD = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/"
_OF_BCRYPT = b"./ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789"
#: The id of halab's own user: "halab." repeated, in hex.
_HALAB = "68616c61622e68616c61622e68616c61"
#: Keystone's user options: ignore the password change upon first use, password expiry, lockout and inactivity.
_EXEMPTIONS = ("1000", "1001", "1002", "1004")
_COLUMNS = {
    "service": ("id", "type", "enabled"),
    "endpoint": ("id", "service_id", "interface", "region_id", "url", "enabled"),
}


def hashed(name: str, password: str, rounds: int) -> str:
    """As keystone keeps it, and the same each time: the salt follows from a password that is random itself."""
    salt = base64.b64encode(hashlib.sha256(f"{name} {password}".encode()).digest()[:16]).rstrip(b"=")
    asked = b"$2b$%02d$" % rounds + salt.translate(bytes.maketrans(_STANDARD, _OF_BCRYPT))
    return str(bcrypt.hashpw(password.encode(), asked), "ascii")


def own_account(name: str, project: str) -> Iterator[str]:
    """halab's user, as far as it is missing. Another user of that name fails the transaction, and is left alone."""
    yield (
        "INSERT IGNORE INTO user (id, extra, enabled, created_at, domain_id) "
        f"""VALUES ('{_HALAB}', '{{"description": "Used by halab"}}', 1, UTC_TIMESTAMP(), 'default')"""
    )
    yield (
        f"INSERT INTO local_user (user_id, domain_id, name, failed_auth_count) SELECT id, 'default', '{name}', 0 "
        f"FROM user WHERE id = '{_HALAB}' AND id NOT IN (SELECT user_id FROM local_user)"
    )
    yield f"UPDATE local_user SET name = '{name}' WHERE user_id = '{_HALAB}'"
    yield (
        "INSERT INTO password (local_user_id, created_at, created_at_int) "
        f"SELECT id, UTC_TIMESTAMP(), UNIX_TIMESTAMP() * 1000000 FROM local_user WHERE user_id = '{_HALAB}' "
        "AND id NOT IN (SELECT local_user_id FROM password)"
    )
    options = ", ".join(f"('{_HALAB}', '{option}', 'true')" for option in _EXEMPTIONS)
    yield f"INSERT INTO user_option VALUES {options} ON DUPLICATE KEY UPDATE option_value = 'true'"
    role = "role.name = 'admin' AND role.domain_id = '<<null>>'"
    yield (
        f"INSERT IGNORE INTO assignment SELECT 'UserProject', '{_HALAB}', project.id, role.id, 0 FROM project, role "
        f"WHERE project.name = '{project}' AND project.domain_id = 'default' AND {role}"
    )
    system = f"'UserSystem', '{_HALAB}', 'system'"
    yield f"INSERT IGNORE INTO system_assignment SELECT {system}, id, 0 FROM role WHERE {role}"


def own_membership(project_id: str) -> Iterator[str]:
    """The project in which halab's user is an ordinary member."""
    yield (
        "INSERT IGNORE INTO project (id, name, extra, description, enabled, domain_id, parent_id, is_domain) "
        f"VALUES ('{project_id}', 'halab-checks', '{{}}', 'Used by halab', 1, 'default', 'default', 0)"
    )
    yield f"UPDATE project SET enabled = 1 WHERE id = '{project_id}'"
    yield (
        f"INSERT IGNORE INTO assignment SELECT 'UserProject', '{_HALAB}', project.id, role.id, 0 FROM project, role "
        f"WHERE project.id = '{project_id}' AND role.name = 'member' AND role.domain_id = '<<null>>'"
    )


def accounts(wanted: Mapping[str, Any], passwords: Mapping[str, str]) -> Iterator[str]:
    yield from own_account(wanted["own"], wanted["project"])
    yield from own_membership(wanted["member_project"])
    tables = "user JOIN local_user ON user_id = user.id JOIN password ON local_user_id = local_user.id"
    for user in wanted["users"]:
        name, secret = user["name"], user["secret"]
        who = f"local_user.name = '{name}' AND local_user.domain_id = '{user['domain']}' AND expires_at IS NULL"
        if secret not in passwords:
            # Not an account that a user has taken into use: its password is newer than halab's own account.
            born = f"SELECT created_at FROM user WHERE id = '{_HALAB}'"
            yield f"UPDATE {tables} SET enabled = 0 WHERE {who} AND password.created_at <= ({born})"
            continue
        kept = f"password_hash = '{hashed(name, passwords[secret], wanted['rounds'])}'"
        if name == wanted["admin"]:
            # Only the image's first password row. When a user changes the password, keystone expires that row.
            yield f"UPDATE {tables} SET {kept} WHERE {who} AND password.id = 1"
        else:
            yield f"UPDATE {tables} SET enabled = 1, {kept} WHERE {who}"


def literal(value: object) -> str:
    """A value for SQL. Text is in hex, since a user may have written it."""
    return str(int(value)) if isinstance(value, bool) else f"_utf8mb4 X'{str(value).encode().hex()}'"


def statement(change: Change) -> str:
    if change.new is None:
        assert change.old is not None
        return f"DELETE FROM {change.table} WHERE id = {literal(change.old['id'])}"
    columns = _COLUMNS[change.table]
    extra = json.dumps({key: value for key, value in change.new.items() if key not in columns})
    row = {**{column: change.new[column] for column in columns}, "extra": extra}
    values = ", ".join(f"{column} = {literal(value)}" for column, value in row.items())
    return f"INSERT INTO {change.table} SET {values} ON DUPLICATE KEY UPDATE {values}"


def main() -> None:
    with open(sys.argv[1], encoding="utf-8") as file:
        wanted = json.load(file)
    with open(sys.argv[2], encoding="utf-8") as file:
        services, endpoints = parse(file.read())
    passwords = dict(line.rstrip("\n").split("=", 1) for line in sys.stdin)
    statements = (*accounts(wanted, passwords), *map(statement, changes(wanted, services, endpoints)))
    print("SET @changed = 0; BEGIN;")
    for one in statements:
        print(f"{one};\nSET @changed = @changed + ROW_COUNT();")
    print("COMMIT; SELECT @changed;")


main()
