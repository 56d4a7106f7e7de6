"""The type of oslo.messaging's queues. Its options work only together, so all services get one set. Pure."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import asdict, dataclass

from halab.admission.native.option import DOUBTS, Key, Option, Why, keys_of
from halab.admission.native.oslo.scopes import Scope
from halab.admission.native.programs import rabbitmq
from halab.components.variant import Service
from halab.components.variant.own import OPENSTACK

SECTION = "oslo_messaging_rabbit"
_MIRRORED, _PREFETCH = "rabbit_ha_queues", "rabbit_qos_prefetch_count"
_NO_MIRRORS = "RabbitMQ 4 mirrors no queues, so the lab has quorum queues in their place"
_RANKED = {service.facts.queue_rank: str(service) for service in Service if service.facts.queue_rank}
#: The services whose queues matter most come first.
_CALLERS = (*(_RANKED[rank] for rank in sorted(_RANKED)), OPENSTACK)


@dataclass(frozen=True, slots=True)
class Type:
    """By oslo.messaging's names. The defaults are halab's."""

    rabbit_quorum_queue: bool = True
    rabbit_transient_quorum_queue: bool = True
    rabbit_stream_fanout: bool = False
    amqp_durable_queues: bool = False
    amqp_auto_delete: bool = False


NAMES = frozenset((*asdict(Type()), _MIRRORED))


@dataclass(frozen=True, slots=True)
class Queues:
    """`types`: of each process whose files say anything about it. The lab gets the first."""

    types: Sequence[Type]
    is_mirrored: bool

    @classmethod
    def of(cls, scopes: Sequence[Scope], *, has_mirroring_policy: bool) -> Queues:
        general = {name: on for scope in scopes if scope.service == OPENSTACK for name, on in _switches(scope).items()}
        callers = [scope for service in _CALLERS for scope in reversed(scopes) if scope.service == service]
        views = [
            (_switches(scope) if scope.is_rendered else general | _switches(scope), scope.is_rendered)
            for scope in callers
            if not _has_doubt(scope) and (scope.is_rendered or _switches(scope))
        ]
        is_mirrored = has_mirroring_policy or any(switches.get(_MIRRORED) for switches, _ in views[:1])
        types = [_type(switches, is_rendered=is_rendered, is_mirrored=is_mirrored) for switches, is_rendered in views]
        has_quorums = any(switches.get("rabbit_quorum_queue") for switches, _ in views[:1])
        return cls(types, is_mirrored and not has_quorums)

    @property
    def chosen(self) -> Type:
        return self.types[0] if self.types else Type()

    def judged(self, option: Option) -> Option:
        if option.section != SECTION or option.why:
            return option
        if option.name == _PREFETCH and not option.value and self.chosen.rabbit_stream_fanout:
            return option.left_out(Why.TOGETHER)
        if option.name == _MIRRORED and option.value:
            return option.left_out(_NO_MIRRORS)
        is_followed = asdict(self.chosen).get(option.name, option.value) == option.value
        return option if is_followed else option.left_out("the lab's services all have one type of queue")

    def keys(self) -> Iterator[Key]:
        own = asdict(Type())
        yield from (Key(OPENSTACK, SECTION, name, on) for name, on in asdict(self.chosen).items() if on != own[name])
        if not self.chosen.rabbit_quorum_queue:
            yield Key(rabbitmq.SERVICE, "", "default_queue_type", "classic")

    def differences(self) -> Iterator[str]:
        if self.is_mirrored:
            yield f"queues: yours are mirrored; {_NO_MIRRORS}"
        elif not self.types:
            yield "queues: halab has not seen their type, and the lab has quorum queues"
        elif not self.chosen.rabbit_quorum_queue:
            yield "queues: each of the lab's lives on one member; halab has seen no policy that mirrors yours"
        if len(set(self.types)) > 1:
            yield "queues: your services have different types, and the lab's all have one"


def is_of_type(key: Key) -> bool:
    return key.section == SECTION and key.name in NAMES


def _switches(scope: Scope) -> dict[str, bool]:
    return {key.name: bool(key.value) for key in keys_of(scope.options) if is_of_type(key)}


def _has_doubt(scope: Scope) -> bool:
    return any(option.why in DOUBTS and is_of_type(option.key) for option in scope.options)


def _type(switches: Mapping[str, bool], *, is_rendered: bool, is_mirrored: bool) -> Type:
    """What an override leaves open stays halab's."""
    quorum = is_mirrored or switches.get("rabbit_quorum_queue", not is_rendered)
    transient = switches.get("rabbit_transient_quorum_queue", quorum and not is_rendered)
    return Type(
        rabbit_quorum_queue=quorum,
        rabbit_transient_quorum_queue=transient and quorum,
        rabbit_stream_fanout=transient and quorum and switches.get("rabbit_stream_fanout", False),
        amqp_durable_queues=switches.get("amqp_durable_queues", False),
        amqp_auto_delete=not quorum and switches.get("amqp_auto_delete", False),
    )
