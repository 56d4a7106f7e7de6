"""The evacuator: when the cluster has fenced a compute, its instances move to others. Ready on every node that has it,
at work on one."""

from __future__ import annotations

import json
from pathlib import Path

from halab.components.model.secrets import CA_PEM
from halab.components.model.topology import Node, Topology
from halab.components.recipes.parts import UNIT_AGENT, Operation, Resource, ServicePart
from halab.components.recipes.recipe import File, Recipe
from halab.components.recipes.steps import Step, configured
from halab.components.services import openstack
from halab.components.services.openstack import KEYSTONE, NEUTRON, NOVA
from halab.components.variant import Evacuees, Service

RECIPE = Recipe(Path(__file__).with_name("evacuator.sh"))
#: Its user in keystone, and the secret with that one's password.
USER, PASSWORD = "evacuator", "EVACUATOR_USER"
CONFIG = "/etc/halab/evacuator.json"
_FILES = Path(__file__).parent / "files"
_PROGRAM, _AWAIT = "/usr/local/lib/halab/evacuator.py", "/usr/local/lib/halab/await_release.sh"
_UNIT = "evacuator.service"
#: Pacemaker answers its own user. A stop waits for the request that is out (evacuator.py, _ANSWER).
_UNIT_TEXT = f"""[Unit]
Description=Evacuator of fenced computes
Wants=network-online.target
After=network-online.target

[Service]
User=hacluster
Group=haclient
Environment=no_proxy=*
ExecStart=/usr/bin/python3 -BEs {_PROGRAM} {CONFIG}
RuntimeDirectory=evacuator
TimeoutStopSec=150
CPUWeight=20
NoNewPrivileges=yes
ProtectSystem=full
ProtectHome=yes
"""


def config(topology: Topology) -> str:
    """What evacuator.py reads, as JSON."""
    wanted = topology.stack.evacuation
    return json.dumps(
        {
            "keystone": openstack.endpoint(topology, KEYSTONE),
            "nova": openstack.endpoint(topology, NOVA) + NOVA.path,
            "neutron": openstack.endpoint(topology, NEUTRON) + "/v2.0",
            "ca": openstack.CA_FILE,
            "user": USER,
            "password": f"@{{{PASSWORD}}}",
            "marked": wanted.instances is Evacuees.MARKED,
            "computes": wanted.computes,
            "window": wanted.window,
            "poll": topology.timing.evacuator_poll,
        },
        indent=2,
    )


def wait(topology: Topology, node: Node) -> openstack.Wait:
    """What a compute's nova-compute waits for: that the node is back, and nothing is on its way from it any more."""
    if not topology.running(Service.EVACUATOR):
        return openstack.Wait()
    file = File(_AWAIT, (_FILES / "await_release.sh").read_text())
    # As root, whom the cluster answers there.
    return openstack.Wait(f"+/bin/bash {_AWAIT} {node.name}", (file,))


def steps(topology: Topology) -> tuple[Step, ...]:
    nodes = topology.running(Service.EVACUATOR)
    files = (
        File(CONFIG, config(topology), "root", "haclient", 0o640),
        File(_PROGRAM, (_FILES / "evacuator.py").read_text()),
        openstack.ANSWERING,
        File(f"/etc/systemd/system/{_UNIT}", _UNIT_TEXT),
    )
    env = {"CA_FILE": openstack.CA_FILE, "CONFIG": CONFIG, "PROGRAM": _PROGRAM, "UNIT": _UNIT}
    secrets = frozenset({CA_PEM, PASSWORD})
    configure = (configured(RECIPE, node.name, env=env, files=files, secrets=secrets) for node in nodes)
    ready = Step(
        name=f"{Service.EVACUATOR}.ready",
        node=nodes[0].name,
        recipe=RECIPE,
        action="ready",
        env=env,
        after=frozenset({"pacemaker.ready", "cloud.ready", "nova-compute.ready"}),
    )
    return (*configure, ready)


def resource(topology: Topology) -> Resource:
    monitor = Operation("monitor", topology.timing.monitors.others, 60)
    operations = (Operation("start", timeout=120), Operation("stop", timeout=180), monitor)
    after = (Service.HAPROXY,)
    return Resource(Service.EVACUATOR, UNIT_AGENT, operations, {"unit": _UNIT}, {"clone-max": "1"}, after=after)


PART = ServicePart(Service.EVACUATOR, steps, resource)
