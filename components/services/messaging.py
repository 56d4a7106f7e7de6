"""Gives each service a RabbitMQ user with its own permissions, and the oslo.messaging options that suit RabbitMQ 4."""

from __future__ import annotations

import json
from dataclasses import dataclass
from pathlib import Path

from halab.components.cluster import fencing
from halab.components.model.topology import Topology
from halab.components.recipes.recipe import File, Recipe
from halab.components.recipes.steps import Step
from halab.components.services.registry import declared
from halab.components.variant import Service

RECIPE = Recipe(Path(__file__).with_suffix(".sh"))
PORT = 5672
_DEFINITIONS = "/etc/rabbitmq/halab-users.json"
#: RabbitMQ deletes an abandoned queue after this many milliseconds without a consumer.
_EXPIRY = 3_600_000


@dataclass(frozen=True, slots=True)
class Account:
    """A RabbitMQ user and the virtual host that it works in. A service declares one as a constant of its module."""

    service: Service
    #: The name of the virtual host.
    host: str
    #: Patterns of the queues and exchanges that it may configure, write to and read (rabbitmqctl(8), set_permissions).
    configure: str = ".*"
    write: str = ".*"
    read: str = ".*"
    #: A pattern of the queues that are abandoned once their consumer has ended. RabbitMQ lets them expire.
    left: str = ""
    #: The user's name, if it is not the service's.
    other: str = ""
    #: Whether the other services send their notifications as this user.
    notifies: bool = False
    #: Whether its clients run in instances, which the gateway then lets through to RabbitMQ.
    in_instances: bool = False

    @property
    def name(self) -> str:
        return self.other or str(self.service)

    @property
    def secret(self) -> str:
        return f"{self.name.upper().replace('-', '_')}_MQ"


NOVA = Account(Service.NOVA, "nova")
#: A compute may read only the computes' queues and the replies to their calls. From nova 33 on, it has a second topic,
#: compute-alt.
COMPUTE = Account(
    Service.COMPUTE,
    "nova",
    configure="^(nova|compute(-alt)?([._].*)?|reply_compute-.*)$",
    write="^(nova|compute(-alt)?([._].*)?|reply_compute-.*|amq\\.default)$",
    read="^(nova|compute(-alt)?([._].*)?|reply_compute-.*)$",
)
NEUTRON = Account(Service.NEUTRON, "neutron")
CINDER = Account(Service.CINDER, "cinder")


def own_account(service: Service) -> Account:
    """The account of a service with `queue: true`. It has every right in a virtual host of its own."""
    return Account(service, str(service))


def _accounts(topology: Topology) -> tuple[Account, ...]:
    """The accounts of the services that the stack runs, in the order of those services."""
    running = [service for service in topology.stack.services if topology.running(service)]
    accounts = [account for account in declared(Account) if account.service in running]
    accounts += [own_account(service) for service in running if service.facts.queue]
    return tuple(sorted(accounts, key=lambda account: account.service.facts.position))


def url(topology: Topology, account: Account) -> str:
    """The account's `transport_url` for oslo.messaging. It lists every RabbitMQ member directly, without a proxy."""
    user = f"{account.name}:@{{{account.secret}}}"
    members = ",".join(f"{user}@{node.ip}:{PORT}" for node in topology.running(Service.RABBITMQ))
    return f"rabbit://{members}/{account.host}"


def options(topology: Topology) -> dict[str, str]:
    """The section `oslo_messaging_rabbit`, with which all queues survive the loss of one member.

    The queue manager names queues after the process, so that a restart creates no new ones. Each unit gives that name
    in its environment. Fanouts do not use streams, because a member that joins gets no replica of a stream, and a
    service that reads through that member loops and repeats its messages.
    """
    timers = {
        "kombu_reconnect_delay": topology.timing.reconnect_delay,
        "heartbeat_timeout_threshold": fencing.silence(topology).heartbeat,
    }
    return {
        "rabbit_quorum_queue": "true",
        "rabbit_transient_quorum_queue": "true",
        "rabbit_qos_prefetch_count": "10",
        "use_queue_manager": "true",
        **{name: str(seconds) for name, seconds in timers.items() if seconds is not None},
    }


def _notifying(topology: Topology) -> Account | None:
    notifying = (account for account in declared(Account) if account.notifies)
    return next((account for account in notifying if topology.running(account.service)), None)


def notifications(topology: Topology) -> dict[str, str]:
    """The section `oslo_messaging_notifications`.

    Notifications are off unless a service of the stack listens to them. A sender retries twice, so it never waits long.
    """
    account = _notifying(topology)
    if account is None:
        return {"driver": "noop"}
    return {"driver": "messagingv2", "transport_url": url(topology, account), "retry": "2"}


def notifier(topology: Topology) -> frozenset[str]:
    """The names of the secrets that a service needs to send notifications. There are none if no service listens."""
    account = _notifying(topology)
    return frozenset({account.secret} if account else ())


def is_used_by_instances(topology: Topology) -> bool:
    return any(account.in_instances for account in _accounts(topology))


def process(name: str) -> str:
    """The environment variable, as NAME=VALUE, that tells oslo.messaging's queue manager the name of a process."""
    return f"OS_OSLO_MESSAGING_RABBIT__PROCESSNAME={name}"


def _definitions(accounts: tuple[Account, ...], members: int) -> str:
    """The virtual hosts, users and policies for `rabbitmqctl import_definitions`, which also updates existing ones.

    A policy gives every queue a replica on all `members`. rabbitmq.conf says the same, but is read only at a start.
    """
    hosts = sorted({account.host for account in accounts})
    replicas = {"pattern": "", "apply-to": "quorum_queues", "definition": {"target-group-size": members}, "priority": 0}
    return json.dumps(
        {
            "vhosts": [{"name": host} for host in hosts],
            "users": [{"name": account.name, "password": f"@{{{account.secret}}}", "tags": []} for account in accounts],
            "permissions": [_permissions(account) for account in accounts],
            "parameters": [
                {"component": "operator_policy", "name": "replicas", "vhost": host, "value": replicas} for host in hosts
            ],
            "policies": [_expiry_policy(account) for account in accounts if account.left],
        },
        indent=2,
    )


def _permissions(account: Account) -> dict[str, str]:
    return {
        "user": account.name,
        "vhost": account.host,
        "configure": account.configure,
        "write": account.write,
        "read": account.read,
    }


def _expiry_policy(account: Account) -> dict[str, object]:
    return {
        "name": f"{account.name}-left",
        "vhost": account.host,
        "pattern": account.left,
        "apply-to": "queues",
        "definition": {"expires": _EXPIRY},
        "priority": 0,
    }


def steps(topology: Topology) -> tuple[Step, ...]:
    """The step `messaging.ready`, which creates the services' users. There is no step if no service needs one."""
    accounts = _accounts(topology)
    if not accounts:
        return ()
    node = topology.running(Service.RABBITMQ)[0]
    definitions = _definitions(accounts, members=len(topology.voters(Service.RABBITMQ)))
    ready = Step(
        name="messaging.ready",
        node=node.name,
        recipe=RECIPE,
        action="users",
        env={"DEFINITIONS": _DEFINITIONS},
        files=(File(_DEFINITIONS, definitions, group="rabbitmq", mode=0o640),),
        secrets=frozenset(account.secret for account in accounts),
        after=frozenset({"rabbitmq.ready"}),
        timeout=900,
    )
    return (ready,)
