"""ceilometer-compute: what libvirt says of its node's instances, into ceilometer's queues. It has no other account.

It is ready where it is configured: nova-compute's start begins with it (components/services/nova_compute/).
"""

from __future__ import annotations

from pathlib import Path

from halab.components.model.topology import Node, Topology
from halab.components.recipes.parts import ServicePart
from halab.components.recipes.recipe import File, Recipe
from halab.components.recipes.steps import Step, configured
from halab.components.services import ceilometer, messaging, openstack, ovn
from halab.components.services.ceilometer import CEILOMETER
from halab.components.variant import Service

RECIPE = Recipe(Path(__file__).with_name("ceilometer-compute.sh"))
_METERS = (
    "cpu",
    "memory.usage",
    "power.state",
    *(f"disk.device.{way}.{unit}" for way in ("read", "write") for unit in ("bytes", "requests")),
)
#: OVN's routers have no namespace in which neutron-metering-agent could count, so traffic is counted at each port.
_TRAFFIC = {
    "name": "traffic",
    "interval": 30,
    "meters": [f"network.{way}.{unit}" for way in ("incoming", "outgoing") for unit in ("bytes", "packets")],
}


def files(topology: Topology, node: Node) -> tuple[File, ...]:
    """What it reads, and its unit; none where the node does not run it."""
    if Service.CEILOMETER_COMPUTE not in node.services:
        return ()
    command = f"/usr/bin/python3 {ceilometer.PROGRAM.path} compute"
    config = openstack.ini(ceilometer.common(topology, node, messaging.NOTIFIER))
    return (
        File(ceilometer.CONFIG, config, "root", CEILOMETER.user, 0o640),
        ceilometer.polling(_METERS, _TRAFFIC),
        ceilometer.PROGRAM,
        openstack.ANSWERING,
        openstack.worker(CEILOMETER, Service.CEILOMETER_COMPUTE, command, independent=True, needs=ovn.METADATA_AGENT),
    )


def steps(topology: Topology) -> tuple[Step, ...]:
    secrets = frozenset({ceilometer.KEY, messaging.NOTIFIER.secret})
    return tuple(
        configured(RECIPE, node.name, files=files(topology, node), secrets=secrets)
        for node in topology.running(Service.CEILOMETER_COMPUTE)
    )


PART = ServicePart(Service.CEILOMETER_COMPUTE, steps)
