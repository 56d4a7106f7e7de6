"""The table of a stack file's keys, each with its meaning, the rule for its value, and its default."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any

from halab.components.variant.code import Source
from halab.components.variant.guests import Guests
from halab.components.variant.hosts import Hosts
from halab.components.variant.model import (
    MANAGEABLE,
    OPENABLE,
    TIERS,
    CacheScope,
    ClusterOptions,
    Evacuation,
    Evacuees,
    Fencing,
    Hypervisor,
    Membership,
    Networks,
    Role,
    Service,
    Timers,
    Variant,
    VipLayout,
    VipManager,
    Vips,
)
from halab.components.variant.own import Settings
from halab.components.variant.releases import DEBIAN, RELEASES
from halab.components.variant.timers import Profile
from halab.components.variant.values import Choice, Choices, Cidr, Flag, Rule, Text, Texts, Version, Whole

STACK_NAME = re.compile(r"[a-z]([a-z0-9-]{0,28}[a-z0-9])?")
STACK_NAME_RULE = "a name of a-z, 0-9 and -, at most 30, starting with a letter and not ending with -, is needed"
SUITES = ("trixie",)
DISK_CACHES = ("unsafe", "writeback", "none", "directsync")
DOMAIN_TYPES = ("auto", "kvm", "lxc", "qemu")
#: GiB of the images' file system: a disk of less would cut it off.
LEAST_DISK = 8
#: Seconds that a fence agent itself may take (components/cluster/cib.py): Pacemaker must not give up before it.
AGENT_LIMIT = 20
_CLUSTER_NAME = re.compile(r"[a-z][a-z0-9-]{0,14}")
_PATH = Text(re.compile(r"[^\x00-\x1f\x7f]{1,1000}"), "a path")
_SENTENCE = Text(re.compile(r"[^\x00-\x1f\x7f]{1,1000}"), "a sentence")
_PACKAGE = Text(
    re.compile(r"[a-z0-9][a-z0-9+.-]*[a-z0-9+](=[0-9][A-Za-z0-9.+:~-]*)?|[^\x00-\x1f\x7f]{1,1000}\.deb"),
    "a Debian package's NAME or NAME=VERSION, or the path of a .deb file,",
)
_URI = re.compile(
    r"auto|embedded|system"
    r"|qemu(\+(unix|ssh|tls|libssh2?))?://([A-Za-z0-9_][A-Za-z0-9_.-]*@)?([A-Za-z0-9][A-Za-z0-9.-]*)?"
    r"(:[0-9]{1,4}|:[1-5][0-9]{4}|:6[0-4][0-9]{3})?/system"
    r"(\?(?!.*(no_verify|known_hosts_verify|no_sanity|command))[A-Za-z0-9_.=&/,:-]+)?"
)


@dataclass(frozen=True, slots=True)
class Key:
    """One key. `default` is its value if the file leaves it out, unless it is `required`."""

    name: str
    rule: Rule
    meaning: str
    default: Any = None
    required: bool = False


def knowing(brought: Sequence[Service], keys: Iterable[Key]) -> Iterable[Key]:
    """The keys, with rules that also accept these services of extensions."""
    by_name = {str(service): service for service in (*Service, *brought)}

    def service(name: str) -> Service:
        return by_name.get(name) or Service(name)

    for key in keys:
        if isinstance(key.rule, Choices) and key.rule.kind is Service:
            key = replace(key, rule=replace(key.rule, words=(*key.rule.words, *brought), kind=service))
        elif isinstance(key.rule, Settings):
            key = replace(key, rule=Settings(tuple(brought)))
        yield key


def _uri_hint(text: str) -> str:
    if re.search(r"://[^/@]*:[^/@]*@", text):
        return "without the password: log in with a key or an agent"
    if "verify" in text:
        return "with the host's key or certificate verified"
    return "the system instance, which can make networks" if "/session" in text else ""


def _defaults(values: object, keys: Mapping[str, tuple[Rule, str]]) -> tuple[Key, ...]:
    return tuple(Key(name, rule, meaning, getattr(values, name)) for name, (rule, meaning) in keys.items())


TOP: tuple[Key, ...] = (
    Key("variant", Choice.of(Variant), "a label for the architecture; the other keys define it", required=True),
    Key("suite", Choice(SUITES), "the nodes' Debian release", SUITES[0]),
    Key("release", Version(tuple(RELEASES)), "the [release of OpenStack](../guides/releases.md)", DEBIAN.name),
    Key("release_lock", _PATH, "your own lock of that release's wheels"),
    Key(
        "cache",
        Choice.of(CacheScope),
        "whether an API uses every memcached, as object storage always does, or only its own node's",
        CacheScope.SHARED,
    ),
    Key(
        "trial",
        Flag(),
        "allows a single controller, for small hosts",
        False,
    ),
    Key(
        "cloud",
        Text(STACK_NAME, "the name of the stack that this one is a fork of"),
        "set by `fork`, to use its names and addresses",
    ),
    Key("settings", Settings(), "[your options](../guides/own-change.md), by service", ()),
    Key(
        "code",
        Texts(Source(_PATH.pattern, "a path or git+URL@REF"), "a list of paths or git URLs"),
        "[checkouts, wheels or git refs](../guides/own-change.md#code) that replace the release's Python packages",
        (),
    ),
    Key(
        "extensions",
        Texts(_PATH, "a list of folders or installed packages"),
        "what brings [your own services](../guides/add-a-service.md), checks and faults",
        (),
    ),
    Key("images", Guests(), "[real guests](../guides/test-cloud.md#real-guests) for glance", ()),
    Key(
        "differs",
        Texts(_SENTENCE, "a list of sentences"),
        "[where the lab differs from your cloud](../guides/import.md#what-differs), for the report of `fault explore`",
        (),
    ),
)

#: Per role: default count, memory in MiB, disk in GiB, most nodes (the size of its address block).
_ROLES: Mapping[Role, tuple[int, int, int, int]] = {
    Role.CONTROLLER: (3, 3072, 8, 32),
    Role.LOADBALANCER: (3, 768, 8, 32),
    Role.DATABASE: (3, 1536, 8, 32),
    Role.MESSAGING: (3, 1536, 8, 32),
    Role.ENDPOINT: (2, 768, 8, 32),
    Role.STORAGE: (1, 640, 12, 16),
    Role.GATEWAY: (1, 512, 8, 16),
    Role.COMPUTE: (1, 768, 8, 488),
    **dict.fromkeys(TIERS, (3, 1024, 8, 16)),
}


def role_keys(role: Role) -> tuple[Key, ...]:
    """The keys below `roles.<role>`."""
    count, memory, disk, most = _ROLES[role]
    name = "a cluster name of at most 15 of a-z, 0-9 and -, starting with a letter,"
    return (
        Key("count", Whole(1, most, "nodes"), "the number of nodes", count),
        Key("memory", Whole(256, 1_048_576, "MiB"), "memory per node", memory),
        Key("vcpus", Whole(1, 64, "virtual CPUs"), "virtual CPUs per node"),
        Key("disk", Whole(LEAST_DISK, 4096, "GiB"), "disk per node, thin-provisioned", disk),
        Key("services", Choices(tuple(Service), Service), "the services on each node", ()),
        Key("cluster", Text(_CLUSTER_NAME, name), "their Pacemaker cluster"),
        Key(
            "membership",
            Choice.of(Membership),
            "full: corosync members; remote: pacemaker_remote nodes",
            Membership.NONE,
        ),
        Key("packages", Texts(_PACKAGE, "a list of names or .deb files"), "more Debian packages", ()),
        Key("files", _PATH, "a folder that is laid over /"),
        Key("script", _PATH, "a script that runs last on each node"),
    )


SECTIONS: Mapping[str, tuple[Key, ...]] = {
    "networks": _defaults(
        Networks(),
        {
            "cloud": (Cidr(22, "10.20.0.0/22"), "the internal network of all nodes"),
            "outer": (Cidr(28, "172.20.1.0/24"), "the external network, which only gateways join"),
            "open": (
                Choices(OPENABLE, Service),
                "the services that the gateways expose, if the stack has them",
            ),
            "egress": (Flag(), "whether nodes and instances reach the networks beyond this host"),
            "host_link": (
                Flag(),
                "whether [every program on this host](../guides/pulumi.md#other-providers) reaches the cloud",
            ),
        },
    ),
    "cluster": _defaults(
        ClusterOptions(),
        {
            "manages": (
                Choices(MANAGEABLE, Service, frozenset),
                "the services that Pacemaker runs instead of systemd",
            ),
            "fencing": (Choice.of(Fencing), "fence_xvm, or none in a stack without a cluster"),
        },
    ),
    "evacuation": _defaults(
        Evacuation(),
        {
            "instances": (
                Choice.of(Evacuees),
                "the instances to move off a lost compute; marked: flavor or image has `evacuable=true`",
            ),
            "computes": (
                Whole(1, 488, "computes"),
                "if more are lost within the window, evacuation waits until it has passed",
            ),
            "window": (Whole(60, 86_400, "seconds"), "how long a lost compute counts"),
        },
    ),
    "vips": _defaults(
        Vips(),
        {
            "manager": (Choice.of(VipManager), "the software that moves the VIPs"),
            "layout": (Choice.of(VipLayout), "a VIP for each proxied service, or one for all"),
            "spread": (Flag(), "whether each VIP prefers a different node"),
        },
    ),
    "timers": _defaults(
        Timers(),
        {
            "profile": (
                Choice.of(Profile),
                "the [timers of every layer](failover.md), which the keys below override",
            ),
            "token": (Whole(800, 60_000, "milliseconds"), "silence after which corosync declares a member lost"),
            "stonith": (Whole(AGENT_LIMIT + 1, 900, "seconds"), "Pacemaker's stonith-timeout"),
            "recheck": (Whole(10, 3600, "seconds"), "Pacemaker's cluster-recheck-interval"),
            "remote_monitor": (Whole(1, 300, "seconds"), "the monitor interval of a pacemaker_remote node"),
            "haproxy_check": (Whole(1, 60, "seconds"), "HAProxy's check interval"),
            "galera_suspect": (Whole(2, 120, "seconds"), "silence after which Galera suspects a member"),
            "vip_monitor": (Whole(1, 300, "seconds"), "the monitor interval of a VIP"),
        },
    ),
    "hypervisor": _defaults(
        Hypervisor(),
        {
            "uri": (
                Text(
                    _URI,
                    "auto, embedded, system or a libvirt URI like qemu+ssh://root@lab/system",
                    _uri_hint,
                ),
                "the libvirtd that runs the nodes",
            ),
            "domain_type": (
                Choice(DOMAIN_TYPES),
                "the [kind of node](nodes.md)",
            ),
            "disk_cache": (
                Choice(DISK_CACHES),
                "QEMU's disk cache mode; unsafe loses data only if the host crashes",
            ),
            "hosts": (Hosts(), "[several lab hosts](../guides/hosts.md) instead of `uri`"),
            "mtu": (Whole(1330, 9000, "bytes"), "the MTU of the paths to other hosts"),
            "quorums_apart": (Flag(), "refuses a host with half of a quorum's votes"),
        },
    ),
}
