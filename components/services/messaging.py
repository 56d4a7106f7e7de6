"""What services need of RabbitMQ: a user each with its own rights, and oslo.messaging's options for RabbitMQ 4."""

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
#: Milliseconds without a reader after which a queue that is left goes.
_EXPIRY = 3_600_000


@dataclass(frozen=True, slots=True)
class Account:
    """A RabbitMQ user and the virtual host that it works in. A service declares one as a constant of its module."""

    service: Service
    host: str
    #: Patterns of the queues and exchanges that it may configure, write to and read (rabbitmqctl(8), set_permissions).
    configure: str = ".*"
    write: str = ".*"
    read: str = ".*"
    #: A pattern of the queues that nobody comes back to once their reader has ended.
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
#: A compute answers for itself: it reads its own queues and the replies to its own calls. From nova 33 on it
#: has a second topic, compute-alt.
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
    """oslo.messaging's transport_url: every member, none of them behind a proxy."""
    user = f"{account.name}:@{{{account.secret}}}"
    members = ",".join(f"{user}@{node.ip}:{PORT}" for node in topology.running(Service.RABBITMQ))
    return f"rabbit://{members}/{account.host}"


def options(topology: Topology) -> dict[str, str]:
    """The section oslo_messaging_rabbit: nothing that is lost with one member, and no new queue at each restart.

    The queue manager names queues after the process, which each unit gives in its environment. No streams for
    fanouts: a member that joins gets no replica of one, and a service that reads there loops and repeats its messages.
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
    """The section oslo_messaging_notifications. Nothing is sent unless a service listens, and no sender waits long."""
    account = _notifying(topology)
    if account is None:
        return {"driver": "noop"}
    return {"driver": "messagingv2", "transport_url": url(topology, account), "retry": "2"}


def notifier(topology: Topology) -> frozenset[str]:
    """The secrets that `notifications` names."""
    account = _notifying(topology)
    return frozenset({account.secret} if account else ())


def is_used_by_instances(topology: Topology) -> bool:
    return any(account.in_instances for account in _accounts(topology))


def process(name: str) -> str:
    """The variable of a process's environment by which the queue manager names its queues."""
    return f"OS_OSLO_MESSAGING_RABBIT__PROCESSNAME={name}"


def _definitions(accounts: tuple[Account, ...], members: int) -> str:
    """What `rabbitmqctl import_definitions` reads; one that is there already is brought to it.

    A policy gives every queue a replica on all `members`: RabbitMQ reads the same in its file only when it starts.
    """
    replicas = {"pattern": "", "apply-to": "quorum_queues", "definition": {"target-group-size": members}, "priority": 0}
    return json.dumps(
        {
            "vhosts": [{"name": host} for host in sorted({one.host for one in accounts})],
            "users": [{"name": one.name, "password": f"@{{{one.secret}}}", "tags": []} for one in accounts],
            "permissions": [
                {
                    "user": one.name,
                    "vhost": one.host,
                    "configure": one.configure,
                    "write": one.write,
                    "read": one.read,
                }
                for one in accounts
            ],
            "parameters": [
                {"component": "operator_policy", "name": "replicas", "vhost": host, "value": replicas}
                for host in sorted({one.host for one in accounts})
            ],
            "policies": [
                {
                    "name": f"{one.name}-left",
                    "vhost": one.host,
                    "pattern": one.left,
                    "apply-to": "queues",
                    "definition": {"expires": _EXPIRY},
                    "priority": 0,
                }
                for one in accounts
                if one.left
            ],
        },
        indent=2,
    )


def steps(topology: Topology) -> tuple[Step, ...]:
    """`messaging.ready`: the users of the services that the stack has; nothing where none needs one."""
    accounts = _accounts(topology)
    if not accounts:
        return ()
    node = topology.running(Service.RABBITMQ)[0]
    ready = Step(
        name="messaging.ready",
        node=node.name,
        recipe=RECIPE,
        action="users",
        env={"DEFINITIONS": _DEFINITIONS},
        files=(
            File(
                _DEFINITIONS, _definitions(accounts, len(topology.voters(Service.RABBITMQ))), "root", "rabbitmq", 0o640
            ),
        ),
        secrets=frozenset(one.secret for one in accounts),
        after=frozenset({"rabbitmq.ready"}),
        timeout=900,
    )
    return (ready,)
