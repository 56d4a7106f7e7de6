"""The loss of a lab host. Only the cloud's own traffic and nodes are touched; a cluster may then use the host's BMC."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from halab.backend.hosts import attachment, ipmi
from halab.components.documents import hosts
from halab.components.variant import LabHost
from halab.errors import HalabError, RefusedError
from halab.fault.history import Kind
from halab.fault.injection import Fault, Injection
from halab.fault.verdict import Verdict
from halab.recover.host import witness
from halab.stack.connection.undo import Action, Undo

if TYPE_CHECKING:
    from halab.api.cloud import Cloud
    from halab.api.node import Node
    from halab.fault.scenario import Scenario

#: Seconds until a person reacts, which outlast a request to the host's fence daemon; and between two looks.
UNATTENDED, _LOOK = 60.0, 5.0
NO_FALSE_FENCING = "no node counts as fenced before its host is known to be off"


class HostCut(Fault):
    """Drop the cloud's traffic to and from the node's lab host. Its nodes keep running, and nobody can fence them."""

    _happens = "cut off"

    def __init__(self, cloud: Cloud, node: Node) -> None:
        host = cloud.topology.host_of(node.name)
        if host is None or host == cloud.topology.stack.hosts[0]:
            raise RefusedError(f"node: {node.name!r}: a node on another lab host than the first is needed")
        self.host: LabHost = host
        nodes = [cloud.node(one.name) for one in cloud.topology.on(host)]
        super().__init__(nodes, f"host {host.name} {self._happens}, with {', '.join(map(str, nodes))}")

    def inject(self, injection: Injection) -> None:
        injection.journal(Undo(Action.REVIVE, self.host.name))
        machine = next(one for one in hosts.attachments(injection.cloud.topology) if one.host == self.host.name)
        attachment.run(machine, "cut")


class HostOff(HostCut):
    """To the cloud, the node's lab host loses power: it is cut off, and its nodes are powered off."""

    _happens = "lost"

    def inject(self, injection: Injection) -> None:
        super().inject(injection)
        for node in self.nodes:
            node.power_off()


def taken_for_off(cloud: Cloud, host: LabHost) -> dict[str, bool]:
    """For each of the host's nodes in a cluster, whether that cluster counts it as safely off. Raises HalabError."""
    found: dict[str, bool] = {}
    for cluster in cloud.topology.clusters:
        if names := {node.name for node in cloud.topology.on(host) if node.cluster == cluster.name}:
            _, state = cloud.connection.wait(witness(cloud.connection, cluster, host))
            found |= {node.name: node.health == "OFFLINE" for node in state.nodes if node.name in names}
    return found


def attend(scenario: Scenario, fault: HostCut, deadline: float) -> list[Verdict]:
    """Keep the fault until the second level of fencing has acted and the clients are served, if there is such a level.

    Without a BMC, an operator confirms that a lost host is off. Nobody may confirm that of a host that is only cut off.
    Returns whether the clusters waited for that level, if one of them has a node on the host.
    """
    cloud, host = scenario.cloud, fault.host
    if not any(node.cluster for node in cloud.topology.on(host)):
        scenario.sleep(UNATTENDED)
        return []
    verdict = _watch(scenario, host, deadline if host.bmc else scenario.clock() + UNATTENDED)
    if not host.bmc and isinstance(fault, HostOff):
        scenario.note(Kind.OPERATOR, f"./halab recover --confirm-off {host.name}")
        cloud.recover(confirm_off=host.name)
    if host.bmc or isinstance(fault, HostOff):
        scenario.wait(lambda: not scenario.failing(), deadline - scenario.clock())
    return [replace(verdict, name=NO_FALSE_FENCING)]


def _watch(scenario: Scenario, host: LabHost, until: float) -> Verdict:
    """Ends early when all of the host's nodes count as off, or when one does although the host has power."""
    while True:
        try:
            seen = taken_for_off(scenario.cloud, host)
            off = ", ".join(name for name in seen if seen[name])
            if off and not (host.bmc and ipmi.power(host.bmc, "status") == "off"):
                return Verdict(False, f"{off} counted as off, but neither a BMC nor a person had confirmed that")
            if off and all(seen.values()):
                return Verdict(True, f"{off} counted as off, and the BMC reports that host {host.name} is off")
            verdict = Verdict(True, f"not counted as off: {', '.join(name for name in seen if not seen[name])}")
        except HalabError as error:
            verdict = Verdict(None, str(error))
        if scenario.clock() >= until:
            if host.bmc:
                scenario.note(Kind.TIMEOUT, f"timed out waiting for the BMC of host {host.name} to power it off")
            return verdict
        scenario.sleep(_LOOK)
