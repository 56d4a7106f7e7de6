"""Switches a cloud's nodes and their network links, and sets their processor shares, through libvirt."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field
from functools import partial
from typing import Any

from lxml import etree

from halab import children
from halab.backend.hosts import link, shell
from halab.backend.libvirt import opened
from halab.components.model.topology import Node, Topology
from halab.components.variant import LabHost
from halab.debug import ignoring
from halab.embedded.providers.libvirt.domain import switch_off, switch_on
from halab.embedded.providers.libvirt.domain_live import paused, set_paused
from halab.embedded.providers.libvirt.host import api, find
from halab.errors import HalabError

_TIMEOUT = 30.0
#: virsh's words for the values of virDomainState.
_STATES = ("no state", "running", "idle", "paused", "in shutdown", "shut off", "crashed", "pmsuspended")
#: The default weight of a control group, in cgroup v1 and in cgroup2, and a quarter of it. With less, a busy host could
#: keep a node's corosync waiting for longer than its token.
_QUARTERS = {1024: 256, 100: 25}
_WHOLES = {quarter: whole for whole, quarter in _QUARTERS.items()}


@dataclass(frozen=True, slots=True)
class PowerState:
    """Whether a node runs. `id` and `state` are "unknown" while its lab host does not answer."""

    #: Changes whenever the node is powered on, and is "" while it is off.
    id: str
    #: As virsh says it, or "absent" if the node is not defined.
    state: str
    #: For a node on a lab host: the nanoseconds of processor time that it has used since it was powered on.
    cpu: int = field(default=0, compare=False, repr=False)

    def restarted_since(self, before: PowerState) -> bool:
        """Whether the node runs, and was powered on after it had the state `before`."""
        # A lab host that has rebooted hands out the same ids again, but the processor time starts anew.
        return bool(self.id) and (self.id != before.id or 0 < self.cpu < before.cpu)

    @property
    def runs(self) -> bool:
        return self.state == "running"

    @property
    def known(self) -> bool:
        return self != UNKNOWN


UNKNOWN = PowerState("unknown", "unknown")


class Power:
    """Every method raises HalabError if libvirt refuses, or does not answer in time."""

    def __init__(self, topology: Topology, uri: str) -> None:
        """`uri` is the libvirt of the nodes that are on no lab host."""
        self._topology = topology
        self._uri = uri
        self._has_containers = uri.startswith("lxc")

    def off(self, node: str) -> None:
        """Cut the power, without a shutdown. The calling thread must be in the cloud's network."""
        if self._has_containers:  # Otherwise the host's kernel would close its connections, which tells its peers.
            self.set_link(node, up=False)
        self._on_domain("powering off", node, switch_off)

    def on(self, node: str) -> None:
        self._on_domain("powering on", node, switch_on)

    def pause(self, node: str) -> None:
        self._on_domain("pausing", node, lambda domain: set_paused(domain, paused=True))

    def resume(self, node: str) -> None:
        self._on_domain("resuming", node, lambda domain: set_paused(domain, paused=False))

    def set_link(self, node: str, *, up: bool) -> None:
        """Set all links of a running node up or down. The calling thread must be in the cloud's network."""
        state = "up" if up else "down"

        def set_links(domain: Any) -> None:
            for port, nic in _nics(domain).items():
                if self._has_containers:
                    _set_port(node, port, state)
                else:
                    _set_virtual_cable(domain, nic, state)

        self._on_domain("setting the links of", node, set_links)

    def set_share(self, node: str, *, whole: bool) -> None:
        """Give a running node its whole share of a busy host, or a quarter. A weight that someone else set stays."""
        new_weights = _WHOLES if whole else _QUARTERS

        def set_weight(domain: Any) -> None:
            live = api().VIR_DOMAIN_AFFECT_LIVE
            # A node that is off has no weight, and neither has any on a host without the cpu controller.
            with ignoring(api().libvirtError):
                weight = domain.schedulerParametersFlags(live)["cpu_shares"]
                if weight in new_weights:
                    domain.setSchedulerParametersFlags({"cpu_shares": new_weights[weight]}, live)

        self._on_domain("setting the processor share of", node, set_weight)

    def port(self, node: str) -> str:
        """The name of the node's interface on the cloud's bridge."""
        mac = next(nic.mac for nic in self._topology.node(node).nics if nic.network == self._topology.cloud.key)
        for port, nic in self._on_domain("reading the NICs of", node, _nics).items():
            if nic.xpath(f"mac[@address='{mac}']"):
                return port
        raise HalabError(f"{node} has no port at the bridge: it is off")

    def vms(self) -> Mapping[str, PowerState]:
        """The power state of each node."""
        topology = self._topology
        if not topology.stack.hosts:
            return _call(self._uri, "listing the nodes", partial(_read_states, topology.nodes))

        def read_on(host: LabHost) -> Mapping[str, PowerState]:
            return link.to(host.uri).read(partial(_read_states, topology.on(host), with_cpu=True)) or {}

        states = {node.name: UNKNOWN for node in topology.nodes}
        for of_host in shell.each(read_on, topology.stack.hosts):
            states.update(of_host)
        return states

    def states(self) -> dict[str, str]:
        """The state of each node, as `PowerState.state` has it."""
        return {node: vm.state for node, vm in self.vms().items()}

    def _on_domain[T](self, verb: str, node: str, work: Callable[[Any], T]) -> T:
        host = self._topology.host_of(node)
        uri = host.uri if host else self._uri
        domain = self._topology.node(node).domain
        return _call(uri, f"{verb} {node}", lambda connection: work(connection.lookupByName(domain)))


def _call[T](uri: str, action: str, work: Callable[[Any], T]) -> T:
    """Give `work` a connection. It runs in a thread that can be abandoned, because libvirt's calls have no timeout."""

    def call() -> T:
        with opened(uri, action) as host:
            return work(host.connection())

    try:
        return children.in_thread(call).result(_TIMEOUT)
    except TimeoutError:
        raise HalabError(f"{action}: libvirt at {uri} did not answer within {_TIMEOUT:.0f} s") from None


def _read_states(nodes: Iterable[Node], connection: Any, *, with_cpu: bool = False) -> dict[str, PowerState]:
    def read(name: str) -> PowerState:
        domain = connection.lookupByName(name)
        run_id = str(domain.ID()) if domain.ID() > 0 else ""
        state = "paused" if paused(domain) else _STATES[domain.state()[0]]
        return PowerState(run_id, state, domain.info()[4] if with_cpu else 0)

    absent = PowerState("", "absent")
    return {node.name: find(partial(read, node.domain), "VIR_ERR_NO_DOMAIN") or absent for node in nodes}


def _nics(domain: Any) -> dict[str, Any]:
    """The XML element of each NIC of a running domain, by the name of its interface on the host."""
    if not domain.isActive():
        return {}
    targets = etree.fromstring(domain.XMLDesc(0)).iterfind("devices/interface/target")
    return {target.get("dev", ""): target.getparent() for target in targets}


def _set_port(node: str, port: str, state: str) -> None:
    reply = children.ask(["ip", "link", "set", "dev", port, state])
    if reply.returncode:
        raise HalabError(f"the link {port} of {node}: {reply.stderr.strip()}")


def _set_virtual_cable(domain: Any, nic: Any, state: str) -> None:
    etree.strip_elements(nic, "link")
    etree.SubElement(nic, "link", state=state)
    domain.updateDeviceFlags(etree.tostring(nic, encoding="unicode"), api().VIR_DOMAIN_AFFECT_LIVE)
