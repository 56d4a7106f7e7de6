"""The services that a node can run. Each is described by the file service.yaml in its folder."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, ClassVar, Literal, Self

import yaml

#: The name of the file that describes a service.
MANIFEST = "service.yaml"
#: Has a folder for each of halab's own services.
BUILT_IN = Path(__file__).parents[1] / "services"
#: The requests other than transfers that one node of an API serves at a time.
REQUESTS = 3
#: The constants of `Service` that are not simply a service's name in capitals.
_SHORT_NAMES = {
    "rabbitmq-tiebreaker": "TIEBREAKER",
    "cinder-volume": "VOLUME",
    "cinder-backup": "BACKUP",
    "nova-compute": "COMPUTE",
    "nova-novncproxy": "CONSOLE",
}


@dataclass(frozen=True, slots=True)
class Facts:
    """The keys of a service.yaml, apart from `api`. Other services appear by their names in stack files."""

    name: str
    #: Its place in every list of services, which also decides the address of its VIP. It must never change.
    position: int
    #: The smallest image that has it. It is empty for an extension's service, whose packages `up` installs.
    image: str = ""
    #: Its Debian packages.
    packages: tuple[str, ...] = ()
    #: The MiB that it uses on an idle node (PSS; memcached's and Galera's buffers as they are configured).
    memory: int = 0
    #: Whether Pacemaker can run it.
    managed: bool = False
    #: Whether it is installed on each of its nodes, but runs on only one.
    singleton: bool = False
    #: Whether clients reach it through HAProxy.
    proxied: bool = False
    #: Whether computes that serve APIs can run it.
    on_computes: bool = False
    #: The number of nodes that it needs to survive the loss of one.
    least: int = 1
    #: The API on whose nodes it has to run, because that API starts it or has the certificate that it needs.
    beside: str = ""
    #: The service whose place it can take in the `needs` of others.
    replaces: str = ""
    #: The services that it cannot do without, each with the reason.
    needs: Mapping[str, str] = field(default_factory=dict)
    #: The smallest set of `halab new --services` that adds it.
    set: Literal["", "instances", "full"] = ""
    #: Whether the stack file's `settings` has its options in sections, without sections, or not at all.
    settings: Literal["", "sections", "flat"] = ""
    #: Its systemd units, the main one first. An API's are in `Api`.
    units: tuple[str, ...] = ()
    #: Whether it gets a user and a virtual host of its own name in RabbitMQ.
    queue: bool = False
    #: The files that its recipe writes by itself. The stack file's `files` may not replace them.
    writes: tuple[str, ...] = ()
    #: The TCP and UDP ports on its nodes that instances may reach.
    instance_ports: tuple[int, ...] = ()
    #: Whether the gateways expose it if the stack file has no `networks.open`.
    open: bool = False
    #: Whether it is the web interface with which `halab open` begins.
    start_page: bool = False
    #: The secrets that are random bytes instead of passwords, each with its length.
    keys: Mapping[str, int] = field(default_factory=dict)
    #: Whether its daemon tells `status` its state through a socket (services/files/answering.py).
    answers: bool = False

    # What the loss or departure of a node means for it.
    #: Whether tenants' files can fill its nodes' disks.
    keeps_files: bool = False
    #: The data that no other service has a copy of, in words, by the service that the data belongs to.
    keeps: Mapping[str, str] = field(default_factory=dict)
    #: The number of nodes that have a copy of each object, if not all of them do.
    copies: int = 0
    #: The units that a leaving node stops after its APIs.
    stops: tuple[str, ...] = ()
    #: When those are stopped, the lowest first. The members of quorums go last.
    stop_order: int = 0

    # The stack file's `settings`.
    #: The syntax of its files, as own/node/merge.py names it. The platform's are in own/programs.py.
    syntax: str = "oslo"
    #: A pattern for the names of its Python packages and its folders in /etc, if that is not its project's name.
    python_names: str = ""
    #: The names of its configuration files that take no settings.
    fixed_files: tuple[str, ...] = ()

    # The import of a real cloud's files by `halab new --config`.
    #: Whether the oslo.config files of its project are read.
    imported: bool = False
    #: By the name of each of its proxies in HAProxy: a pattern for the `names` of real ones, and their usual `port`.
    known_as: Mapping[str, Mapping[str, Any]] = field(default_factory=dict)
    #: The section by which other services' files say how to reach it. Its options are not imported.
    client_section: str = ""
    #: How much its options say about a real cloud's queues: 1 is the most, and 0 is nothing.
    queue_rank: int = 0

    # The build of the images.
    #: Which of the two parallel lanes of images/controller-full.sh runs its image/build.sh; 0 if it has none.
    image_lane: Literal[0, 1, 2] = 0
    #: The Python package whose import makes it start from the image's prepared modules (images/start).
    start_package: str = ""
    #: Whether its user in keystone has the admin role, to read the resources of all projects.
    overseer: bool = False

    # Tempest.
    #: By section of tempest.conf, the option that says whether the stack has it.
    tempest_flags: Mapping[str, str] = field(default_factory=dict)
    #: The package of tempest.api whose tests need it.
    tempest_area: str = ""


@dataclass(frozen=True, slots=True)
class Api:
    """A service's HTTP API: the section `api` of its service.yaml."""

    service: Service
    #: The systemd unit that serves it.
    unit: str
    #: The system user and group of that unit. It is also the name of the service's user in keystone.
    user: str
    #: The port on its nodes and on its VIP.
    port: int
    #: The file or module that uwsgi loads.
    wsgi: str = ""
    #: Its type in keystone's catalog; empty for one that is not in the catalog.
    catalog_type: str = ""
    description: str = ""
    #: What follows the port in the catalog's URLs.
    path: str = ""
    #: The type and path of each further entry in the catalog.
    more: tuple[tuple[str, str], ...] = ()
    #: Its databases, each with a user of the same name. By default it has one, named like `user`.
    databases: tuple[str, ...] = ()
    #: The units that start and stop with it.
    workers: tuple[str, ...] = ()
    #: Whether halab gives it a database, and manages the password of its user in keystone.
    listed: bool = True
    #: The uploads and downloads that one node serves at a time. They have threads of their own, so that slow clients
    #: cannot block other requests.
    transfers: int = 2
    #: What the checks' client puts before every path, such as /v2.1. An extension's checks give the full path.
    version: str = ""
    #: The path of a cheap request that reads its database. It is the question by which `status` judges the API.
    listing: str = ""
    #: The path that its own user requests at the end of its steps, if that user may not request `listing`.
    gate: str = ""
    #: The worker that the API asks for every answer. Without it, a request would hang.
    engine: str = ""
    #: A pattern for the paths whose answers can be of any size. HAProxy counts them as transfers.
    downloads: str = ""
    #: A pattern for the paths of content that users have stored. `halab open` rewrites no links in it.
    stored_content: str = ""

    @property
    def threads(self) -> int:
        """The threads of its process. One is left for HAProxy's check, so that a busy backend does not seem down."""
        return REQUESTS + self.transfers + 1

    @property
    def paths(self) -> Mapping[str, str]:
        """Its paths in the catalog, by type."""
        return {self.catalog_type: self.path, **dict(self.more)}

    @property
    def schemas(self) -> Mapping[str, str]:
        """The name of the secret with each database's password, by database."""
        return {name: database_secret(name) for name in self.databases or (self.user,)}

    @property
    def user_secret(self) -> str:
        """The name of the secret with the password of its user in keystone."""
        return f"{self.user.upper()}_USER"

    @property
    def cache_secret(self) -> str:
        """The name of the secret that encrypts the tokens which its nodes share through memcached."""
        return f"{self.service.upper().replace('-', '_')}_CACHE"


