"""How a service's module describes its share of `halab reset`. The tables of its databases need no description."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from pathlib import Path

from halab.components.model.topology import Topology
from halab.components.variant import Service

_PROGRAMS = Path(__file__).parents[1] / "stores"
#: Where a node keeps the baselines' copies of its own folders.
_COPIES = "/var/lib/halab/baselines"


def _source(service: Service, program: str) -> str:
    """The text of a program that several services share, or else of one in the service's files/."""
    shared = _PROGRAMS / f"{program}.py"
    return (shared if shared.is_file() else service.folder / "files" / shared.name).read_text()


def _always(topology: Topology) -> bool:
    return True


@dataclass(frozen=True, slots=True)
class Bookkeeping:
    """Columns that a service writes by itself, such as heartbeats. They are neither compared nor put back."""

    service: Service
    #: As "database.table".
    table: str
    #: None of them stands for the whole table.
    columns: tuple[str, ...] = ()
    #: Whether the service's processes add their own rows, which then stay.
    registers: bool = False


@dataclass(frozen=True, slots=True)
class Store:
    """Tenants' data outside the database, on the nodes of a service."""

    service: Service
    #: What messages call it.
    name: str
    #: The name of its program (components/stores says what that must have), and what the program is told.
    program: str
    options: Mapping[str, object] = field(default_factory=dict)
    #: Whether all nodes reach the same data, so that the first one is enough.
    is_shared: bool = False
    applies: Callable[[Topology], bool] = _always
    #: SQL that lists more names for the option `spared`, when a baseline is marked.
    spares: str = ""
    #: Whether it writes to other stores. It is put back before them, and stands still while they are copied.
    is_running: bool = False
    #: A unit whose children rewrite its files from time to time. It is held still during a mark and a reset.
    upkeep: str = ""

    @property
    def source(self) -> str:
        return _source(self.service, self.program)


@dataclass(frozen=True, slots=True)
class Reaction:
    """What a service does by itself when data has changed. A mark and a reset wait for its end on each node."""

    service: Service
    #: The name of a program in the service's files/.
    program: str

    @property
    def source(self) -> str:
        return _source(self.service, self.program)


@dataclass(frozen=True, slots=True)
class Worker:
    """A systemd unit that is ended for a reset and started again, if it has work or remembers what changes."""

    service: Service
    unit: str
    #: SQL that gives a line for each piece of work under way.
    work: str = ""
    #: The tables, as "database.table", of which it keeps something in memory.
    remembers: tuple[str, ...] = ()
    #: An RPC request after which it has read those anew. Without one it is restarted.
    refresh: Mapping[str, object] = field(default_factory=dict, compare=False)
    #: The name of a store. If the baseline has anything there, the worker is restarted, and acts on it as it starts.
    tends: str = ""
    #: RabbitMQ's virtual host whose messages are dropped when it has work.
    queues: str = ""
    #: Whether it follows other services: it then always has messages waiting, and writes as soon as it starts.
    follows: bool = False
    #: Whether it also serves an API, which the load balancers have to take in again.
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
    """A folder on each node of the service. `options` are those of stores/folder.py."""
    return Store(service, name, "folder", {"path": path, "copies": copies, **options}, applies=applies, spares=spares)
