"""The health of one service on one node."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, replace

from halab.components.model.topology import Node, Topology
from halab.components.recipes.observing import WorkerList
from halab.components.services import cinder_volume
from halab.components.services.registry import declared
from halab.components.variant import Membership, Service
from halab.fleet.model import Fleet
from halab.status.answers import UNREACHABLE, CloudAnswer, NodeAnswer, Reply
from halab.status.assessment import ceph, crm, daemons, network, proxies, scheduling
from halab.status.model import Health, Member, Reason
from halab.status.polling.script import PROGRAMS, mounts

#: The units that report in, and the service in whose list they do.
_REPORTING: Mapping[str, Service] = {unit: one.service for one in declared(WorkerList) for unit in one.units}
_RUNNING = ("active", "reloading", "refreshing")


def frozen_units(service: Service, answer: NodeAnswer) -> list[str]:
    """The units in which a signal has stopped a process of the service."""
    own = service.units
    return [unit for unit, program in answer.pairs("frozen").items() if unit in own or program == PROGRAMS.get(service)]


@dataclass(frozen=True, slots=True)
class Evidence:
    """Everything that is known about a member. `cluster` is the state of its node's Pacemaker cluster."""

    topology: Topology
    service: Service
    node: Node
    answers: Mapping[str, NodeAnswer]
    cluster: crm.ClusterState | None
    cloud: CloudAnswer
    proxy: proxies.Proxy
    fleet: Fleet | None

    @property
    def answer(self) -> NodeAnswer:
        return self.answers[self.node.name]

    def member(self) -> Member:
        """The first finding counts: causes come before their effects."""
        if silence := self.answer.silence:
            unknown = silence in UNREACHABLE
            return self._is(*(("unknown", Health.UNKNOWN) if unknown else (self.answer.vm, Health.FAILED)), silence)
        if self.service is Service.NFS and "shared" in self.answer.said:
            return Member(self.node.name, "a shared folder")
        for unit in frozen_units(self.service, self.answer):
            return self._is(f"{unit} hangs: a signal stopped it", Health.FAILED, Reason.PROCESS_FROZEN, unit)
        own = self._own()
        if own is None or not own.health.serves:
            found = self._unstarted(Health.FAILED) or self._mount() or self._units(Health.FAILED)
            return found or own or self._at_work() or Member(self.node.name, "active")
        found = self._mount() or self._units(Health.DEGRADED)
        if not found and (of_a_worker := self._at_work()):
            found = replace(of_a_worker, health=Health.DEGRADED)
        if found or own.reason:
            return found or own
        return self._unstarted(Health.DEGRADED) or self._stopping() or self._excluded() or own

    def _is(self, state: str, health: Health, reason: Reason | None, unit: str = "") -> Member:
        return Member(self.node.name, state, health, reason, unit)

    def _replied(self, reply: Reply) -> Member:
        return self._is(reply.text, reply.health, reply.reason)

    def _own(self) -> Member | None:
        """The result of the service's own request, or None for a service without such a request."""
        if self.answer.timed_out(self.service):
            return self._is("no answer in time", Health.UNKNOWN, Reason.TIMEOUT)
        if self.service is Service.HAPROXY:
            answers = bool(proxies.statistics(self.answer))
            return self._replied(Reply("answers") if answers else Reply("refuses requests", Reason.REQUEST_FAILED))
        if self.service is Service.CEPH:
            return self._is(*ceph.member(self.answer))
        if (reply := self.answer.replies.get(self.service)) is None:
            return None
        if self.service is Service.GALERA:
            return self._galera(reply)
        if self.service in (Service.RABBITMQ, Service.TIEBREAKER) and reply.reason is None:
            if "raft stopped" in self.answer.said:
                return self._is("answers, but its quorum queues have stopped", Health.FAILED, Reason.QUEUES_STOPPED)
            peers = self.answer.said.get("rabbitmq", "").split()
            voters = self.topology.voters(Service.RABBITMQ)
            connected = sum(voter is self.node or str(voter.ip) in peers for voter in voters)
            if connected == len(voters) and (cut_off := self.cloud.brokers.get(self.node.name)):
                return self._replied(cut_off)
            return self._among(connected, len(voters), reply.text)
        return self._replied(reply)

    def _among(self, size: int, wanted: int, state: str) -> Member:
        if size >= wanted:
            return Member(self.node.name, state)
        # Galera keeps its primary component when members leave it in order.
        serves = self.service is Service.GALERA or 2 * size > wanted
        health = Health.DEGRADED if serves else Health.FAILED
        return self._is(f"{size} of {wanted} members", health, Reason.MEMBERS_MISSING)

    def _galera(self, check: Reply) -> Member:
        status = self.answer.pairs("galera")
        if (state := status.get("wsrep_local_state_comment")) is None:
            return self._is("refuses connections", Health.FAILED, Reason.REQUEST_FAILED)
        if status.get("wsrep_cluster_status") != "Primary":
            return self._is("outside a primary component", Health.FAILED, Reason.NOT_SYNCED)
        if state not in ("Synced", "Donor/Desynced"):
            return self._is(state, Health.FAILED, Reason.NOT_SYNCED)
        # The check's answer may be a second older than the setting.
        if status.get("read_only", "OFF") != "OFF":
            return self._is(f"{state}, but rejects writes: read_only is set", Health.FAILED, Reason.READ_ONLY)
        if check.reason is Reason.NOT_WRITABLE:
            return self._is(f"{state}, but rejects writes: {check.text}", check.health, check.reason)
        if check.reason:
            return self._is(f"{state}, but its check failed: {check.text}", check.health, check.reason)
        if state != "Synced":
            return self._is(state, Health.DEGRADED, Reason.NOT_SYNCED)
        return self._among(int(status["wsrep_cluster_size"]), len(self.topology.voters(Service.GALERA)), state)

    def _unstarted(self, health: Health) -> Member | None:
        """Pacemaker should run the service here, and does not."""
        cluster, name = self.cluster, self.node.name
        if cluster is None or not self._managed or name in cluster.where(self.service):
            return None
        if health is Health.FAILED and self._state(self.service.units[0]) in _RUNNING:
            return None
        state = "stopped" if health is Health.FAILED else "answers, but Pacemaker has not started it"
        if any((ban.resource, ban.node) == (f"{self.service}-clone", name) for ban in cluster.bans):
            return self._is(f"{state}: a constraint bans it here", health, Reason.BANNED)
        if any((one.resource, one.node) == (self.service, name) for one in cluster.failures):
            return self._is(f"{state} after a failure", health, Reason.RESOURCE_FAILED)
        return self._is(state, health, Reason.RESOURCE_STOPPED)

    def _stopping(self) -> Member | None:
        """The member still answers while Pacemaker stops or recovers it."""
        for instance in self.cluster.resources if self.cluster else ():
            here = instance.id == self.service and self.node.name in instance.nodes
            if here and (instance.failed or instance.role in ("Stopping", "Demoting")):
                state = "failed" if instance.failed else instance.role.lower()
                return self._is(f"answers, but Pacemaker's state is {state}", Health.DEGRADED, Reason.RESOURCE_STOPPED)
        return None

    @property
    def _managed(self) -> bool:
        return self.topology.managed(self.service) and self.node.membership is Membership.FULL

    def _state(self, unit: str) -> str | None:
        return self.answer.pairs("units").get(unit)

    def _mount(self) -> Member | None:
        if (folder := mounts(self.topology).get(self.service)) is None:
            return None
        if self.answer.timed_out(f"mount {folder}"):
            return self._is(f"the shared storage at {folder} does not answer", Health.UNKNOWN, Reason.TIMEOUT)
        if not self.answer.said.get(f"mount {folder}"):
            return self._is(f"{folder} is not mounted", Health.FAILED, Reason.NOT_MOUNTED)
        if self.answer.said[f"mount {folder}"].endswith("read-only"):
            return self._is(f"cannot write to {folder}", Health.FAILED, Reason.STORE_READ_ONLY)
        return None

    def _units(self, health: Health) -> Member | None:
        # A resource agent may run the program itself.
        for unit in self.service.units[self._managed and self.service in PROGRAMS :]:
            if (state := self._state(unit)) is None:
                return self._is(f"systemd does not answer for {unit}", Health.UNKNOWN, Reason.TIMEOUT)
            if state == "activating":
                return self._is(f"{unit} is starting", health, Reason.STARTING, unit)
            if state not in _RUNNING:
                return self._is(f"{unit} is {state}", health, Reason.UNIT_STOPPED, unit)
        return None

    def _at_work(self) -> Member | None:
        """The first finding about the daemons behind the units, which all run."""
        finding = next(filter(None, self._findings()), None)
        # A gateway whose chassis or northd is in trouble still votes in the databases.
        if finding and self.service is Service.OVN and finding.unit:
            return replace(finding, health=Health.DEGRADED)
        return finding

    def _findings(self) -> Iterator[Member | None]:
        topology, service, node = self.topology, self.service, self.node
        yield from network.findings(topology, service, node, self.answers)
        yield from daemons.findings(topology, service, node, self.answers, self.cloud)
        for unit in service.units:
            yield scheduling.switched_off(topology, unit, node, self.fleet) or self._silent(unit)
        if service is Service.COMPUTE:
            yield scheduling.unplaceable(topology, node, self.fleet, self.cloud)

    def _silent(self, unit: str) -> Member | None:
        """A unit that runs and does not report in."""
        if (service := _REPORTING.get(unit)) not in self.cloud.listed:
            return None
        # All nodes of cinder-volume report under one name. Neutron learns of an agent only with its next report.
        backend = f"{self.topology.stack.cloud}@{cinder_volume.backend(self.topology)}"
        host = backend if unit == Service.VOLUME else self.node.name
        if self.cloud.reporting.get((unit, host), service is Service.NEUTRON):
            return None
        return self._is(f"{unit} does not report to {service}", Health.FAILED, Reason.NOT_REPORTING, unit)

    def _excluded(self) -> Member | None:
        if status := self.proxy.excluded.get(self.node.name):
            return self._is(f"answers, but is {status} in HAProxy", Health.DEGRADED, Reason.NOT_IN_PROXY)
        return None
