"""Checks trove without a database image: its workers listen, and a datastore can be registered."""

from __future__ import annotations

import secrets as random

import amqp  # type: ignore[import-untyped]

from halab import debug
from halab.components.services import cloud
from halab.components.services.openstack import GLANCE
from halab.components.services.trove import ACCOUNT, SERVICE, TROVE
from halab.components.variant import Service
from halab.verify.checks.messaging import connect
from halab.verify.client import Refused, User, admin, until
from halab.verify.context import Context, aside
from halab.verify.report import Finding, all_of

#: Seconds to wait for the workers, which start after the API.
_TASK = 900.0
#: The message topics of trove's workers.
_TOPICS = {"taskmanager": "task manager", "trove-conductor": "conductor"}


def _not_listening(context: Context) -> list[str]:
    """A line for each worker that does not consume its queue in RabbitMQ."""
    broker = context.topology.running(Service.RABBITMQ)[0]
    with connect(broker, ACCOUNT.name, context.secrets.value(ACCOUNT.secret), ACCOUNT.host) as connection:
        found = []
        for node in context.topology.running(SERVICE):
            for topic, name in _TOPICS.items():
                try:
                    queue = connection.channel().queue_declare(f"{topic}.{node.ip}", passive=True)
                    listens = queue.consumer_count > 0
                except amqp.NotFound:
                    debug.handled()
                    listens = False
                if not listens:
                    found.append(f"{node.name}: its {name} does not consume its queue")
        return found


async def workers(context: Context) -> list[Finding]:
    """A task manager and a conductor listen on every node that runs trove."""
    nodes = context.topology.running(SERVICE)
    if not nodes:
        return []
    problems = list[str]()

    async def listening() -> bool:
        problems[:] = await aside(lambda: _not_listening(context))
        return not problems

    with debug.ignoring(Refused):
        await until(listening, "trove's workers", _TASK)
    names = ", ".join(node.name for node in nodes)
    return [all_of("trove: a task manager and a conductor on every node", problems, f"listening on {names}")]


async def _registered(user: User, project: str, name: str) -> str:
    """Register a datastore with an image from glance, and return the names of the datastores on offer."""
    image = await user.id_of(GLANCE, "image", cloud.GUEST)
    version = {"datastore_name": name, "name": name, "datastore_manager": "mariadb", "image": image, "active": True}
    await user.request_json(TROVE, "POST", f"/{project}/mgmt/datastore-versions", {"version": version})
    offered = {store["name"]: store for store in await user.list_all(TROVE, f"/{project}/datastores")}
    if name not in offered:
        raise Refused(f"{name} was registered, but trove lists only: {', '.join(offered) or 'nothing'}")
    user.undo.append((TROVE, "DELETE", f"/{project}/datastores/{offered[name]['id']}", None))
    for made in offered[name]["versions"]:
        await user.request_json(TROVE, "DELETE", f"/{project}/mgmt/datastore-versions/{made['id']}")
    return ", ".join(offered)


async def datastore(context: Context) -> list[Finding]:
    """A datastore is registered, offered, and removed."""
    if not context.topology.running(SERVICE):
        return []
    user, project = await admin(context)
    problems = list[str]()
    try:
        evidence = f"offers {await _registered(user, project, f'verify-{random.token_hex(4)}')}"
    except Refused as error:
        problems.append(str(error))
        evidence = ""
    problems += await user.cleanup()
    return [all_of("trove: a datastore is registered, offered, and removed", problems, evidence)]


SUBJECT = "datastores"
CHECKS = (workers, datastore)
