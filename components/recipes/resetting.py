"""With these classes, a service declares what `halab reset` must do for it beyond restoring its database's tables."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from pathlib import Path

from halab.components.model.topology import Topology
from halab.components.variant import Service

_PROGRAMS = Path(__file__).parents[1] / "stores"
#: A node keeps each baseline's copies of its folders here.
_COPIES = "/var/lib/halab/baselines"


def _source(service: Service, program: str) -> str:
    """The source of a program that runs on nodes. It is in components/stores/, or else in the service's files/."""
    shared = _PROGRAMS / f"{program}.py"
    return (shared if shared.is_file() else service.folder / "files" / shared.name).read_text()


def _always(topology: Topology) -> bool:
    return True


@dataclass(frozen=True, slots=True)
class Bookkeeping:
    """Columns that a service writes by itself, such as heartbeats. A reset neither compares nor restores them."""

    service: Service
    #: The table's name, as "database.table".
    table: str
    #: The columns' names. An empty tuple means the whole table.
    columns: tuple[str, ...] = ()
    #: Whether the service's processes register themselves in the table. A reset keeps the rows that they have added.
    registers: bool = False


@dataclass(frozen=True, slots=True)
class Store:
    """Tenants' data that a service keeps on its nodes, outside the database. A reset restores it from a copy."""

    service: Service
    #: The store's name in messages.
    name: str
    #: The name of the program that copies and restores the data. components/stores/ describes its functions.
    program: str
    #: The options that the program gets.
    options: Mapping[str, object] = field(default_factory=dict)
    #: Whether all nodes reach the same data, so that the program runs only on the first.
    is_shared: bool = False
    #: Whether a given cloud has this store.
    applies: Callable[[Topology], bool] = _always
    #: An SQL query that runs when a baseline is marked. Its result adds names to the program's option `spared`.
    spares: str = ""
    #: Whether the store writes to other stores. It is restored before them, and is frozen while they are copied.
    is_running: bool = False
    #: A systemd unit whose children rewrite the store's files from time to time. A mark and a reset pause it.
    upkeep: str = ""

    @property
    def source(self) -> str:
        return _source(self.service, self.program)


@dataclass(frozen=True, slots=True)
class Reaction:
    """Work that a service starts by itself when data changes. A mark and a reset wait on each node until it ends."""

    service: Service
    #: The name of the program in the service's files/ that reports the work still pending.
    program: str

    @property
    def source(self) -> str:
        return _source(self.service, self.program)


@dataclass(frozen=True, slots=True)
class Worker:
    """A systemd unit that a reset stops and restarts if the unit has work under way or caches changed tables."""

    service: Service
    unit: str
    #: An SQL query that returns a row for each piece of work under way.
    work: str = ""
    #: The tables, as "database.table", whose contents the worker caches in memory.
    remembers: tuple[str, ...] = ()
    #: An RPC request that makes the worker read those tables again. Without one, the worker is restarted.
    refresh: Mapping[str, object] = field(default_factory=dict, compare=False)
    #: The name of a store on which the worker acts as it starts. If the baseline has data there, it is restarted.
    tends: str = ""
    #: The RabbitMQ virtual host whose messages are dropped if the worker has work under way.
    queues: str = ""
    #: Whether the worker reacts to other services. It then always has messages waiting, and writes once it starts.
    follows: bool = False
    #: Whether the unit also serves an API, which HAProxy has to mark as up again after a restart.
    is_api: bool = False


def folder(
    service: Service,
    name: str,
    path: str,
    *,
    copies: str = _COPIES,
    applies: Callable[[Topology], bool] = _always,
    spares: str = "",
    **options: object,
) -> Store:
    """Declare a folder on each node of a service as a store. `options` go to components/stores/folder.py."""
    return Store(
        service=service,
        name=name,
        program="folder",
        options={"path": path, "copies": copies, **options},
        applies=applies,
        spares=spares,
    )
