"""swift-storage runs the account, container and object servers, and the daemons that keep three copies of all data."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path

from halab.components.model.topology import Node, Topology
from halab.components.recipes.observing import Holding
from halab.components.recipes.parts import ServicePart
from halab.components.recipes.recipe import File, Recipe
from halab.components.recipes.resetting import folder
from halab.components.recipes.steps import Step, configured, contents, on
from halab.components.services import memcached, openstack, swift
from halab.components.services.interface import service_beside
from halab.components.services.openstack import Sections
from halab.components.services.swift import SWIFT
from halab.components.variant import Service

SERVICE = service_beside(__file__)
RECIPE = Recipe(Path(__file__).with_name("swift-storage.sh"), (*openstack.SHARED, swift.RINGS))
#: Each server's port. The rings must name the same ports (swift/files/swift_rings.py).
PORTS: Mapping[str, int] = {"account": 6202, "container": 6201, "object": 6200}
_RSYNC_PORT = 6203
_DEVICES = "/srv/node"
DEVICE = f"{_DEVICES}/disk"
#: The unit that runs the replicators, auditors and Swift's other background daemons.
_UPKEEP = "swift-upkeep"
#: The unit of the rsync daemon, which receives the replicated data.
_RSYNC = "swift-rsync"
_RSYNC_CONFIG = f"{swift.FOLDER}/rsyncd.conf"
_PROGRAMS = {name: Path(__file__).parent / "files" / f"{name}.py" for name in ("swift_storage", "swift_upkeep")}
_UNIT = replace(SWIFT, service=SERVICE, unit="swift-storage", workers=(_UPKEEP, _RSYNC))
#: The daemons that read each server's configuration, and their options.
_DAEMONS: Mapping[str, Sections] = {
    "account": {"account-replicator": {}, "account-auditor": {}, "account-reaper": {}},
    "container": {"container-replicator": {}, "container-auditor": {}, "container-updater": {}},
    "object": {
        "object-replicator": {},
        # This keeps the auditor from forking a second process that looks for empty files.
        "object-auditor": {"zero_byte_files_per_second": "0"},
        "object-updater": {},
        "object-expirer": {
            "internal_client_conf_path": f"{swift.FOLDER}/internal-client.conf",
            # "Legacy" is the only queue that there is.
            "dequeue_from_legacy": "true",
        },
    },
}


def server(node: Node, kind: str) -> str:
    """The configuration of one of the three servers, and of its daemons.

    A fifth of the node's only disk is reserved for its other services. The reserve is given in bytes, because in a
    container a percentage would refer to the host's disk.
    """
    return openstack.ini(
        {
            "DEFAULT": {
                "bind_ip": str(node.ip),
                "bind_port": str(PORTS[kind]),
                "workers": "0",
                "devices": _DEVICES,
                "mount_check": "false",
                "fallocate_reserve": str((node.disk << 30) // 5),
                "rsync_module": f"rsync://{{replication_ip}}:{_RSYNC_PORT}/{kind}",
                "concurrency": "1",
                "log_level": "WARNING",
                **swift.TIMEOUTS,
            },
            "pipeline:main": {"pipeline": f"healthcheck {kind}-server"},
            "filter:healthcheck": {"use": "egg:swift#healthcheck"},
            # With the long timeout, even a busy node lists a new object at once, not after the updater's next pass.
            f"app:{kind}-server": {"use": f"egg:swift#{kind}", "container_update_timeout": "30"},
            **_DAEMONS[kind],
        }
    )


def _client() -> str:
    """The text of internal-client.conf, the built-in proxy with which the expirer lists and deletes expired objects."""
    return openstack.ini(
        {
            "DEFAULT": {"log_level": "WARNING"},
            "pipeline:main": {"pipeline": "catch_errors symlink proxy-server"},
            "filter:catch_errors": {"use": "egg:swift#catch_errors"},
            "filter:symlink": {"use": "egg:swift#symlink"},
            "app:proxy-server": {"use": "egg:swift#proxy", "account_autocreate": "true", **swift.TIMEOUTS},
        }
    )


def rsync(topology: Topology, node: Node) -> str:
    """The text of rsyncd.conf(5) for replication. It admits only the storage nodes."""
    modules = "".join(
        f"\n[{kind}]\npath = {_DEVICES}\nread only = false\n"
        f"max connections = 4\nlock file = /run/{_RSYNC}/{kind}.lock\n"
        for kind in PORTS
    )
    return (
        f"address = {node.ip}\nport = {_RSYNC_PORT}\nuse chroot = false\nreverse lookup = false\n"
        f"hosts allow = {swift.storage(topology)}\n{modules}"
    )


def _files(topology: Topology, node: Node) -> tuple[File, ...]:
    programs = {name: File(f"/usr/local/lib/halab/{name}.py", path.read_text()) for name, path in _PROGRAMS.items()}
    configs = {f"{swift.FOLDER}/{kind}-server.conf": server(node, kind) for kind in PORTS}
    command = f"/usr/bin/python3 {programs['swift_storage'].path} {' '.join(configs)}"
    upkeep = f"/usr/bin/python3 {programs['swift_upkeep'].path} {swift.FOLDER}"
    return (
        *swift.files(),
        *programs.values(),
        *(File(path, text) for path, text in configs.items()),
        File(f"{swift.FOLDER}/internal-client.conf", _client()),
        File(_RSYNC_CONFIG, rsync(topology, node)),
        openstack.unit(_UNIT, command=command),
        openstack.worker(_UNIT, _UPKEEP, upkeep),
        openstack.worker(_UNIT, _RSYNC, f"/usr/bin/rsync --daemon --no-detach --config={_RSYNC_CONFIG}", kind="exec"),
    )


def steps(topology: Topology) -> tuple[Step, ...]:
    """The steps that configure and start the servers on every node, wait until they answer, and replicate the data.

    The step `spread` replicates a node's data to where the rings place it. It runs again when another node is rebuilt,
    so that the new node has all its copies before the next node is rebuilt.
    """
    nodes = topology.running(SERVICE)
    common = {
        "UNIT": _UNIT.unit,
        "WORKERS": " ".join(_UNIT.workers),
        "OWNER": SWIFT.user,
        "DEVICE": DEVICE,
        "STORAGE": swift.storage(topology),
        "LOCKS": " ".join(memcached.places(topology.running(Service.MEMCACHED))),
    }
    configure: list[Step] = []
    start: list[Step] = []
    for node in nodes:
        files = _files(topology, node)
        env = {**common, "CONFIGS": " ".join(file.path for file in files)}
        configure.append(
            configured(RECIPE, node.name, env=env, files=files, secrets=frozenset(swift.HASH), timeout=1200)
        )
        start.append(
            Step(
                name=on(RECIPE, "start", node.name),
                node=node.name,
                recipe=RECIPE,
                action="start",
                env={**env, **contents(files)},
                after=frozenset({on(RECIPE, "configure", node.name)}),
                timeout=openstack.START_LIMIT + 60,
            )
        )
    health_checks = [f"http://{node.ip}:{port}{openstack.CHECK_PATH}" for node in nodes for port in PORTS.values()]
    ready = Step(
        name=f"{SERVICE}.ready",
        node=nodes[0].name,
        recipe=RECIPE,
        action="ready",
        env={"BACKENDS": " ".join(health_checks)},
        after=frozenset(step.name for step in start),
        timeout=1860,
    )
    spread = tuple(
        Step(
            name=on(RECIPE, "spread", node.name),
            node=node.name,
            recipe=RECIPE,
            action="spread",
            env={"UPKEEP": f"{_UPKEEP}.service", "DEVICE": DEVICE, "STORAGE": swift.storage(topology)},
            after=frozenset({ready.name}),
            members=frozenset(other.name for other in nodes if other is not node),
            timeout=3600,
        )
        for node in nodes
    )
    return (*configure, *start, ready, *spread)


PART = ServicePart(SERVICE, steps)

OBJECTS = replace(folder(SERVICE, "swift's objects", DEVICE), upkeep=_UPKEEP)
HOLDING = Holding(
    SERVICE,
    check="swift",
    script=Path(__file__).with_name("holdings.sh"),
    values={"OBJECTS": DEVICE},
    nouns={"object": "swift's object"},
)
