"""The evacuator moves the instances of a compute to other computes, once Pacemaker has fenced it.

It is configured on each of its nodes, and Pacemaker runs it on one of them at a time.
"""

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
#: The evacuator's user in keystone.
USER = "evacuator"
#: The name of the secret that holds that user's password.
PASSWORD = "EVACUATOR_USER"
CONFIG = "/etc/halab/evacuator.json"
_FILES = Path(__file__).parent / "files"
_PROGRAM = "/usr/local/lib/halab/evacuator.py"
_AWAIT_RELEASE = "/usr/local/lib/halab/await_release.sh"
_UNIT = "evacuator.service"
#: The evacuator runs as Pacemaker's user, who may query the cluster. The stop timeout lets it finish an API request
#: that is under way, which may take 120 s (`_ANSWER` in files/evacuator.py).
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
    """The evacuator's configuration file, as JSON."""
    evacuation = topology.stack.evacuation
    return json.dumps(
        {
            "keystone": openstack.endpoint(topology, KEYSTONE),
            "nova": openstack.endpoint(topology, NOVA) + NOVA.path,
            "neutron": openstack.endpoint(topology, NEUTRON) + "/v2.0",
            "ca": openstack.CA_FILE,
            "user": USER,
            "password": f"@{{{PASSWORD}}}",
            "marked": evacuation.instances is Evacuees.MARKED,
            "computes": evacuation.computes,
            "window": evacuation.window,
            "poll": topology.timing.evacuator_poll,
        },
        indent=2,
    )


def wait(topology: Topology, node: Node) -> openstack.Wait:
    """The command that delays nova-compute's start until the node is back in the cluster and its evacuation is over."""
    if not topology.running(Service.EVACUATOR):
        return openstack.Wait()
    script = File(_AWAIT_RELEASE, (_FILES / "await_release.sh").read_text())
    # The "+" makes systemd run the command as root, who may query the cluster from a compute.
    return openstack.Wait(command=f"+/bin/bash {_AWAIT_RELEASE} {node.name}", files=(script,))


def steps(topology: Topology) -> tuple[Step, ...]:
    """The steps that configure the evacuator on each of its nodes, and check that it can see the cluster and nova."""
    nodes = topology.running(Service.EVACUATOR)
    files = (
        File(CONFIG, config(topology), group="haclient", mode=0o640),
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
    """The Pacemaker resource, which runs the evacuator on one node at a time."""
    return Resource(
        Service.EVACUATOR,
        agent=UNIT_AGENT,
        operations=(
            Operation("start", timeout=120),
            Operation("stop", timeout=180),
            Operation("monitor", interval=topology.timing.monitors.others, timeout=60),
        ),
        parameters={"unit": _UNIT},
        meta={"clone-max": "1"},
        after=(Service.HAPROXY,),
    )


PART = ServicePart(Service.EVACUATOR, steps, resource)
