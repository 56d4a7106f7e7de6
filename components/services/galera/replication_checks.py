"""Accounts, grants and schemas are the same on all of Galera's members.

Galera replicates statements such as GRANT, but not rows written to the grant tables, which are not InnoDB.
"""

from __future__ import annotations

import hashlib
from collections import defaultdict
from pathlib import Path

from halab.components.variant import Service
from halab.verify.context import Context, script
from halab.verify.copies import Comparison, Copy, compare, listed, ssh
from halab.verify.report import Finding, Topic, all_of

_READ = Path(__file__).with_suffix(".sh").read_text()
#: This matches the temporary schema and account that `verify` creates when it checks that a row is replicated.
_SCRATCH = "^verify_[0-9a-f]{8}$"
_ACCOUNT = "account {} on disk"
_LOADED = "account {} in memory"
_NAMES = {"account": _ACCOUNT, "loaded": _LOADED, "grants": "grants of {} on disk"}
_GRANT_TABLES = "global_priv db tables_priv columns_priv procs_priv roles_mapping"


def _parse(text: str) -> Copy:
    """Reduce a member's listing to one digest for each object, such as an account or a table."""
    lines = defaultdict[str, list[str]](list)
    for line in text.splitlines():
        kind, name, content = line.split("\t", 2)
        lines[_NAMES.get(kind, f"{kind} {{}}").format(name)].append(content)
    return {name: hashlib.sha256("\n".join(sorted(found)).encode()).hexdigest() for name, found in lines.items()}


async def _compare(context: Context, function: str) -> Comparison:
    nodes = tuple(node.name for node in context.topology.running(Service.GALERA))

    async def read() -> dict[str, Copy]:
        answers = await context.everywhere(nodes, script(f"{_READ}\n{function}\n", SCRATCH=_SCRATCH))
        return {node: _parse(text) for node, text in answers.items()}

    return await compare(context, read)


def _accounts(copy: Copy, pattern: str) -> set[str]:
    before, _, after = pattern.partition("{}")
    return {name[len(before) : -len(after)] for name in copy if name.startswith(before) and name.endswith(after)}


def _unsaved(copy: Copy) -> set[str]:
    """The accounts that a member has in memory but not on disk, and so loses at its next restart."""
    return _accounts(copy, _LOADED) - _accounts(copy, _ACCOUNT)


def _copy_grants(context: Context, source: str, target: str) -> str:
    load = "mariadb --no-defaults --init-command='SET wsrep_on=OFF' mysql"
    return (
        f"{ssh(context, source)} mariadb-dump --no-defaults --skip-lock-tables mysql {_GRANT_TABLES} | "
        f"{ssh(context, target)} \"{load} && {load} -e 'FLUSH PRIVILEGES'\""
    )


async def accounts(context: Context) -> list[Finding]:
    """Every database member has the same accounts and grants, on disk and in memory."""
    found = await _compare(context, "accounts")
    if any(map(_unsaved, found.copies.values())):
        # An account that was created between the two reads of one member is on disk by now.
        first = found
        found = await _compare(context, "accounts")
        unsaved = {node: _unsaved(copy) & _unsaved(first.copies[node]) for node, copy in found.copies.items()}
    else:
        unsaved = {}
    problems = [f"{node}: a restart loses {listed(names)}" for node, names in unsaved.items() if names]
    # The majority can be the damaged part: a dump of mysql.global_priv empties it on all members but one.
    intact = [group[0] for group in found.groups if not unsaved.get(group[0])]
    reference = (intact or found.groups[0])[0]
    problems += found.against(reference)
    if intact:
        commands = " && ".join(_copy_grants(context, reference, node) for node in found.unlike(reference))
        advice = f"{commands} (copies the grant tables of {reference})"
    else:
        advice = (
            f"{ssh(context, reference)} mariadb --no-defaults (create the accounts again before any member restarts)"
        )
    evidence = f"{len(_accounts(found.copies[reference], _ACCOUNT))} accounts on {', '.join(found.copies)}"
    return [all_of("galera: the same accounts and grants on every member", problems, evidence, advice, Topic.DATABASE)]


async def schemas(context: Context) -> list[Finding]:
    """Every database member has the same schemas, tables, columns and indexes."""
    found = await _compare(context, "schemas")
    largest = found.groups[0]
    stack = context.topology.stack.name
    if 2 * len(largest) > len(found.copies):
        commands = " && ".join(f"./halab replace --stack {stack} {node}" for node in found.unlike(largest[0]))
        advice = f"{commands} (copies the database from the other members)"
    else:
        advice = f"./halab replace --stack {stack} NODE (no majority agrees, so choose the member that is wrong)"
    tables = sum(name.startswith("table ") for name in found.copies[largest[0]])
    evidence = f"{tables} tables on {', '.join(found.copies)}"
    return [
        all_of("galera: the same schemas on every member", found.against(largest[0]), evidence, advice, Topic.DATABASE)
    ]


SUBJECT = "replication"
CHECKS = (accounts, schemas)
