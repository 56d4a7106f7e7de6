"""The timer profiles: how long each layer waits before it acts on silence (docs/reference/failover.md)."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, fields, replace
from enum import StrEnum
from typing import Any

#: corosync's own `token_coefficient`, in milliseconds.
DEFAULT_COEFFICIENT = 650


class Profile(StrEnum):
    AUTO = "auto"
    FAST = "fast"
    UPSTREAM = "upstream"
    PATIENT = "patient"


@dataclass(frozen=True, slots=True)
class Knet:
    """corosync's links: the `pings` per token timeout, and the share of that timeout after which a link is down.

    `retransmits`: of a lost token within that timeout, or None for the default, 4. More of them wake an idle ring more
    often.
    """

    pings: int
    timeout: float
    retransmits: int | None = None


@dataclass(frozen=True, slots=True)
class Evs:
    """Galera's membership, in seconds. `check`: between two searches for silent members. `resend`: between two
    keepalives or join messages, or None for the default. `install`: a share of the inactive timeout.
    `inactive` and `wait_primary` are lower bounds for timeouts that grow with `galera_suspect`.
    """

    check: float
    resend: float | None = None
    install: float = 1
    inactive: int = 0
    wait_primary: int = 0


@dataclass(frozen=True, slots=True)
class Proxy:
    """HAProxy, in milliseconds. After a failed check the next comes after `retry`; `fall` failures exclude a backend.

    `observes`: a client's failed connection starts the faster checks. `relay_retries`: further attempts to reach the
    database. `database_checks`: its checks in each `haproxy_check`, so that a writer which shuts down loses its clients
    at about the moment at which its VIPs move. `repeats`: a read or a login that an API fails goes to another backend.
    """

    connect: int
    answer: int
    retry: int | None
    fall: int
    observes: bool = True
    relay_retries: int = 0
    database_checks: int = 1
    repeats: bool = False


@dataclass(frozen=True, slots=True)
class Vrrp:
    """A backup takes over after it has missed `missed` adverts, which are `advert` seconds apart.

    `check`: seconds between two requests to the node's own HAProxy.
    """

    advert: float
    missed: int
    check: int


@dataclass(frozen=True, slots=True)
class Monitors:
    """Seconds between two of Pacemaker's monitors. `others`: of memcached, the APIs and all other units."""

    haproxy: int
    galera: int
    rabbitmq: int
    others: int


@dataclass(frozen=True, slots=True)
class Silence:
    """Seconds after which the peers of a node give up on it by themselves.

    `tick`: Erlang's net_ticktime. `heartbeat`: oslo.messaging's, or None for its default. `ovn`: the probe interval of
    OVN's clients. `neighbour`: after how long the kernel asks again for a peer's address, or None for its default.
    """

    tick: int = 60
    heartbeat: int | None = None
    ovn: int = 60
    neighbour: float | None = None


@dataclass(frozen=True, slots=True)
class Bfd:
    """A router leaves its gateway chassis when that has missed `missed` packets, which are `interval` ms apart."""

    interval: int
    missed: int


@dataclass(frozen=True, slots=True)
class Ceph:
    """Seconds. `interval`: between two heartbeats. `osd`: the silence after which an OSD is reported down, and after
    which a client chooses another monitor. `lease`: of the monitors, who elect a leader after two missed leases.
    `watch`: how long a lost client keeps its lock on a disk.
    """

    interval: int
    osd: int
    lease: int
    watch: int


@dataclass(frozen=True, slots=True)
class Work:
    """Seconds after which OpenStack gives up work whose other end may be lost.

    `call`: an RPC call of nova or cinder. `port`: nova's wait for a new port to come up. `unplaced`: a new server or
    volume that has no host yet. It must outlast a call, within which a living scheduler has answered.
    """

    call: int
    port: int
    unplaced: int


