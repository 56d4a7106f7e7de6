"""One poll of a cloud: a script on each node, and the host's requests."""

from __future__ import annotations

import asyncio
import ssl
import time
from collections.abc import Awaitable, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from statistics import median_low

from halab.backend.kinds import NodeKind
from halab.components.model.topology import Node, Topology
from halab.components.services import (
    messaging,
    parts_of,
    rabbitmq,
    registry,
)
from halab.components.services.openstack import KEYSTONE, Api
from halab.components.variant import Service
from halab.stack.connection.remote import Remote, RemoteError
from halab.stack.keys import Keys
from halab.status.answers import CloudAnswer, NodeAnswer, Reply
from halab.status.polling import brokers, calls, clients
from halab.status.polling.apis import Apis, authenticated
from halab.status.polling.script import script, sections

#: Seconds for a request, and those added for each API backend: they share the host's processors.
_REQUEST, _EACH_BACKEND = 3.0, 0.25
#: How many times longer emulated nodes get.
_EMULATED = 15
#: A request gets at least this many times the duration of a typical node's last script.
_SCRIPTS = 10
#: Seconds that a node's script gets beyond a request, and those added for each node.
_SCRIPT, _EACH_NODE = 5.0, 1.0
#: Processor seconds that a poll costs for each node, about.
_COST = 0.2
_BROKERS = (Service.RABBITMQ, Service.TIEBREAKER)


def request_timeout(topology: Topology, kind: NodeKind) -> float:
    """Seconds after which a request counts as unanswered."""
    backends = sum(len(topology.running(api.service)) for api in authenticated(topology.stack.services))
    return (_REQUEST + _EACH_BACKEND * backends) * kind.paced(1, emulated=_EMULATED)


def gentle_spacing(cores: int) -> float:
    """The spacing with which a poll takes a quarter of the host. Every node has an equal share of the processors, so
    scripts on all nodes at once leave the APIs too little to answer in time."""
    return 4 * _COST / cores


def stretched(timeout: float, earlier: Iterable[NodeAnswer]) -> float:
    """The timeout after a poll with these answers. On an overloaded host the usual one might never be enough."""
    seconds = [answer.seconds for answer in earlier if not answer.problem and not answer.hung]
    return min(max(timeout, _SCRIPTS * median_low(seconds or [0.0])), _EMULATED * timeout)


