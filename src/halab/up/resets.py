"""Finds the manual edits that an `up` would undo. It reads them from the running cloud, and changes nothing."""

from __future__ import annotations

import asyncio
import json
import shlex
from collections.abc import Iterable
from dataclasses import dataclass
from xml.etree import ElementTree as ET

from halab.components.cluster import cib, pacemaker
from halab.components.cluster.files import cib_merge
from halab.components.model.topology import Cluster, Node, Topology
from halab.components.plan import managed
from halab.components.recipes.steps import on
from halab.components.services import keystone
from halab.components.services.keystone.files import keystone_catalog
from halab.components.variant import Service
from halab.debug import ignoring
from halab.embedded.engine.events import Summary
from halab.errors import HalabError
from halab.labels import name_of
from halab.screen.progress import Reporter
from halab.stack.connection import Connection, connected
from halab.stack.connection.remote import Remote, RemoteError
from halab.stack.workspace import Workspace
from halab.status.drift.command import end_maintenance

#: Seconds for a login, and for the answer.
_LOGIN = 20.0
_ANSWER = 60.0
_BETWEEN = "== former\n"
_QUERY = f"cibadmin --query --scope configuration || exit\necho {_BETWEEN}cat {pacemaker.FORMER_FILE} || true\n"
_CATALOG = f"mysql -N -B --raw --default-character-set=utf8mb4 -e {shlex.quote(keystone_catalog.QUERY)} keystone\n"


@dataclass(frozen=True, slots=True)
class Resets:
    """Lines for the user: the `edits` that `up` would undo, its `refusals` to run, and what is `unknown`."""

    edits: tuple[str, ...] = ()
    refusals: tuple[str, ...] = ()
    unknown: tuple[str, ...] = ()

    def __add__(self, other: Resets) -> Resets:
        return Resets(self.edits + other.edits, self.refusals + other.refusals, self.unknown + other.unknown)


def foresee(workspace: Workspace, planned: Summary) -> Resets:
    """Find the edits in the CIBs and in keystone's catalog that the steps of the `planned` run would undo."""
    topology = workspace.topology
    repeated_steps = {name_of(urn) for op, urn, _ in planned.steps if op in ("update", "replace")}
    clusters = [
        cluster
        for cluster in topology.clusters
        if on(pacemaker.RECIPE, "push", cluster.members[0].name) in repeated_steps
    ]
    if not clusters and not writes_catalog(repeated_steps):
        return Resets()

    async def ask(connection: Connection) -> Resets:
        sources = [_cluster(topology, connection.remote, cluster) for cluster in clusters]
        if writes_catalog(repeated_steps):
            sources.append(of_catalog(topology, connection.remote))
        return sum(await asyncio.gather(*sources), Resets())

    try:
        return connected(workspace, ask)
    except HalabError as error:
        return Resets(unknown=(f"the edits by hand that up resets are unknown: {error}",))


def show(resets: Resets, reporter: Reporter) -> None:
    if resets.edits:
        reporter.warn("".join(f"\n  {line}" for line in resets.edits), "up resets:")


def writes_catalog(steps: Iterable[str]) -> bool:
    """Whether one of the steps with these names writes keystone's catalog."""
    return any(name.startswith(f"{keystone.RECIPE.name}.bootstrap@") for name in steps)


async def of_catalog(topology: Topology, remote: Remote) -> Resets:
    """Find the entries of keystone's catalog that `up` would reset or remove."""
    rows = await _first_answer(remote, topology.running(Service.GALERA), _CATALOG)
    if rows is None:
        return Resets(unknown=("no database member answered, so the catalog's entries that up resets are unknown",))
    changes = keystone_catalog.changes(json.loads(keystone.catalog(topology)), *keystone_catalog.parse(rows))
    return Resets(tuple(f"keystone's catalog: {line}" for line in keystone_catalog.losses(changes)))


async def _first_answer(remote: Remote, nodes: Iterable[Node], script: str) -> str | None:
    for node in nodes:
        with ignoring(RemoteError):
            await remote.dial(node.name, timeout=_LOGIN)
            return await remote.run(node.name, script, timeout=_ANSWER)
    return None


async def _cluster(topology: Topology, remote: Remote, cluster: Cluster) -> Resets:
    if answer := await _first_answer(remote, cluster.members, _QUERY):
        return of_cib(topology, cluster, *answer.split(_BETWEEN))
    return Resets(
        unknown=(f"cluster {cluster.name}: no member returned its CIB, so the edits that up resets are unknown",)
    )


def of_cib(topology: Topology, cluster: Cluster, configuration: str, former: str) -> Resets:
    """Find the edits that pushing halab's CIB would undo in the cluster's live `configuration`.

    `former` is the copy of the last push that older releases kept in a file, or "".
    """
    live = ET.fromstring(configuration)
    refusals = tuple(
        f"{node or f'cluster {cluster.name}'} is in maintenance mode; to end it: "
        + end_maintenance(topology, cluster.name, node)
        for node in cib_merge.maintenance(live)
    )
    base = cib_merge.pushed(live)
    if base is None and former:
        base = cib_merge.configuration(ET.fromstring(former))
    edits = cib_merge.push(live, base, cib.configuration(topology, cluster, managed(topology)))
    return Resets(tuple(f"cluster {cluster.name}: {subject} {problem}" for subject, problem in edits), refusals)
