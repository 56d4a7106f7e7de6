"""Ceilometer on the controllers. It polls the APIs, listens to notifications, and stores the results in gnocchi.

The nodes divide the polling through Redis, and consume the notifications from the same queues.
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping
from pathlib import Path

from halab.components.model.secrets import CA_PEM
from halab.components.model.topology import Node, Topology
from halab.components.recipes.parts import UNIT_AGENT, Operation, Resource, ServicePart
from halab.components.recipes.recipe import File, Recipe
from halab.components.recipes.resetting import Worker
from halab.components.recipes.steps import Step, configured, contents, on
from halab.components.services import keystone, memcached, messaging, openstack, redis
from halab.components.services.interface import service_beside
from halab.components.services.openstack import Api, Sections
from halab.components.variant import Service

SERVICE = service_beside(__file__)
#: Ceilometer serves no API. This only gives the shared functions its unit and its user in keystone.
CEILOMETER = Api(SERVICE, unit="ceilometer", user="ceilometer", port=0, description="OpenStack Telemetry", listed=False)
USER = keystone.Account(name=CEILOMETER.user, service=SERVICE, secret=CEILOMETER.user_secret)
ACCOUNT = messaging.Account(SERVICE, "ceilometer")
#: The other services send notifications as this user, who can read no queue. The right to read an exchange only lets it
#: bind a queue there.
NOTIFIER = messaging.Account(
    SERVICE,
    ACCOUNT.host,
    configure="^(nova|neutron|cinder|glance|ceilometer|notifications\\..*)$",
    write="^(nova|neutron|cinder|glance|ceilometer|notifications\\..*)$",
    read="^(nova|neutron|cinder|glance|ceilometer)$",
    other="notifier",
    notifies=True,
)
RECIPE = Recipe(Path(__file__).with_name("ceilometer.sh"), openstack.SHARED)
_FOLDER = "/etc/ceilometer"
CONFIG = f"{_FOLDER}/ceilometer.conf"
#: The secret that signs the agents' messages.
KEY = "CEILOMETER_KEY"
PROGRAM = File(
    "/usr/local/lib/halab/ceilometer_agents.py",
    (Path(__file__).parent / "files" / "ceilometer_agents.py").read_text(),
)
#: Seconds between two polls. It is the granularity of ceilometer's archive policies.
_INTERVAL = 300
#: The meters that are polled, by the service that has their values.
_METERS: Mapping[Service, tuple[str, ...]] = {
    Service.GLANCE: ("image.size",),
    Service.CINDER: ("volume.size", "volume.snapshot.size"),
    Service.NEUTRON: ("ip.floating",),
    Service("swift-proxy"): ("storage.objects", "storage.objects.size", "storage.objects.containers"),
}


def common(topology: Topology, node: Node, account: messaging.Account) -> Sections:
    """The sections of ceilometer.conf that controllers and computes share."""
    return {
        "DEFAULT": {
            "use_stderr": "true",
            "host": node.name,
            "transport_url": messaging.url(topology, account),
            "max_parallel_requests": "4",
        },
        "oslo_messaging_rabbit": messaging.options(topology),
        "polling": {"cfg_file": f"{_FOLDER}/polling.yaml"},
        "publisher": {"telemetry_secret": f"@{{{KEY}}}"},
    }


def polling(meters: Iterable[str], *more: Mapping[str, object]) -> File:
    """The file polling.yaml for these meters, as JSON. `more` are further sources, with intervals of their own."""
    text = json.dumps({"sources": [{"name": "halab", "interval": _INTERVAL, "meters": list(meters)}, *more]}, indent=2)
    return File(f"{_FOLDER}/polling.yaml", text + "\n")


def config(topology: Topology, node: Node) -> str:
    """The text of ceilometer.conf on a controller."""
    return openstack.ini(
        {
            **common(topology, node, ACCOUNT),
            "coordination": {"backend_url": redis.url(topology)},
            # Each sender binds the queues to its own exchange. Declaring all exchanges here would take a minute.
            "notification": {"notification_control_exchanges": "ceilometer"},
            "service_credentials": {**openstack.credentials(topology, CEILOMETER), "interface": "internalURL"},
        }
    )


def _pipeline(name: str, kind: str, *publishers: str) -> File:
    """A pipeline that sends all "meters" or all "events" to these publishers."""
    source = {"name": "halab", kind: ["*"], "sinks": ["halab"]}
    sink = {"name": "halab", "publishers": publishers}
    return File(f"{_FOLDER}/{name}.yaml", json.dumps({"sources": [source], "sinks": [sink]}, indent=2) + "\n")


def _files(topology: Topology, node: Node) -> tuple[File, ...]:
    meters: list[str] = []
    for service, service_meters in _METERS.items():
        if topology.running(service):
            meters += service_meters
    # A busy gnocchi needs more than the default of six seconds for an answer.
    gnocchi = "gnocchi://?timeout=180"
    event_publishers = [gnocchi]
    if topology.running(Service("aodh")):
        event_publishers.append("notifier://?topic=alarm.all")
    return (
        File(CONFIG, config(topology, node), group=CEILOMETER.user, mode=0o640),
        polling(meters),
        _pipeline("pipeline", "meters", gnocchi),
        _pipeline("event_pipeline", "events", *event_publishers),
        PROGRAM,
        openstack.ANSWERING,
        openstack.worker(CEILOMETER, CEILOMETER.unit, f"/usr/bin/python3 {PROGRAM.path} central", independent=True),
    )


def steps(topology: Topology) -> tuple[Step, ...]:
    """The steps that configure the agents, start them unless Pacemaker does, and wait until they run."""
    nodes = topology.running(SERVICE)
    managed = topology.managed(SERVICE)
    files = {node.name: _files(topology, node) for node in nodes}
    env = {
        "UNIT": CEILOMETER.unit,
        "CA_FILE": openstack.CA_FILE,
        "CONFIGS": " ".join(file.path for file in files[nodes[0].name]),
        "WORKERS": "",
        "MANAGED": "yes" if managed else "",
        "LOCKS": " ".join(memcached.places(topology.running(Service.MEMCACHED))),
    }
    secrets = frozenset({CA_PEM, KEY, CEILOMETER.user_secret, ACCOUNT.secret, redis.PASSWORD})
    configure = tuple(
        configured(RECIPE, node.name, env=env, files=files[node.name], secrets=secrets, timeout=1200) for node in nodes
    )
    start = tuple(
        Step(
            name=on(RECIPE, "start", node.name),
            node=node.name,
            recipe=RECIPE,
            action="start",
            env={**env, **contents(files[node.name])},
            after=frozenset({on(RECIPE, "configure", node.name), "gnocchi.ready", "glance.ready", "messaging.ready"}),
            timeout=openstack.START_LIMIT + 60,
        )
        for node in nodes
        if not managed
    )
    started = {"pacemaker.ready"} if managed else {step.name for step in start}
    ready = Step(
        name=f"{SERVICE}.ready",
        node=nodes[0].name,
        recipe=RECIPE,
        action="ready",
        env=env,
        after=frozenset({"gnocchi.ready", "messaging.ready", *started}),
        timeout=openstack.START_LIMIT + 60,
    )
    return (*configure, *start, ready)


def resource(topology: Topology) -> Resource:
    """The Pacemaker resource, which runs the agents on each of their nodes."""
    return Resource(
        SERVICE,
        agent=UNIT_AGENT,
        operations=(
            Operation("start", timeout=300),
            Operation("stop", timeout=120),
            Operation("monitor", interval=topology.timing.monitors.others, timeout=60),
        ),
        # Pacemaker does not wait for the start, because the agents' user in keystone is set up only afterwards.
        parameters={"unit": f"{CEILOMETER.unit}.service", "block": "no"},
        meta={"interleave": "true"},
        after=(Service("gnocchi"),),
        ordering="Mandatory",
    )


PART = ServicePart(SERVICE, steps, resource)

AGENT = Worker(SERVICE, unit=CEILOMETER.unit, queues=ACCOUNT.host, follows=True)
