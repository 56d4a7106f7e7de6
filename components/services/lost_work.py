"""halab's own workers, which run beside the APIs and clean up the work that a lost controller leaves behind.

An RPC server acknowledges a cast before it handles it. So if a controller is lost while it schedules a server or a
volume, no other controller ever learns of that request. A lost neutron also keeps its share of OVN's events for two
minutes.
"""

from __future__ import annotations

import shlex
from pathlib import Path

from halab.components.model.topology import Topology
from halab.components.recipes.recipe import File
from halab.components.services import openstack
from halab.components.services.openstack import CINDER, NEUTRON, NOVA, Api

#: The unit of the worker that takes a lost neutron out of the hash ring, which divides OVN's events among the neutrons.
RING = "neutron-ring"
#: The unit of the worker that puts a server into ERROR if it has waited too long for a compute.
SERVERS = "nova-unplaced"
#: The unit of the worker that puts a volume into `error` if it has waited too long for a backend.
VOLUMES = "cinder-unplaced"


def _program(folder: Path, name: str) -> File:
    return File(f"/usr/local/lib/halab/{name}", (folder / "files" / name).read_text())


def _worker(api: Api, unit: str, *arguments: object) -> tuple[File, ...]:
    """A worker's program, the module that it imports, and the systemd unit that runs it with these arguments."""
    program = _program(api.service.folder, f"{unit.replace('-', '_')}.py")
    library = _program(Path(__file__).parent, "service_database.py")
    command = shlex.join(["/usr/bin/python3", "-B", program.path, *map(str, arguments)])
    return program, library, openstack.worker(api, unit, command=command, kind="exec")


def ring(topology: Topology, config: str) -> tuple[File, ...]:
    """The files of the worker `neutron-ring`. `config` is the path of neutron.conf.

    The worker reads the members from the ring itself, so that adding a controller restarts no other neutron.
    """
    seconds = 2 * topology.timing.proxy.answer / 1000
    return _worker(NEUTRON, RING, config, NEUTRON.port, openstack.CHECK_PATH, f"{seconds:g}")


def servers(topology: Topology, config: str) -> tuple[File, ...]:
    """The files of the worker `nova-unplaced`. `config` is the path of nova.conf."""
    return _worker(NOVA, SERVERS, config, topology.timing.work.unplaced)


def volumes(topology: Topology, config: str) -> tuple[File, ...]:
    """The files of the worker `cinder-unplaced`. `config` is the path of cinder.conf."""
    return _worker(CINDER, VOLUMES, config, topology.timing.work.unplaced)
