"""Finds the data that exists only on nodes whose disks are about to be deleted. holdings.sh lists it on each node.

In this module, `going` has the names of those nodes.
"""

from __future__ import annotations

import asyncio
import shlex
from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass, replace
from pathlib import Path

from halab.admission import impact
from halab.components.model.topology import Topology
from halab.components.recipes.observing import Holding
from halab.components.services import glance, nova_compute
from halab.components.services.registry import declared
from halab.components.variant import Service
from halab.errors import RefusedError
from halab.screen import text
from halab.screen.progress import Reporter
from halab.stack.connection import Connection, connected
from halab.stack.connection.remote import Remote, RemoteError
from halab.stack.workspace import Workspace

SCRIPT = Path(__file__).with_suffix(".sh")
#: The checks that services bring in scripts of their own.
_DECLARED = declared(Holding)
#: The script's checks, by the service whose data they list.
_CHECKS = {
    Service.GALERA: ("galera",),
    Service.RABBITMQ: ("rabbitmq",),
    Service.TIEBREAKER: ("rabbitmq",),
    Service.KEYSTONE: ("keystone",),
    Service.REDIS: ("redis",),
    Service.COMPUTE: ("instances", "mounts"),
    Service.GLANCE: ("mounts",),
    Service.CEPH: ("osd",),
    **{holding.service: (holding.check,) for holding in _DECLARED},
}
#: Checks whose items other nodes may have copies of.
_COMPARED = frozenset({"galera", "rabbitmq", "keystone", *(holding.check for holding in _DECLARED)})
_NOUNS = {
    "rows": "the rows of the non-replicated table",
    "table": "the table",
    "account": "the database account",
    "classic": "the classic queue",
    "transient": "the transient queue",
    "quorum": "the majority of the quorum queue",
    "stream": "the stream",
    "key": "keystone's key",
    "keys": "Redis's keys",
    "copies": "one of the last two copies of",
    "disk": "the local disk",
    "folder": "files outside the shared storage in",
    **{kind: noun for holding in _DECLARED for kind, noun in holding.nouns.items()},
}
#: Seconds for a login and for an answer; rabbitmqctl alone takes an emulated node a minute.
_LOGIN = 60.0
_TIMEOUT = 300.0
#: Items of one kind that a refusal names.
_SHOWN = 5


@dataclass(frozen=True, slots=True)
class Item:
    """A piece of data on a node, such as a table. `check` is the part of the script that has listed it.

    `version` tells two different copies of the same name apart. For a queue it has the number of messages, followed by
    the names of its members.
    """

    check: str
    kind: str
    name: str
    version: str


@dataclass(frozen=True, slots=True)
class Answer:
    """What a node has listed, and which checks it has `answered` in full. `problem` is why it could not be asked."""

    items: frozenset[Item] = frozenset()
    answered: frozenset[str] = frozenset()
    problem: str = ""


@dataclass(frozen=True, slots=True)
class Holdings:
    """Lines for people: the data that would be lost, and the nodes and services that could not be asked."""

    lost: tuple[str, ...] = ()
    unasked: tuple[str, ...] = ()


def require(workspace: Workspace, going: Collection[str], override: str, reporter: Reporter) -> None:
    """Raises RefusedError if some data would be lost. Its message offers the command `override`, which accepts that."""
    if lost := tell(workspace, going, reporter).lost:
        raise RefusedError(
            "\n".join(["up: nothing was changed:", *lost, f"to continue and lose that data: {override}"])
        )


def tell(workspace: Workspace, going: Collection[str], reporter: Reporter) -> Holdings:
    """Ask the nodes which data would be lost, and print a warning for each node that does not answer."""
    topology = workspace.topology
    going = [node.name for node in topology.nodes if node.name in going]
    if not going:
        return Holdings()
    holdings = connected(workspace, lambda connection: _ask(connection, going))
    for line in holdings.unasked:
        reporter.warn(line, "warning: ")
    return holdings


async def _ask(connection: Connection, going: Collection[str]) -> Holdings:
    topology = connection.topology
    remote = connection.remote
    power_states = connection.power.states()
    asked = questions(topology, going)

    async def everyone() -> dict[str, Answer]:
        answers = (_answer(remote, node, power_states[node], checks) for node, checks in asked.items())
        return dict(zip(asked, await asyncio.gather(*answers), strict=True))

    answers = await everyone()
    if any(item.check != "rabbitmq" for node in going for item in _only_copies(node, going, answers)):
        # A copy that was on its way during the first request has arrived by the second.
        later = await everyone()
        answers |= {
            node: replace(answer, items=answer.items | later[node].items)
            for node, answer in answers.items()
            if node not in going
        }
    return judge(topology, going, answers)


