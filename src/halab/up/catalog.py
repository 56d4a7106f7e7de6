"""The entries of keystone's catalog that an `up` would reset or remove, read from the running cloud."""

from __future__ import annotations

import json
import shlex
from collections.abc import Iterable

from halab.components.services import keystone
from halab.components.services.files import keystone_catalog
from halab.components.topology import Topology
from halab.components.variant import Service
from halab.stack.remote import Remote, RemoteError

#: Seconds for a login, and for the answer.
_LOGIN, _ANSWER = 20.0, 60.0
_SCRIPT = f"mysql -N -B --raw --default-character-set=utf8mb4 -e {shlex.quote(keystone_catalog.QUERY)} keystone\n"


def is_written(steps: Iterable[str]) -> bool:
    """Whether one of the named steps writes the catalog."""
    return any(name.startswith(f"{keystone.RECIPE.name}.bootstrap@") for name in steps)


async def resets(topology: Topology, remote: Remote) -> list[str] | None:
    """A line for each entry; None when no member of the database answers."""
    for node in topology.running(Service.GALERA):
        try:
            await remote.dial(node.name, limit=_LOGIN)
            done = await remote.execute(node.name, _SCRIPT, limit=_ANSWER)
        except RemoteError:
            continue
        if not done.status:
            found = keystone_catalog.changes(
                json.loads(keystone.catalog(topology)), *keystone_catalog.parse(done.stdout)
            )
            return [f"keystone's catalog: {line}" for line in keystone_catalog.losses(found)]
    return None
