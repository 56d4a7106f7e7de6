"""The frozen classes that describe a stack. keys.py says which values they may have."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field, replace
from enum import StrEnum
from ipaddress import IPv4Network

from halab.components.variant.extension import Extension
from halab.components.variant.guests import Guest
from halab.components.variant.hosts import LabHost, is_remote
from halab.components.variant.own import Contents, Setting
from halab.components.variant.releases import CORE, DEBIAN, Build, shipped
from halab.components.variant.service import Service as Service
from halab.components.variant.timers import Profile
from halab.components.variant.timers import Timers as Timers


class Variant(StrEnum):
    """The five architectures. This is only a label: they differ by their other keys, and no code branches on it."""

    COLLAPSED = "collapsed"
    SEGREGATED = "segregated"
    KEEPALIVED = "keepalived"
    CLONED = "cloned"
    ENDPOINT = "endpoint"


class Role(StrEnum):
    """What a node is for. The order decides the nodes' addresses, so it must never change.

    The roles from CACHE on are the *tiers* of a cloud that has a cluster for each service. A role's name is only a
    label: its `services` decide what runs on it.
    """

    CONTROLLER = "controller"
    LOADBALANCER = "loadbalancer"
    DATABASE = "database"
    MESSAGING = "messaging"
    ENDPOINT = "endpoint"
    STORAGE = "storage"
    GATEWAY = "gateway"
    COMPUTE = "compute"
    CACHE = "cache"
    IDENTITY = "identity"
    IMAGE = "image"
    PLACEMENT = "placement"
    VOLUME = "volume"
    OBJECT = "object"
    OBJECTSTORE = "objectstore"
    NETWORK = "network"
    DASHBOARD = "dashboard"
    ORCHESTRATION = "orchestration"
    TELEMETRY = "telemetry"
    METRICS = "metrics"
    ALARMING = "alarming"


#: The roles that are tiers of one service each.
TIERS = tuple(Role)[tuple(Role).index(Role.CACHE) :]


class Membership(StrEnum):
    """How a node belongs to a Pacemaker cluster: a corosync member, a pacemaker_remote node, or not at all."""

    FULL = "full"
    REMOTE = "remote"
    NONE = "none"


class VipManager(StrEnum):
    PACEMAKER = "pacemaker"
    KEEPALIVED = "keepalived"


class VipLayout(StrEnum):
    """One VIP per proxied service, or one for all of them."""

    PER_SERVICE = "per-service"
    SHARED = "shared"


class CacheScope(StrEnum):
    """Which memcached an API uses: all of them as one cache, or the one on its own node alone."""

    SHARED = "shared"
    LOCAL = "local"


class Evacuees(StrEnum):
    """Which instances leave a lost compute: all, or those whose flavor or image has `evacuable=true`."""

    ALL = "all"
    MARKED = "marked"


class Fencing(StrEnum):
    """XVM: fence_xvm against the stack's own fence_virtd. NONE only where no Pacemaker cluster exists."""

    XVM = "xvm"
    NONE = "none"


def _of(*images: str) -> frozenset[Service]:
    return frozenset(service for service in Service if service.facts.image in images)


#: The services whose packages each image has.
CARRIES: Mapping[str, frozenset[Service]] = {
    **{name: _of(name) for name in ("controller", "compute", "compute-full", "storage", "gateway", "ceph")},
    "controller-full": _of("controller", "controller-full"),
    "compute-apis": _of("controller", "controller-full", "compute-full"),
}
#: The images of a role's nodes: they boot the first that has what they run.
IMAGES: Mapping[Role, tuple[str, ...]] = {
    **dict.fromkeys(Role, ("controller", "controller-full")),
    Role.COMPUTE: ("compute", "compute-full", "controller", "controller-full", "compute-apis"),
    Role.STORAGE: ("storage", "ceph"),
    Role.GATEWAY: ("gateway",),
}
#: Those with services that a release covers.
CORE_IMAGES = frozenset(
    name for name, services in CARRIES.items() if any(service.partition("-")[0] in CORE for service in services)
)
#: Those with pacemaker_remote.
REMOTE_IMAGES = frozenset({"compute", "compute-full"})


