"""swift-storage: the account, container and object servers, and what keeps three copies of all in their places."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path

from halab.components.model.topology import Node, Topology
from halab.components.recipes.parts import ServicePart
from halab.components.recipes.recipe import File, Recipe
from halab.components.recipes.resetting import folder
from halab.components.recipes.steps import Step, configured, contents, on
from halab.components.services import memcached, openstack, swift
from halab.components.services.openstack import Sections
from halab.components.services.swift import SWIFT
from halab.components.variant import Service

RECIPE = Recipe(Path(__file__).with_name("swift-storage.sh"), (*openstack.SHARED, swift.RINGS))
#: As the rings have them (files/swift_rings.py).
PORTS: Mapping[str, int] = {"account": 6202, "container": 6201, "object": 6200}
_RSYNC_PORT = 6203
_DEVICES = "/srv/node"
DEVICE = f"{_DEVICES}/disk"
_UPKEEP, _RSYNC = "swift-upkeep", "swift-rsync"
_RSYNC_CONFIG = f"{swift.FOLDER}/rsyncd.conf"
_PROGRAMS = {name: Path(__file__).parent / "files" / f"{name}.py" for name in ("swift_storage", "swift_upkeep")}
_UNIT = replace(SWIFT, service=Service.SWIFT_STORAGE, unit="swift-storage", workers=(_UPKEEP, _RSYNC))
#: The daemons that read each server's configuration, and their options.
_DAEMONS: Mapping[str, Sections] = {
    "account": {"account-replicator": {}, "account-auditor": {}, "account-reaper": {}},
    "container": {"container-replicator": {}, "container-auditor": {}, "container-updater": {}},
    "object": {
        "object-replicator": {},
        # Without a second process for empty files.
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

    Objects leave a fifth of the disk, which is the node's only one, to the other services. In bytes: a container's
    percent would be of the host's disk.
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
            # An object's listing learns of it at once, even from a busy guest: later ones are the upkeep's.
            f"app:{kind}-server": {"use": f"egg:swift#{kind}", "container_update_timeout": "30"},
            **_DAEMONS[kind],
        }
    )


def _client() -> str:
    """internal-client.conf: how the expirer asks for what is to go."""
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
    """rsyncd.conf(5): only for the other storage nodes."""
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
    """After the gate each node brings what it has to where the rings want it: `spread`, done again for a node that is
    rebuilt, which then has all of its copies before the next one goes."""
    nodes = topology.running(Service.SWIFT_STORAGE)
    files = {node.name: _files(topology, node) for node in nodes}
    common = {
        "UNIT": _UNIT.unit,
        "WORKERS": " ".join(_UNIT.workers),
        "OWNER": SWIFT.user,
        "DEVICE": DEVICE,
        "STORAGE": swift.storage(topology),
        "LOCKS": " ".join(memcached.places(topology.running(Service.MEMCACHED))),
    }
    env = {name: {**common, "CONFIGS": " ".join(file.path for file in placed)} for name, placed in files.items()}
    configure = tuple(
        configured(RECIPE, node.name, env[node.name], files[node.name], frozenset(swift.HASH), timeout=1200)
        for node in nodes
    )
    start = tuple(
        Step(
            name=on(RECIPE, "start", node.name),
            node=node.name,
            recipe=RECIPE,
            action="start",
            env={**env[node.name], **contents(files[node.name])},
            after=frozenset({on(RECIPE, "configure", node.name)}),
            timeout=openstack.START_LIMIT + 60,
        )
        for node in nodes
    )
    ready = Step(
        name=f"{Service.SWIFT_STORAGE}.ready",
        node=nodes[0].name,
        recipe=RECIPE,
        action="ready",
        env={
            "BACKENDS": " ".join(
                f"http://{node.ip}:{port}{openstack.CHECK_PATH}" for node in nodes for port in PORTS.values()
            )
        },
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


PART = ServicePart(Service.SWIFT_STORAGE, steps)

OBJECTS = replace(folder(Service.SWIFT_STORAGE, "swift's objects", DEVICE), upkeep=_UPKEEP)
