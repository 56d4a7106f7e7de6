"""Workers beside the APIs that end what a lost controller was doing, or was expected to do.

An RPC server acknowledges a cast before it runs it. So nobody else ever learns of a server or a volume that was being
scheduled there.
"""

from __future__ import annotations

import shlex
from pathlib import Path

from halab.components.model.topology import Topology
from halab.components.recipes.recipe import File
from halab.components.services import openstack
from halab.components.services.openstack import CINDER, NEUTRON, NOVA, Api

#: Their units.
RING, SERVERS, VOLUMES = "neutron-ring", "nova-unplaced", "cinder-unplaced"


def _program(folder: Path, name: str) -> File:
    return File(f"/usr/local/lib/halab/{name}", (folder / "files" / name).read_text())


def _worker(api: Api, unit: str, *arguments: object) -> tuple[File, ...]:
    program = _program(api.service.folder, f"{unit.replace('-', '_')}.py")
    library = _program(Path(__file__).parent, "service_database.py")
    command = shlex.join(["/usr/bin/python3", "-B", program.path, *map(str, arguments)])
    return program, library, openstack.worker(api, unit, command, kind="exec")


def ring(topology: Topology, config: str) -> tuple[File, ...]:
    """It finds the members in the ring itself, so that a new controller restarts no other neutron."""
    seconds = 2 * topology.timing.proxy.answer / 1000
    return _worker(NEUTRON, RING, config, NEUTRON.port, openstack.CHECK_PATH, f"{seconds:g}")


def servers(topology: Topology, config: str) -> tuple[File, ...]:
    return _worker(NOVA, SERVERS, config, topology.timing.work.unplaced)


def volumes(topology: Topology, config: str) -> tuple[File, ...]:
    return _worker(CINDER, VOLUMES, config, topology.timing.work.unplaced)
