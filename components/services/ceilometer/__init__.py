"""Ceilometer on the controllers: it asks the APIs for what there is, hears what the services tell, and gives both to
gnocchi. The nodes share the asking through Redis, and the listening as readers of the same queues."""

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
from halab.components.services import memcached, messaging, openstack, redis
from halab.components.services.openstack import Api, Sections
from halab.components.variant import Service

#: Not an API: it has a user in keystone, and is no part of the catalog.
CEILOMETER = Api(Service.CEILOMETER, "ceilometer", "ceilometer", 0, "", "", "OpenStack Telemetry", listed=False)
RECIPE = Recipe(Path(__file__).with_name("ceilometer.sh"), openstack.SHARED)
_FOLDER = "/etc/ceilometer"
CONFIG = f"{_FOLDER}/ceilometer.conf"
#: It signs what the agents tell each other.
KEY = "CEILOMETER_KEY"
PROGRAM = File(
    "/usr/local/lib/halab/ceilometer_agents.py",
    (Path(__file__).parent / "files" / "ceilometer_agents.py").read_text(),
)
#: Seconds between two looks, as often as ceilometer's archive policies keep a value.
_INTERVAL = 300
#: What is asked of each service.
_METERS: Mapping[Service, tuple[str, ...]] = {
    Service.GLANCE: ("image.size",),
    Service.CINDER: ("volume.size", "volume.snapshot.size"),
    Service.NEUTRON: ("ip.floating",),
    Service.SWIFT_PROXY: ("storage.objects", "storage.objects.size", "storage.objects.containers"),
}


def common(topology: Topology, node: Node, account: messaging.Account) -> Sections:
    """What ceilometer.conf has on every node."""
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
    """polling.yaml; JSON is YAML. `more`: sources with another interval."""
    text = json.dumps({"sources": [{"name": "halab", "interval": _INTERVAL, "meters": list(meters)}, *more]}, indent=2)
    return File(f"{_FOLDER}/polling.yaml", text + "\n")


def config(topology: Topology, node: Node) -> str:
    """ceilometer.conf of a controller."""
    return openstack.ini(
        {
            **common(topology, node, messaging.CEILOMETER),
            "coordination": {"backend_url": redis.url(topology)},
            # Who tells something leads its own exchange to the queues; to ask for each takes a minute.
            "notification": {"notification_control_exchanges": "ceilometer"},
            "service_credentials": {**openstack.credentials(topology, CEILOMETER), "interface": "internalURL"},
        }
    )


def _pipeline(name: str, what: str, *publishers: str) -> File:
    """Where all that there is of a kind goes."""
    source = {"name": "halab", what: ["*"], "sinks": ["halab"]}
    sink = {"name": "halab", "publishers": publishers}
    return File(f"{_FOLDER}/{name}.yaml", json.dumps({"sources": [source], "sinks": [sink]}, indent=2) + "\n")


def _files(topology: Topology, node: Node) -> tuple[File, ...]:
    meters = [meter for service, asked in _METERS.items() if topology.running(service) for meter in asked]
    alarms = ("notifier://?topic=alarm.all",) if topology.running(Service.AODH) else ()
    # Gnocchi itself is no part of what it measures. A busy one needs more than the usual six seconds for an answer.
    gnocchi = "gnocchi://?timeout=180"
    return (
        File(CONFIG, config(topology, node), "root", CEILOMETER.user, 0o640),
        polling(meters),
        _pipeline("pipeline", "meters", gnocchi),
        _pipeline("event_pipeline", "events", gnocchi, *alarms),
        PROGRAM,
        openstack.ANSWERING,
        openstack.worker(CEILOMETER, CEILOMETER.unit, f"/usr/bin/python3 {PROGRAM.path} central", independent=True),
    )


def steps(topology: Topology) -> tuple[Step, ...]:
    """`configure` and, unless Pacemaker does it, `start` on every node; the gate is there when all pass on."""
    nodes, managed = topology.running(Service.CEILOMETER), topology.managed(Service.CEILOMETER)
    files = {node.name: _files(topology, node) for node in nodes}
    env = {
        "UNIT": CEILOMETER.unit,
        "CA_FILE": openstack.CA_FILE,
        "CONFIGS": " ".join(file.path for file in files[nodes[0].name]),
        "WORKERS": "",
        "MANAGED": "yes" if managed else "",
        "LOCKS": " ".join(memcached.places(topology.running(Service.MEMCACHED))),
    }
    secrets = frozenset({CA_PEM, KEY, CEILOMETER.user_secret, messaging.CEILOMETER.secret, redis.PASSWORD})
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
    ready = Step(
        name=f"{Service.CEILOMETER}.ready",
        node=nodes[0].name,
        recipe=RECIPE,
        action="ready",
        env=env,
        after=frozenset(
            {"gnocchi.ready", "messaging.ready", *({"pacemaker.ready"} if managed else {step.name for step in start})}
        ),
        timeout=openstack.START_LIMIT + 60,
    )
    return (*configure, *start, ready)


def resource(topology: Topology) -> Resource:
    """It waits for gnocchi and for its own user in keystone, which comes when the cluster has brought both up."""
    monitor = Operation("monitor", topology.timing.monitors.others, 60)
    operations = (Operation("start", timeout=300), Operation("stop", timeout=120), monitor)
    unit = {"unit": f"{CEILOMETER.unit}.service", "block": "no"}
    meta = {"interleave": "true"}
    after = (Service.GNOCCHI,)
    return Resource(Service.CEILOMETER, UNIT_AGENT, operations, unit, meta, after=after, ordering="Mandatory")


PART = ServicePart(Service.CEILOMETER, steps, resource)

AGENT = Worker(Service.CEILOMETER, CEILOMETER.unit, queues=messaging.CEILOMETER.host, follows=True)
