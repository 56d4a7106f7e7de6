"""Checks that every keystone has the same keys. The keys stay on the nodes, and only their digests are read."""

from __future__ import annotations

import asyncio

from halab.components.variant import Service
from halab.verify.context import Context, script
from halab.verify.copies import Copy, compare, ssh
from halab.verify.report import Finding, all_of

#: Keystone loads only the files whose name is a number.
_DIGESTS = 'find "/etc/keystone/$folder/" -maxdepth 1 -regex ".*/[0-9]+" -exec sha256sum {} +\n'


def _parse(text: str) -> Copy:
    return {f"key {path.rpartition('/')[2]}": digest for digest, path in map(str.split, text.splitlines())}


def _numbers(copy: Copy) -> list[int]:
    return sorted(int(name.split()[1]) for name in copy)


async def _repository(context: Context, kind: str) -> Finding:
    nodes = tuple(node.name for node in context.topology.running(Service.KEYSTONE))
    folder = f"{kind}-keys"

    async def read() -> dict[str, Copy]:
        answers = await context.everywhere(nodes, script(_DIGESTS, folder=folder))
        return {node: _parse(text) for node, text in answers.items()}

    found = await compare(context, read)
    # A rotation gives the new primary key the highest number.
    newest = max((group[0] for group in found.groups), key=lambda node: _numbers(found.copies[node])[-1:])
    numbers = ", ".join(map(str, _numbers(found.copies[newest])))
    if not numbers:
        return Finding(_name(kind), False, f"no keystone has a key in /etc/keystone/{folder}")
    pack = f"{ssh(context, newest)} tar -C /etc/keystone -c {folder}"
    commands = (
        f"{pack} | {ssh(context, node)} tar -C /etc/keystone -x --recursive-unlink" for node in found.unlike(newest)
    )
    advice = f"{' && '.join(commands)} (copies the keys of {newest})"
    return all_of(_name(kind), found.against(newest), f"keys {numbers} on {', '.join(nodes)}", advice)


def _name(kind: str) -> str:
    return f"keystone: the same {kind} keys on every node"


async def repositories(context: Context) -> list[Finding]:
    """Every keystone has the same fernet keys and credential keys."""
    return list(await asyncio.gather(_repository(context, "fernet"), _repository(context, "credential")))


SUBJECT = "keys"
CHECKS = (repositories,)
