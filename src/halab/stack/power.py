"""The power, the network links and the processor shares of a stack's nodes, through libvirt."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial
from typing import Any, TypeVar

from lxml import etree

from halab import children
from halab.components.topology import Node, Topology
from halab.components.variant import LabHost
from halab.embedded.providers.libvirt.domain import switch_off
from halab.embedded.providers.libvirt.domain_live import paused, set_paused
from halab.embedded.providers.libvirt.host import api, find
from halab.errors import HalabError
from halab.stack.hosts import link, shell
from halab.stack.hypervisors import of_node, opened

_T = TypeVar("_T")
_TIMEOUT = 30.0
#: virsh's words for the values of virDomainState.
_STATES = ("no state", "running", "idle", "paused", "in shutdown", "shut off", "crashed", "pmsuspended")
#: The default weight of a control group, in cgroup v1 and in cgroup2, and a quarter of it. With less, a busy host could
#: keep a node's corosync waiting for longer than its token.
_QUARTERS = {1024: 256, 100: 25}


@dataclass(frozen=True, slots=True)
class PowerState:
    """`id` changes whenever the node is powered on, and is "" while it is off. `state` is virsh's word, or "absent".

    Both are "unknown" while the node's lab host does not answer. `cpu`: the nanoseconds that this run has used, for a
    node on a lab host.
    """

    id: str
    state: str
    cpu: int = field(default=0, compare=False, repr=False)

    def restarted_since(self, before: PowerState) -> bool:
        """A lab host that has rebooted hands out the same ids again, but the processor time starts anew."""
        return bool(self.id) and (self.id != before.id or 0 < self.cpu < before.cpu)

    @property
    def runs(self) -> bool:
        return self.state == "running"

    @property
    def known(self) -> bool:
        return self != UNKNOWN


UNKNOWN = PowerState("unknown", "unknown")


class Power:
    """`uri`: the stack's libvirt. Every method raises HalabError if libvirt refuses or does not answer in time."""

    def __init__(self, topology: Topology, uri: str) -> None:
        self._topology, self._uri, self._containers = topology, uri, uri.startswith("lxc")

    def off(self, node: str) -> None:
        """Without a shutdown. Call it from the stack's network."""
        if self._containers:  # or the host's kernel would close its connections, which tells its peers
            self.set_link(node, up=False)
        self._change("powering off", node, switch_off)

    def on(self, node: str) -> None:
        self._change("powering on", node, lambda domain: domain.create())

    def pause(self, node: str) -> None:
        self._change("pausing", node, lambda domain: set_paused(domain, paused=True))

    def resume(self, node: str) -> None:
        self._change("resuming", node, lambda domain: set_paused(domain, paused=False))

    def set_link(self, node: str, *, up: bool) -> None:
        """Set all links of a running node. A container's are set at the bridges, so call it from their network."""
        state = "up" if up else "down"

        def set_links(domain: Any) -> None:
            for port, nic in _nics(domain).items():
                if not self._containers:
                    etree.strip_elements(nic, "link")
                    etree.SubElement(nic, "link", state=state)
                    domain.updateDeviceFlags(etree.tostring(nic, encoding="unicode"), api().VIR_DOMAIN_AFFECT_LIVE)
                elif (done := children.ask(["ip", "link", "set", "dev", port, state])).returncode:
                    raise HalabError(f"the link {port} of {node}: {done.stderr.strip()}")

        self._change("setting the links of", node, set_links)

    def set_share(self, node: str, *, whole: bool) -> None:
        """Give a running node its whole share of a busy host, or a quarter. A weight that someone else set stays."""
        changes = {quarter: default for default, quarter in _QUARTERS.items()} if whole else _QUARTERS

        def set_weight(domain: Any) -> None:
            # A node that is off has no weight, and neither has any on a host without the cpu controller.
            with suppress(api().libvirtError):
                live = api().VIR_DOMAIN_AFFECT_LIVE
                if weight := changes.get(domain.schedulerParametersFlags(live)["cpu_shares"]):
                    domain.setSchedulerParametersFlags({"cpu_shares": weight}, live)

        self._change("setting the processor share of", node, set_weight)

    def port(self, node: str) -> str:
        """The node's port at the cloud's bridge."""
        mac = next(nic.mac for nic in self._topology.node(node).nics if nic.network == self._topology.cloud.key)
        for port, nic in self._change("reading the NICs of", node, _nics).items():
            if nic.xpath(f"mac[@address='{mac}']"):
                return port
        raise HalabError(f"{node} has no port at the bridge: it is off")

    def vms(self) -> Mapping[str, PowerState]:
        """By node."""
        topology = self._topology
        if not topology.stack.hosts:
            return self._call(self._uri, "listing the nodes", partial(_read_all, topology.nodes))

        def on(host: LabHost) -> Mapping[str, PowerState]:
            return link.to(host.uri).read(partial(_read_all, topology.on(host), cpu=True)) or {}

        found = {node: vm for vms in shell.each(on, topology.stack.hosts) for node, vm in vms.items()}
        return {node.name: found.get(node.name, UNKNOWN) for node in topology.nodes}

    def states(self) -> dict[str, str]:
        return {node: vm.state for node, vm in self.vms().items()}

    def _change(self, verb: str, node: str, work: Callable[[Any], _T]) -> _T:
        name, uri = self._topology.node(node).domain, of_node(self._topology, node, self._uri)
        return self._call(uri, f"{verb} {node}", lambda libvirt: work(libvirt.lookupByName(name)))

    def _call(self, uri: str, action: str, work: Callable[[Any], _T]) -> _T:
        """libvirt's calls have no timeout, so they run in a thread that can be abandoned."""

        def call() -> _T:
            with opened(uri, action) as host:
                return work(host.connection())

        try:
            return children.in_thread(call).result(_TIMEOUT)
        except TimeoutError:
            raise HalabError(f"{action}: libvirt at {uri} did not answer within {_TIMEOUT:.0f} s") from None


def _read_all(nodes: Iterable[Node], libvirt: Any, *, cpu: bool = False) -> dict[str, PowerState]:
    def read(name: str) -> PowerState:
        domain = libvirt.lookupByName(name)
        state = "paused" if paused(domain) else _STATES[domain.state()[0]]
        return PowerState(str(domain.ID()) if domain.ID() > 0 else "", state, domain.info()[4] if cpu else 0)

    found = {node.name: find(partial(read, node.domain), "VIR_ERR_NO_DOMAIN") for node in nodes}
    return {node: state or PowerState("", "absent") for node, state in found.items()}


def _nics(domain: Any) -> dict[str, Any]:
    """The NICs of a running domain, by their interfaces on the host."""
    targets = etree.fromstring(domain.XMLDesc(0)).iterfind("devices/interface/target") if domain.isActive() else ()
    return {target.get("dev", ""): target.getparent() for target in targets}