@dataclass(frozen=True, slots=True)
class PromptFencing:
    """A fencing is confirmed as soon as the victim is off, and the victim is powered on `pause` seconds later.

    `evacuation`: the pause of a compute whose instances are evacuated, which its boot would slow down.
    """

    pause: int
    evacuation: int


@dataclass(frozen=True, slots=True)
class Timing:
    """Every timer of a stack: milliseconds for `token`, `token_coefficient`, `consensus`, `transition_delay` and
    RabbitMQ's `raft_*`, otherwise seconds. None leaves a timer at its project's default.

    `unfenced` takes the place of `silence` where no cluster fences a lost node, so that nobody tells the survivors.
    `transition_delay`: Pacemaker's controller sleeps for a second each time it wants a decision while its CIB updates
    are pending, as they are for 0.2 s after a member is lost.
    `port_events`: for how long neutron collects changes of ports before it tells nova, which waits for them.
    `remote_confirm`: for how long a quorate cluster tries a remote node whose monitor has failed, before it fences it.
    `guards_links`: whether a node with a bad link leaves its clusters (cluster/links.py).
    `haproxy_hung`, `broker_hung`: the silence after which a daemon is restarted. Without the latter, it is a minute.
    `broker_link`: for how long RabbitMQ's members wait for a TCP acknowledgement from each other.
    """

    profile: Profile
    token: int
    token_coefficient: int
    knet: Knet | None
    stonith: int
    recheck: int
    transition_delay: int | None
    prompt_fencing: PromptFencing | None
    tells_survivors: bool
    remote_monitor: int
    remote_timeout: int
    remote_confirm: int | None
    remote_reconnect: int
    guards_links: bool
    work: Work
    evacuator_poll: int
    port_events: int | None
    vip_monitor: int
    monitors: Monitors
    vrrp: Vrrp
    haproxy_check: int
    haproxy_hung: int
    proxy: Proxy
    galera_suspect: int
    evs: Evs | None
    raft_heartbeat: int
    raft_poll: int | None
    broker_hung: int | None
    broker_link: int | None
    reconnect_delay: float | None
    cache_timeout: float
    token_cache_timeout: int
    ovn_election: int
    bfd: Bfd | None
    ceph: Ceph | None
    silence: Silence
    unfenced: Silence
    #: Only `settings` give it (effective.py).
    consensus: int | None = None

    def token_timeout(self, members: int) -> int:
        """Milliseconds for which a ring of so many members waits for its token."""
        return self.token + self.token_coefficient * max(members - 2, 0)

    def consensus_timeout(self, members: int) -> int:
        """Milliseconds for which the remaining members then wait for each other: by default 1.2 token timeouts."""
        return 12 * self.token_timeout(members) // 10 if self.consensus is None else self.consensus

    def detection(self, members: int) -> float:
        """Seconds until corosync has declared one of so many members lost."""
        return (self.token_timeout(members) + self.consensus_timeout(members)) / 1000


