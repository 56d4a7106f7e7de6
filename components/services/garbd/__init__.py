"""Runs the Galera arbitrator, which holds no data and breaks ties between an even number of database members."""

from __future__ import annotations

from pathlib import Path

from halab.components.model.secrets import CA_PEM, ENDPOINT_PEM
from halab.components.model.topology import Node, Topology
from halab.components.recipes.parts import ServicePart
from halab.components.recipes.recipe import File, Recipe
from halab.components.recipes.steps import Step, configured, contents, on
from halab.components.services import galera, openstack
from halab.components.variant import Service

RECIPE = Recipe(Path(__file__).with_name("garbd.sh"))
CERTIFICATE = "/etc/halab/garbd.pem"
#: garbd exits when it reaches no member. Members come and go, so systemd restarts it without a limit.
DROP_IN = """[Unit]
StartLimitIntervalSec=0

[Service]
StateDirectory=garbd
Restart=on-failure
RestartSec=10
"""


def config(topology: Topology, node: Node) -> str:
    """The text of /etc/default/garb, which gives garbd the same group name, timers and TLS settings as the members."""
    members = " ".join(f"{member.ip}:{galera.REPLICATION_PORT}" for member in topology.running(Service.GALERA))
    options = {
        **galera.provider_options(topology, node),
        "socket.ssl_cert": CERTIFICATE,
        "socket.ssl_key": CERTIFICATE,
    }
    del options["gcache.size"]
    joined = ";".join(f"{key}={value}" for key, value in options.items())
    return (
        f'GALERA_NODES="{members}"\nGALERA_GROUP="{topology.stack.cloud}"\n'
        f'GALERA_OPTIONS="{joined}"\nLOG_FILE=""\nWORK_DIR="/var/lib/garbd"\n'
    )


def steps(topology: Topology) -> tuple[Step, ...]:
    env = {"CA_FILE": openstack.CA_FILE, "CERTIFICATE": CERTIFICATE, "PORT": str(galera.REPLICATION_PORT)}
    node = topology.running(Service.GARBD)[0]
    members = () if topology.managed(Service.GALERA) else topology.running(Service.GALERA)
    started = (on(galera.RECIPE, "start", member.name) for member in members)
    files = (
        File("/etc/default/garb", config(topology, node)),
        File("/etc/systemd/system/garb.service.d/halab.conf", DROP_IN),
    )
    configure = configured(RECIPE, node.name, env=env, files=files, secrets=frozenset({CA_PEM, ENDPOINT_PEM}))
    ready = Step(
        name="garbd.ready",
        node=node.name,
        recipe=RECIPE,
        action="ready",
        env={**env, **contents(files)},
        # An arbitrator can join a primary component, but cannot create one. It also waits for the members' starts, so
        # that it never leaves the cluster at the same time as a member that restarts.
        after=frozenset({configure.name, "database.ready", *started}),
        timeout=600,
    )
    return (configure, ready)


PART = ServicePart(Service.GARBD, steps)