def database_secret(database: str) -> str:
    """The name of the secret with the password of a database's own user."""
    return f"{database.upper()}_DB"


_built_in: dict[str, Service] = {}


class _ListsBuiltIn(type):
    def __iter__(cls) -> Iterator[Service]:
        return iter(_built_in.values())

    def __len__(cls) -> int:
        return len(_built_in)


class Service(str, metaclass=_ListsBuiltIn):
    """A service's name, together with the facts of its service.yaml.

    `Service(name)` and iterating over the class find only halab's own services. `Stack.services` also has those that
    the stack's extensions bring.
    """

    # Only the services that the rest of halab builds on are declared. An optional one is known to its folder alone.
    GALERA: ClassVar[Service]
    GARBD: ClassVar[Service]
    RABBITMQ: ClassVar[Service]
    TIEBREAKER: ClassVar[Service]
    MEMCACHED: ClassVar[Service]
    REDIS: ClassVar[Service]
    HAPROXY: ClassVar[Service]
    KEEPALIVED: ClassVar[Service]
    GATEWAY: ClassVar[Service]
    NFS: ClassVar[Service]
    CEPH: ClassVar[Service]
    KEYSTONE: ClassVar[Service]
    GLANCE: ClassVar[Service]
    PLACEMENT: ClassVar[Service]
    NOVA: ClassVar[Service]
    COMPUTE: ClassVar[Service]
    CONSOLE: ClassVar[Service]
    EVACUATOR: ClassVar[Service]
    NEUTRON: ClassVar[Service]
    OVN: ClassVar[Service]
    CINDER: ClassVar[Service]
    VOLUME: ClassVar[Service]
    BACKUP: ClassVar[Service]

    facts: Facts
    api: Api | None

    def __new__(cls, name: str) -> Service:
        """Finds one of halab's own services. Raises ValueError for any other name."""
        if not isinstance(name, str) or name not in _built_in:
            raise ValueError(f"{name!r} is not one of halab's services")
        return _built_in[name]

    @classmethod
    def described(cls, manifest: Mapping[str, Any]) -> Self:
        """A new service from the checked content of a service.yaml."""
        values = {key: _frozen(value) for key, value in manifest.items()}
        api = values.pop("api", None)
        service = str.__new__(cls, values["name"])
        service.facts = Facts(**values)
        service.api = None
        if api is not None:
            api = {key: _frozen(value) for key, value in api.items()}
            api["more"] = tuple(api.get("more", {}).items())
            api.setdefault("user", values["name"])
            service.api = Api(service, **api)
        return service

    @property
    def name(self) -> str:
        """The name of its constant, such as COMPUTE."""
        return _SHORT_NAMES.get(self) or self.upper().replace("-", "_")

    @property
    def value(self) -> str:
        """Its name in stack files, such as nova-compute."""
        return str(self)

    @property
    def project(self) -> str:
        """The OpenStack project or the program that it is a part of, such as nova for nova-compute."""
        return self.partition("-")[0]

    @property
    def is_built_in(self) -> bool:
        return self in _built_in

    @property
    def folder(self) -> Path:
        """The folder of one of halab's own services."""
        return BUILT_IN / self.replace("-", "_")

    @property
    def units(self) -> tuple[str, ...]:
        """Its systemd units, the main one first."""
        return (self.api.unit, *self.api.workers) if self.api else self.facts.units

    def __repr__(self) -> str:
        return f"<Service.{self.name}: {self.value!r}>"

    def __deepcopy__(self, memo: object) -> Self:
        return self


def api_of(service: Service) -> Api:
    """The API of a service that is known to have one."""
    assert service.api is not None, f"{service} has no API"
    return service.api


def _frozen(value: Any) -> Any:
    return tuple(value) if isinstance(value, list) else value


def _read_built_in() -> None:
    loader = getattr(yaml, "CSafeLoader", yaml.SafeLoader)
    manifests = [yaml.load(file.read_bytes(), loader) for file in BUILT_IN.glob(f"*/{MANIFEST}")]
    for manifest in sorted(manifests, key=lambda manifest: manifest["position"]):
        service = Service.described(manifest)
        _built_in[service.value] = service
        setattr(Service, service.name, service)


_read_built_in()
#: The services whose `settings` are Python's values, and so can be nested.
PYTHON_SETTINGS = tuple(str(service) for service in Service if service.facts.syntax == "python")