async def _answer(remote: Remote, node: str, power_state: str, checks: Iterable[str]) -> Answer:
    if power_state != "running":
        return Answer(problem=f"it is {power_state}")
    try:
        await remote.dial(node, timeout=_LOGIN)
        return parse((await remote.execute(node, script(checks), timeout=_TIMEOUT)).stdout)
    except RemoteError as error:
        return Answer(problem=error.reason)


def _checks(topology: Topology, name: str) -> frozenset[str]:
    checks = frozenset(check for service in topology.node(name).services for check in _CHECKS.get(service, ()))
    return checks if topology.running(Service.NFS) else checks - {"mounts"}


def questions(topology: Topology, going: Collection[str]) -> dict[str, frozenset[str]]:
    """Map each node to the checks that it has to run.

    A node that goes runs the checks of all its services. The others run only those that could find a copy of its data.
    """
    compared = _COMPARED & {check for name in going for check in _checks(topology, name)}
    own = {node.name: _checks(topology, node.name) for node in topology.nodes}
    wanted = {name: checks if name in going else checks & compared for name, checks in own.items()}
    return {name: checks for name, checks in wanted.items() if checks}


def script(checks: Iterable[str]) -> str:
    values = {
        "CHECKS": " ".join(sorted(checks)),
        "MOUNTS": f"{glance.IMAGES} {nova_compute.INSTANCES}",
    }
    for holding in _DECLARED:
        values |= holding.values
    variables = "".join(f"{name}={shlex.quote(value)}\n" for name, value in values.items())
    functions = "".join(holding.script.read_text() for holding in _DECLARED)
    return variables + functions + SCRIPT.read_text()


def parse(output: str) -> Answer:
    rows = [line.split("\t") for line in output.split("\n")]
    items = {Item(*fields) for fields in rows if len(fields) == 4}
    answered = frozenset(item.check for item in items if item.kind == "answered")
    return Answer(frozenset(item for item in items if item.kind in _NOUNS), answered)


def judge(topology: Topology, going: Collection[str], answers: Mapping[str, Answer]) -> Holdings:
    """Work out from the nodes' `answers` what would be lost, and what is unknown. Pure."""
    queues_known = any("rabbitmq" in answer.answered for answer in answers.values())
    lost: list[str] = []
    unasked: list[str] = []
    for node in going:
        if node not in answers:
            continue
        answer = answers[node]
        silent = _checks(topology, node) - answer.answered
        if queues_known:
            silent -= {"rabbitmq"}  # Any member lists the queues of the whole cluster.
        if silent:
            why = answer.problem or "no answer from the service"
            unasked.append(
                f"{node} could not be asked about {', '.join(sorted(silent))} ({why}); data that only it holds is lost"
            )
        lost += _lines(node, _only_copies(node, going, answers))
    return Holdings(tuple(lost), tuple(unasked))


def _only_copies(node: str, going: Collection[str], answers: Mapping[str, Answer]) -> Iterator[Item]:
    """Yields the items of the node that no staying node has, and the queues that cannot do without it."""
    staying = [answer for name, answer in answers.items() if name not in going]
    copies = {_identity(item) for answer in staying for item in answer.items}
    keys_compared = any("keystone" in answer.answered for answer in staying)
    for item in answers.get(node, Answer()).items:
        # The only keystone node has nobody to compare with; its first keys are made again from the stack's seed.
        if item.check != "rabbitmq" and _identity(item) not in copies and (item.kind != "key" or keys_compared):
            yield item
    queues = {item for answer in answers.values() for item in answer.items if item.check == "rabbitmq"}
    yield from {queue.name: queue for queue in queues if _queue_is_lost(queue, node, going)}.values()


def _identity(item: Item) -> Item:
    """What two nodes' items are compared by.

    keystone's keys are compared without their names, which rotation changes.
    """
    return replace(item, name="") if item.kind == "key" else item


def _queue_is_lost(queue: Item, node: str, going: Collection[str]) -> bool:
    messages, *members = queue.version.split()
    if node not in members or (queue.kind == "transient" and messages == "0"):
        return False
    needed = impact.quorum(len(members)) if queue.kind == "quorum" else 1
    return len(set(members) - set(going)) < needed


def _lines(node: str, items: Iterable[Item]) -> Iterator[str]:
    kinds: dict[str, list[str]] = {}
    for item in items:
        messages = item.version.partition(" ")[0] if item.check == "rabbitmq" else ""
        count = f" ({text.counted(int(messages), 'message')})" if messages.isdigit() else ""
        kinds.setdefault(item.kind, []).append(item.name + count)
    for kind, names in sorted(kinds.items()):
        yield from (f"{node} alone holds {_NOUNS[kind]} {name}" for name in sorted(names)[:_SHOWN])
        if len(names) > _SHOWN:
            yield f"{node} alone holds {len(names) - _SHOWN} more of that kind"