_PATIENT = Timing(
    profile=Profile.PATIENT,
    token=10_000,
    token_coefficient=DEFAULT_COEFFICIENT,
    knet=Knet(pings=4, timeout=0.5),
    stonith=120,
    recheck=60,
    transition_delay=None,
    prompt_fencing=None,
    tells_survivors=True,
    remote_monitor=20,
    remote_timeout=45,
    remote_confirm=30,
    remote_reconnect=60,
    guards_links=False,
    work=Work(call=180, port=900, unplaced=1800),
    evacuator_poll=10,
    port_events=None,
    vip_monitor=10,
    monitors=Monitors(haproxy=10, galera=60, rabbitmq=20, others=60),
    vrrp=Vrrp(advert=1, missed=3, check=3),
    haproxy_check=3,
    haproxy_hung=5,
    proxy=Proxy(connect=10_000, answer=10_000, retry=1000, fall=3),
    galera_suspect=20,
    evs=Evs(check=1),
    raft_heartbeat=1000,
    raft_poll=None,
    broker_hung=None,
    broker_link=None,
    reconnect_delay=None,
    cache_timeout=0.5,
    token_cache_timeout=1,
    ovn_election=10,
    bfd=None,
    ceph=Ceph(interval=6, osd=60, lease=10, watch=60),
    silence=Silence(),
    unfenced=Silence(),
)
#: Where a project has no default, as HAProxy for its timeouts, the value of `patient` stays.
_UPSTREAM = replace(
    _PATIENT,
    profile=Profile.UPSTREAM,
    token=3000,
    knet=None,
    stonith=60,
    recheck=900,
    tells_survivors=False,
    remote_monitor=60,
    remote_timeout=30,
    remote_confirm=None,
    monitors=Monitors(haproxy=60, galera=10, rabbitmq=10, others=60),
    vrrp=Vrrp(advert=1, missed=3, check=1),
    haproxy_check=2,
    proxy=Proxy(connect=10_000, answer=2000, retry=None, fall=3, observes=False),
    galera_suspect=5,
    evs=None,
    raft_heartbeat=100,
    cache_timeout=1,
    token_cache_timeout=3,
    ovn_election=1,
    ceph=None,
)
#: Many short attempts instead of a few long ones: a lossy link then fails single attempts, and a dead node all of them.
_FAST = replace(
    _PATIENT,
    profile=Profile.FAST,
    token=800,
    token_coefficient=0,
    knet=Knet(pings=5, timeout=1, retransmits=7),
    transition_delay=250,
    prompt_fencing=PromptFencing(pause=3, evacuation=25),
    remote_monitor=1,
    remote_timeout=3,
    remote_confirm=3,
    remote_reconnect=15,
    guards_links=True,
    work=Work(call=60, port=60, unplaced=120),
    evacuator_poll=1,
    port_events=0,
    monitors=Monitors(haproxy=2, galera=10, rabbitmq=2, others=10),
    vrrp=Vrrp(advert=0.2, missed=10, check=1),
    haproxy_check=1,
    haproxy_hung=2,
    proxy=Proxy(connect=250, answer=1000, retry=100, fall=7, relay_retries=3, database_checks=2, repeats=True),
    galera_suspect=2,
    evs=Evs(check=0.25, resend=0.25, install=0.5, inactive=15, wait_primary=120),
    raft_heartbeat=750,
    raft_poll=500,
    broker_hung=3,
    broker_link=4,
    reconnect_delay=0.1,
    cache_timeout=0.25,
    ovn_election=2,
    bfd=Bfd(interval=200, missed=5),
    ceph=Ceph(interval=1, osd=4, lease=2, watch=12),
    silence=Silence(ovn=5),
    unfenced=Silence(tick=5, heartbeat=4, ovn=5, neighbour=0.3),
)
PROFILES: Mapping[Profile, Timing] = {timing.profile: timing for timing in (_FAST, _UPSTREAM, _PATIENT)}


@dataclass(frozen=True, slots=True)
class Timers:
    """The section `timers` of a stack file; None leaves a timer to the profile.

    `auto` is no key: it is what the profile `auto` means for this cloud, which depends on its nodes and its past.
    """

    profile: Profile = Profile.AUTO
    token: int | None = None
    stonith: int | None = None
    recheck: int | None = None
    remote_monitor: int | None = None
    haproxy_check: int | None = None
    galera_suspect: int | None = None
    vip_monitor: int | None = None
    auto: Profile = Profile.FAST

    @property
    def timing(self) -> Timing:
        keys = (key.name for key in fields(self) if key.name not in ("profile", "auto"))
        given: dict[str, Any] = {key: value for key in keys if (value := getattr(self, key)) is not None}
        return replace(PROFILES[self.auto if self.profile is Profile.AUTO else self.profile], **given)

    def with_auto(self, profile: Profile) -> Timers:
        return replace(self, auto=profile) if self.profile is Profile.AUTO else self
