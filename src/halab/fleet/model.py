"""What nova, placement and the services with workers have on record at one moment. Pure."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping
from dataclasses import dataclass, field
from functools import cached_property

#: The reason that nova shows for a compute which halab has disabled before it rebuilds or removes it.
DRAINED = "halab moves the servers of this compute away"
#: How the reason begins that nova gives itself when it loses libvirt.
_AUTOMATIC = "AUTO:"
#: Amounts by placement's resource class, such as VCPU or MEMORY_MB.
Resources = Mapping[str, int]


@dataclass(frozen=True, slots=True)
class Worker:
    """A row of a service's list of workers. `disabled` is the reason, or None for one that is enabled."""

    service: str
    id: str
    host: str
    binary: str
    disabled: str | None = None
    forced_down: bool = False
    #: Seconds since its last report; None before the first.
    silence: int | None = None

    @property
    def is_paused(self) -> bool:
        """Whether nova or halab has disabled it, and no operator."""
        return self.disabled is not None and (self.disabled == DRAINED or self.disabled.startswith(_AUTOMATIC))


@dataclass(frozen=True, slots=True)
class Inventory:
    """One resource class of a provider."""

    total: int
    reserved: int
    ratio: float
    max_unit: int

    @property
    def capacity(self) -> int:
        return int((self.total - self.reserved) * self.ratio)


@dataclass(frozen=True, slots=True)
class Provider:
    """A resource provider. `allocations` has what each consumer holds of it."""

    id: str
    name: str
    inventories: Mapping[str, Inventory] = field(default_factory=dict)
    traits: frozenset[str] = frozenset()
    allocations: Mapping[str, Resources] = field(default_factory=dict)

    @property
    def host(self) -> str:
        return self.name.partition(".")[0]

    @property
    def used(self) -> Counter[str]:
        return sum(map(Counter, self.allocations.values()), Counter())


@dataclass(frozen=True, slots=True)
class Group:
    """A server group. `per_host`: how many of its servers one compute may have under anti-affinity."""

    name: str
    policy: str
    per_host: int = 1


@dataclass(frozen=True, slots=True)
class Server:
    """`state` and `task` are nova's words. `zone` and `traits`: what it demands of a compute."""

    id: str
    name: str
    host: str
    state: str = "active"
    task: str = ""
    needs: Resources = field(default_factory=dict)
    zone: str = ""
    traits: frozenset[str] = frozenset()
    group: Group | None = None

    def __str__(self) -> str:
        return f"{self.name} ({self.id})"


@dataclass(frozen=True, slots=True)
class Migration:
    """One that has not ended. A resize that awaits its confirmation has the status "finished"."""

    id: str
    server: str
    source: str
    target: str
    status: str


@dataclass(frozen=True, slots=True)
class Compute:
    """`provider` is None if placement has none with this compute's id. `mapped`: whether the cell knows it."""

    worker: Worker
    provider: Provider | None
    zone: str = "nova"
    mapped: bool = True

    @property
    def name(self) -> str:
        return self.worker.host


@dataclass(frozen=True)
class Fleet:
    """`leaked`: the consumers that have allocations, and are neither a server nor a migration."""

    computes: Mapping[str, Compute] = field(default_factory=dict)
    servers: tuple[Server, ...] = ()
    migrations: tuple[Migration, ...] = ()
    workers: tuple[Worker, ...] = ()
    providers: tuple[Provider, ...] = ()
    leaked: frozenset[str] = frozenset()
    disabled_cells: tuple[str, ...] = ()

    @cached_property
    def _by_host(self) -> dict[str, list[Server]]:
        servers: dict[str, list[Server]] = {}
        for server in self.servers:
            servers.setdefault(server.host, []).append(server)
        return servers

    def on(self, host: str) -> list[Server]:
        return self._by_host.get(host, [])

    def server(self, server_id: str) -> Server | None:
        return next((server for server in self.servers if server.id == server_id), None)