def image(role: Role, services: Iterable[Service], *, ceph: bool = False) -> str:
    """The first image that has all of a role's services. If none has, it is the last, and a check refuses the stack.

    `ceph` says whether the stack's storage is Ceph. Glance then needs librbd, which comes with cinder's packages.
    """
    wanted = frozenset(service for service in services if service.is_built_in)
    if ceph and Service.GLANCE in wanted:
        wanted |= {Service.CINDER}
    return next((one for one in IMAGES[role] if wanted <= CARRIES[one]), IMAGES[role][-1])


#: Whose quorum a service's one vote is for: only a role's first node runs it.
TIE_BREAKERS = {Service.GARBD: Service.GALERA, Service.TIEBREAKER: Service.RABBITMQ}
MANAGEABLE = tuple(service for service in Service if service.facts.managed)
SINGLETONS = frozenset(service for service in Service if service.facts.singleton)
PROXIED = tuple(service for service in Service if service.facts.proxied)
#: What the outside can be let speak with: pages and APIs, over TLS.
OPENABLE = tuple(service for service in PROXIED if service is not Service.GALERA)
_PLATFORM = frozenset(Role) - {Role.STORAGE, Role.GATEWAY, Role.COMPUTE}
#: Which roles can run a service: those whose nodes boot an image that has it, and for the APIs also computes.
HOMES: Mapping[Service, frozenset[Role]] = {
    **{service: _PLATFORM | {Role.COMPUTE} if service.facts.on_computes else _PLATFORM for service in Service},
    **dict.fromkeys((Service.NFS, Service.CEPH), frozenset({Role.STORAGE})),
    Service.GATEWAY: frozenset({Role.GATEWAY}),
    **dict.fromkeys(_of("compute-full"), frozenset({Role.COMPUTE})),
}


def homes(service: Service) -> frozenset[Role]:
    """The roles that can run a service. An extension's can run wherever halab's own APIs can, except on computes."""
    return HOMES.get(service, _PLATFORM)


#: Which roles can belong to a cluster, and how: the packages of members and remote nodes exclude each other, so that
#: the controllers' image has no pacemaker_remote.
MEMBERS: Mapping[Membership, frozenset[Role]] = {
    Membership.FULL: _PLATFORM,
    Membership.REMOTE: frozenset({Role.COMPUTE}),
    Membership.NONE: frozenset(Role),
}


@dataclass(frozen=True, slots=True)
class RoleSpec:
    """One role's nodes: `memory` in MiB, `disk` in GiB; `cluster` names the Pacemaker cluster they belong to."""

    role: Role
    count: int
    memory: int
    vcpus: int | None
    disk: int
    services: tuple[Service, ...]
    cluster: str | None
    membership: Membership
    packages: tuple[str, ...] = ()
    files: str | None = None
    script: str | None = None


@dataclass(frozen=True, slots=True)
class Networks:
    """The section `networks`. `cloud` joins all nodes, and `outer` only the gateways. None derives them from the name.

    `open` lists the services that the outside may reach. With `egress`, nodes and instances reach what this host
    reaches. With `host_link`, this host's programs reach the cloud's network.
    """

    cloud: IPv4Network | None = None
    outer: IPv4Network | None = None
    open: tuple[Service, ...] = tuple(service for service in Service if service.facts.open)
    egress: bool = False
    host_link: bool = False


@dataclass(frozen=True, slots=True)
class ClusterOptions:
    """What Pacemaker manages and how it fences. `manages`: the services that are its resources, not systemd's."""

    manages: frozenset[Service] = frozenset()
    fencing: Fencing = Fencing.XVM


@dataclass(frozen=True, slots=True)
class Evacuation:
    """The settings of the evacuator. It moves no instance if more than `computes` are lost within `window` seconds."""

    instances: Evacuees = Evacuees.ALL
    computes: int = 2
    window: int = 600


@dataclass(frozen=True, slots=True)
class Vips:
    manager: VipManager = VipManager.PACEMAKER
    layout: VipLayout = VipLayout.PER_SERVICE
    spread: bool = False