@dataclass(frozen=True)
class Poll:
    """`vms`: libvirt's state of each node. `spacing`: seconds between the starts of two nodes' scripts.

    A poll with a spacing is gentle, and sends no messages between RabbitMQ's members. `tls` trusts the stack's CA.
    """

    topology: Topology
    remote: Remote
    keys: Keys
    tls: ssl.SSLContext
    vms: Mapping[str, str]
    timeout: float
    spacing: float = 0.0

    async def collect(self, apis: Apis) -> tuple[dict[str, NodeAnswer], CloudAnswer]:
        """Every request has ended when this returns."""
        nodes = [node for node in self.topology.nodes if self.vms.get(node.name) == "running"]
        async with asyncio.TaskGroup() as group:
            scripts = {node.name: group.create_task(self._script(node)) for node in self.topology.nodes}
            vips = {
                service: group.create_task(self._through_vip(service))
                for vip in self.topology.vips
                for service in vip.services
            }
            members = {
                (service, node.name): group.create_task(self._reply(request))
                for node in nodes
                for service in node.services
                if (request := self._request(service, node))
            }

            async def obstacle(api: Api) -> str:
                if (await vips[Service.GALERA]).reason:
                    return "the database's VIP does not answer"
                if api is not KEYSTONE and (await vips[Service.KEYSTONE]).reason:
                    return "keystone's VIP does not answer"
                if api.engine:
                    answers = [scripts[node.name] for node in self.topology.running(api.service)]
                    for answer in asyncio.as_completed(answers):
                        if _runs(await answer, api.engine):
                            return ""
                    return f"no {api.engine} runs"
                return ""

            async def schedules() -> bool:
                outcome = (await cinder_calls).get(("cinder-scheduler", ""))
                return outcome is not None and outcome.reason is None

            publishes = [task for (service, _), task in members.items() if service in _BROKERS]
            cut_off = group.create_task(self._cut_off(publishes))
            nova_calls, cinder_calls = (
                group.create_task(self._calls(account, scripts, publishes)) for account in calls.ACCOUNTS
            )
            apis.schedules = schedules
            group.create_task(apis.poll(obstacle))
        replies = {(str(service), name): task.result() for (service, name), task in members.items()} | apis.replies
        answers = {
            name: replace(task.result(), replies={key[0]: reply for key, reply in replies.items() if key[1] == name})
            for name, task in scripts.items()
        }
        through = {str(service): task.result() for service, task in vips.items()}
        through |= {service: reply for service, reply in apis.through_vip.items() if not through[service].reason}
        listed, stranded = frozenset(apis.listed), tuple(apis.stranded)
        called = {**nova_calls.result(), **cinder_calls.result()}
        return answers, CloudAnswer(
            through,
            apis.reporting,
            listed,
            stranded,
            apis.endpoints,
            cut_off.result(),
            called,
            apis.deciders,
            apis.undecided,
        )

    async def _calls(
        self,
        account: messaging.Account,
        scripts: Mapping[str, Awaitable[NodeAnswer]],
        publishes: Sequence[Awaitable[Reply]],
    ) -> Mapping[tuple[str, str], Reply]:
        """Only to workers that run, and only while all brokers answer: a new queue waits for one that is gone."""
        if self.spacing or not self.topology.running(account.service):
            return {}
        answering = [reply for reply in await asyncio.gather(*publishes) if reply.reason is None]
        if len(answering) < len(self.topology.voters(Service.RABBITMQ)):
            return {}
        answers = {name: await answer for name, answer in scripts.items()}
        callees = list(calls.callees(self.topology, account, lambda node, unit: _runs(answers[node], unit)))
        password = self.keys.secrets.value(account.secret)
        client = brokers.Client(rabbitmq.PORT, account.name, password, self.timeout, account.host)
        return await asyncio.to_thread(calls.call, client, str(self.topology.running(Service.RABBITMQ)[0].ip), callees)

    async def _cut_off(self, publishes: Sequence[Awaitable[Reply]]) -> Mapping[str, Reply]:
        """Only among members that all answer: a new queue waits for one that is gone."""
        hosts = {node.name: str(node.ip) for node in self.topology.voters(Service.RABBITMQ)}
        answering = [reply for reply in await asyncio.gather(*publishes) if reply.reason is None]
        if self.spacing or len(answering) < max(2, len(hosts)):
            return {}
        return await asyncio.to_thread(self.broker.cut_off, hosts)

    @property
    def broker(self) -> brokers.Client:
        """A client of RabbitMQ with halab's own user."""
        return brokers.Client(rabbitmq.PORT, rabbitmq.USER, self.keys.secrets.value(rabbitmq.PASSWORD), self.timeout)

    async def _script(self, node: Node) -> NodeAnswer:
        await asyncio.sleep(self.spacing * self.topology.nodes.index(node))
        vm, began = self.vms.get(node.name, "absent"), time.monotonic()
        if vm == "unknown":
            return NodeAnswer(vm, problem=f"its host {self.topology.placement[node.name]} does not answer")
        if vm != "running":
            return NodeAnswer(vm, problem=vm)
        limit = self.timeout + _SCRIPT + _EACH_NODE * len(self.vms)
        off = [name for name, state in self.vms.items() if state != "running"]
        questions = script(self.topology, node, self.timeout, gently=bool(self.spacing), off=off)
        try:
            done = await self.remote.execute(node.name, questions, timeout=limit)
        except RemoteError as error:
            return NodeAnswer(vm, problem=error.reason)
        said = sections(done.stdout)
        if done.status or "addresses" not in said:
            return NodeAnswer(vm, problem=f"its status script exited with {done.status}")
        return NodeAnswer(vm, said, seconds=time.monotonic() - began)

    async def _reply(self, request: Awaitable[Reply]) -> Reply:
        return await clients.within(self.timeout, request)

    def _request(self, service: Service, node: Node) -> Awaitable[Reply] | None:
        """The request to a member that needs no token: `ask` of the service's health.py, if it has one."""
        health = registry.module(service, "health")
        return health.ask(self, node) if health else None

    async def _through_vip(self, service: Service) -> Reply:
        make = parts_of(self.topology.stack)[service].listener
        assert make is not None, "a service on a VIP has a listener"
        host, listener = str(self.topology.vip(service).ip), make(self.topology)
        if service is Service.GALERA:
            ((user, secret),) = KEYSTONE.schemas.items()
            account = (user, self.keys.secrets.value(secret), self.keys.ca)
            return await self._reply(asyncio.to_thread(clients.query, host, listener.port, *account, self.timeout))
        tls = self.tls if listener.tls else None
        return await self._reply(clients.proxied(host, listener.port, listener.check, tls))


def _runs(answer: NodeAnswer, unit: str) -> bool:
    return answer.pairs("units").get(unit) == "active" and unit not in answer.pairs("frozen")
