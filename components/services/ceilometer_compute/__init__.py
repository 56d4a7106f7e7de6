"""ceilometer-compute polls libvirt about its node's instances, and sends the samples to ceilometer's queues.

It has no user in keystone. Its only step configures it, and nova-compute's step then starts it.
"""

from __future__ import annotations

from pathlib import Path

from halab.components.model.topology import Node, Topology
from halab.components.recipes.parts import Companion, ServicePart
from halab.components.recipes.recipe import File, Recipe
from halab.components.recipes.steps import Step, configured
from halab.components.services import ceilometer, openstack, ovn
from halab.components.services.ceilometer import CEILOMETER
from halab.components.services.interface import service_beside

SERVICE = service_beside(__file__)
RECIPE = Recipe(Path(__file__).with_name("ceilometer-compute.sh"))
_METERS = (
    "cpu",
    "memory.usage",
    "power.state",
    "disk.device.read.bytes",
    "disk.device.read.requests",
    "disk.device.write.bytes",
    "disk.device.write.requests",
)
#: OVN's routers have no namespace in which neutron-metering-agent could count, so traffic is counted at each port.
_TRAFFIC = {
    "name": "traffic",
    "interval": 30,
    "meters": [
        "network.incoming.bytes",
        "network.incoming.packets",
        "network.outgoing.bytes",
        "network.outgoing.packets",
    ],
}


def files(topology: Topology, node: Node) -> tuple[File, ...]:
    """The agent's configuration, program and unit."""
    command = f"/usr/bin/python3 {ceilometer.PROGRAM.path} compute"
    config = openstack.ini(ceilometer.common(topology, node, ceilometer.NOTIFIER))
    return (
        File(ceilometer.CONFIG, config, group=CEILOMETER.user, mode=0o640),
        ceilometer.polling(_METERS, _TRAFFIC),
        ceilometer.PROGRAM,
        openstack.ANSWERING,
        openstack.worker(CEILOMETER, SERVICE, command, independent=True, needs=ovn.METADATA_AGENT),
    )


def steps(topology: Topology) -> tuple[Step, ...]:
    secrets = frozenset({ceilometer.KEY, ceilometer.NOTIFIER.secret})
    return tuple(
        configured(RECIPE, node.name, files=files(topology, node), secrets=secrets)
        for node in topology.running(SERVICE)
    )


PART = ServicePart(SERVICE, steps)
COMPANION = Companion(SERVICE, RECIPE, files)