@dataclass(frozen=True, slots=True)
class Hypervisor:
    """`uri`: a libvirt URI, "system" (qemu:///system), "embedded", or "auto"; `domain_type`: kvm, lxc, qemu or auto.

    `disk_cache`: QEMU's cache mode of the nodes' disks. "unsafe" is fast and forgets unflushed writes only when the
    hypervisor itself dies; a test of that needs "none" or "writeback". `mtu` is that of the paths between `hosts`.
    """

    uri: str = "auto"
    domain_type: str = "auto"
    disk_cache: str = "unsafe"
    hosts: tuple[LabHost, ...] = ()
    mtu: int = 1500
    quorums_apart: bool = True


@dataclass(frozen=True, slots=True)
class Stack:
    """One cloud as asked for. `trial`: one controller is enough.

    `contents` is None until the user's files are read. Only commands that plan a change read them.
    `placed`: the nodes that exist, each with its lab host. `slots`: the hosts that are attached, each with its slot.
    `default_vcpus`: what the roles without `vcpus` got when the cloud was created, if more than one.
    `builds`: see `history`; empty for a new cloud with a lock of halab's. `lock_digest`: of `release_lock`, once read.
    """

    name: str
    variant: Variant
    roles: tuple[RoleSpec, ...]
    networks: Networks = field(default_factory=Networks)
    cluster: ClusterOptions = field(default_factory=ClusterOptions)
    evacuation: Evacuation = field(default_factory=Evacuation)
    vips: Vips = field(default_factory=Vips)
    timers: Timers = field(default_factory=Timers)
    suite: str = "trixie"
    cache: CacheScope = CacheScope.SHARED
    trial: bool = False
    hypervisor: Hypervisor = field(default_factory=Hypervisor)
    fork_of: str | None = None
    settings: tuple[Setting, ...] = ()
    code: tuple[str, ...] = ()
    differs: tuple[str, ...] = field(default=(), compare=False)
    contents: Contents | None = None
    placed: tuple[tuple[str, str], ...] = ()
    slots: tuple[tuple[str, int], ...] = ()
    default_vcpus: tuple[tuple[str, int], ...] = ()
    release: str = DEBIAN.name
    release_lock: str | None = None
    lock_digest: str = field(default="", compare=False)
    builds: tuple[Build, ...] = ()
    images: tuple[Guest, ...] = ()
    extensions: tuple[Extension, ...] = ()

    @property
    def brought(self) -> tuple[Service, ...]:
        """The services that its extensions bring."""
        return tuple(extension.service for extension in self.extensions if extension.service)

    @property
    def services(self) -> tuple[Service, ...]:
        """Every service that its roles could run: halab's own, and those that its extensions bring."""
        return (*Service, *self.brought)

    @property
    def proxied(self) -> tuple[Service, ...]:
        """Those of its `services` that clients reach through HAProxy."""
        return (*PROXIED, *self.brought)

    def service(self, name: str) -> Service:
        """One of its `services`, by name. Raises ValueError for any other name."""
        return next((service for service in self.brought if service == name), None) or Service(name)

    @property
    def history(self) -> tuple[Build, ...]:
        """The builds of OpenStack that the cloud has had. Its images have the first, and it is to run the last."""
        return self.builds or (shipped(self.release),)

    @property
    def build(self) -> Build:
        return self.history[-1]

    def with_history(self, builds: tuple[Build, ...]) -> Stack:
        return replace(self, builds=() if builds == (shipped(self.release),) else builds)

    @property
    def hosts(self) -> tuple[LabHost, ...]:
        """The lab hosts that run the nodes; none if they all run on this machine."""
        uri = self.hypervisor.uri
        return self.hypervisor.hosts or ((LabHost("remote", uri),) if is_remote(uri) else ())

    @property
    def cloud(self) -> str:
        """The name in the names of nodes and libvirt objects: that of the stack, or for a fork that of its original."""
        return self.fork_of or self.name

    def with_auto(self, profile: Profile) -> Stack:
        """The same stack, in which the timer profile `auto` means `profile`."""
        return replace(self, timers=self.timers.with_auto(profile))
