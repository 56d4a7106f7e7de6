"""A stack's VMs as whoever stands at the machines has them: off, on, frozen, their cables out. By virsh."""

from __future__ import annotations

import subprocess
from collections.abc import Mapping
from contextlib import closing
from dataclasses import dataclass

from halab import children
from halab.components.topology import Topology
from halab.embedded.providers.libvirt.domain import switch_off
from halab.embedded.providers.libvirt.host import Host, api
from halab.errors import HalabError, RefusedError
from halab.host import freezer
from halab.provider import ProviderError

_LIMIT = 30.0


@dataclass(frozen=True, slots=True)
class Vm:
    """`id` is libvirt's number of this run of the VM, "" when it is off: a VM that was off and on has another."""

    id: str
    state: str

    @property
    def runs(self) -> bool:
        return self.state == "running"


class Power:
    """`uri`: the stack's libvirt. Every method raises HalabError where libvirt refuses or does not answer."""

    def __init__(self, topology: Topology, uri: str) -> None:
        self._topology, self._uri = topology, uri
        self._containers = uri.startswith("lxc")

    def off(self, node: str) -> None:
        """At once, as by pulling the plug. Call it from the stack's network."""
        if not self._containers:
            self._virsh("destroy", self._domain(node))
            return
        self.link(node, up=False)  # or the host's kernel would close its connections for it, which tells its peers
        try:
            with closing(Host(self._uri)) as host:
                switch_off(host.connection().lookupByName(self._domain(node)))
        except (ProviderError, api().libvirtError) as error:
            raise HalabError(f"switching {node} off: {error}") from None

    def on(self, node: str) -> None:
        self._virsh("start", self._domain(node))

    def freeze(self, node: str) -> None:
        if not (self._containers and freezer.set_frozen(self.vms()[node].id, frozen=True)):
            self._virsh("suspend", self._domain(node))

    def thaw(self, node: str) -> None:
        if not (self._containers and freezer.set_frozen(self.vms()[node].id, frozen=False)):
            self._virsh("resume", self._domain(node))

    def link(self, node: str, *, up: bool) -> None:
        """All cables of the VM; one that is switched off and on again has them in.

        libvirt pulls none of a container: their ends at the bridges go down, so call it from the stack's network.
        """
        state = "up" if up else "down"
        for card in self._virsh("domiflist", self._domain(node)).strip().splitlines():
            end, *_, mac = card.split()
            if not self._containers:
                self._virsh("domif-setlink", self._domain(node), mac, state)
            elif (done := children.ask(["ip", "link", "set", "dev", end, state])).returncode:
                raise HalabError(f"the cable {end} of {node}: {done.stderr.strip()}")

    def port(self, node: str) -> str:
        """The end of the node's cable at the cloud's bridge."""
        mac = next(nic.mac for nic in self._topology.node(node).nics if nic.network == self._topology.cloud.key)
        return next(
            card.split()[0] for card in self._virsh("domiflist", self._domain(node)).splitlines() if mac in card
        )

    def vms(self) -> Mapping[str, Vm]:
        """By node."""
        found = {}
        for line in self._virsh("list", "--all").splitlines():
            fields = line.split(None, 2)
            if len(fields) == 3:
                frozen = self._containers and freezer.is_frozen(fields[0])
                found[fields[1]] = Vm(fields[0].strip("-"), "paused" if frozen else fields[2].strip())
        return {node.name: found.get(node.domain, Vm("", "absent")) for node in self._topology.nodes}

    def states(self) -> dict[str, str]:
        """libvirt's word for the state of each node, or "absent"."""
        return {node: vm.state for node, vm in self.vms().items()}

    def _domain(self, node: str) -> str:
        return self._topology.node(node).domain

    def _virsh(self, *arguments: str) -> str:
        try:
            done = children.ask(["virsh", "--quiet", "-c", self._uri, *arguments], timeout=_LIMIT)
        except subprocess.TimeoutExpired:
            raise HalabError(f"virsh {' '.join(arguments)}: no answer within {_LIMIT:.0f} s") from None
        if done.returncode == children.NOT_FOUND:
            raise RefusedError(done.stderr)
        if done.returncode:
            raise HalabError(f"virsh {' '.join(arguments)}: {(done.stderr.strip() or 'failed').splitlines()[-1]}")
        return done.stdout
