"""The parts of `./halab test --long`. Each runs alone, in about an hour."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from halab.errors import RefusedError


@dataclass(frozen=True, slots=True)
class Selection:
    """Tests of tests/TIER/test_SUBJECT.py. All of them by default, since many files are one story, in order.

    `long_only`: the file's long tests do not depend on its others. `only`, `without`: pieces of test names, which
    divide a file between parts. `borrows`: the same for tests of another part that have to run here too.
    """

    subject: str
    minutes: int
    tier: str = "lab"
    long_only: bool = False
    only: tuple[str, ...] = ()
    without: tuple[str, ...] = ()
    borrows: tuple[str, ...] = ()

    @property
    def path(self) -> str:
        return f"tests/{self.tier}/test_{self.subject}.py"

    def owns(self, node_id: str) -> bool:
        if self.matches(node_id, self.without):
            return False
        return self.matches(node_id, self.only) if self.only else node_id.startswith(f"{self.path}::")

    def runs(self, node_id: str, *, long: bool) -> bool:
        if self.long_only and not long:
            return False
        return self.owns(node_id) or self.matches(node_id, self.borrows)

    def matches(self, node_id: str, pieces: Sequence[str]) -> bool:
        path, _, test_name = node_id.partition("::")
        return path == self.path and any(piece in test_name for piece in pieces)


@dataclass(frozen=True, slots=True)
class Build:
    """What takes too long to be built within a test's timeout. Images are built by the first test that uses them."""

    makes: str
    module: str
    minutes: int


@dataclass(frozen=True, slots=True)
class Part:
    """`quiet`: its tests judge by the real clock or fill the machine, so it runs one cloud at a time."""

    name: str
    runs: str
    selections: tuple[Selection, ...]
    builds: tuple[Build, ...] = ()
    quiet: bool = False

    @property
    def minutes(self) -> int:
        return sum(selection.minutes for selection in self.selections)


_PULUMI_CLI = Build("the Pulumi CLI with Go", "tests.engine.cli.build", minutes=10)
_STOCK_HOST = Build("a Debian 13 host", "tests.stock.host", minutes=5)
_WHOLE_TEMPEST = ("all_of_tempest", "interoperability")
_HOSTS_LIFE = ("a_partition_is_made", "is_replaced", "stop_has_no_host", "down_with_a_host_absent", "plain_pulumi")

#: All minutes are estimates for two cores and a full cache. A run's durations give better ones.
PARTS = (
    Part(
        "engine",
        "both engines, crashes, large previews, a system libvirtd",
        (
            Selection("bench", minutes=2, tier="engine"),
            Selection("cli_life", minutes=15, tier="engine"),
            Selection("crash_snapshots", minutes=5, tier="engine"),
            Selection("engine_cli", minutes=5, tier="engine", long_only=True),
            Selection("hypervisor", minutes=3, tier="engine"),
            Selection("preview_cost", minutes=7, tier="engine", long_only=True),
            Selection("providers_cli", minutes=2, tier="engine"),
            Selection("pulumi_by_hand", minutes=3, tier="engine"),
            Selection("snapshots", minutes=4, tier="engine"),
            Selection("resilience", minutes=8),
            Selection("system_libvirtd", minutes=8),
        ),
        builds=(_PULUMI_CLI,),
    ),
    Part(
        "pulumi",
        "clouds under the Pulumi CLI, egress, an upgrade",
        (
            Selection("egress", minutes=20),
            Selection("pulumi_stacks", minutes=12),
            Selection("plain_pulumi", minutes=8),
            Selection("upgrade", minutes=8),
            Selection("stop_pulumi", minutes=6),
            Selection("pulumi_component", minutes=4),
        ),
        builds=(_PULUMI_CLI,),
        quiet=True,
    ),
    Part(
        "api",
        "the Python API, its example, exports, mirrors, a bare host",
        (
            Selection("api", minutes=12),
            Selection("example", minutes=10, long_only=True),
            Selection("export", minutes=8),
            Selection("export_failure", minutes=6),
            Selection("export_vms", minutes=6),
            Selection("mirrors", minutes=6),
            Selection("other_host", minutes=6),
        ),
    ),
    Part("tutorial", "the tutorial's commands, taken from its page", (Selection("tutorial", minutes=18),), quiet=True),
    Part(
        "incidents",
        "the default cloud's life, incidents, outages",
        (
            Selection("incidents", minutes=25),
            Selection("collapsed", minutes=13),
            Selection("outages", minutes=15),
            Selection("node_verbs", minutes=8),
        ),
    ),
    Part(
        "changes",
        "own changes, timer profiles, an edited stack",
        (
            Selection("own_changes", minutes=35),
            Selection("profiles", minutes=12),
            Selection("missing_golden", minutes=5),
            Selection("options", minutes=1, long_only=True),
        ),
        builds=(_PULUMI_CLI,),
        quiet=True,
    ),
    Part(
        "releases",
        "each newer OpenStack: verified, tempest, own code",
        (Selection("releases", minutes=85),),
        quiet=True,
    ),
    Part(
        "upgrades",
        "upgrades of OpenStack: measured, killed, under a fault, failing",
        (Selection("rolling_upgrade", minutes=62),),
        builds=(_PULUMI_CLI,),
        quiet=True,
    ),
    Part(
        "upgrade-instances",
        "an upgrade with instances, with and without nova's RPC pin",
        (Selection("upgrade_instances", minutes=75),),
        quiet=True,
    ),
    Part(
        "faults",
        "the catalog's faults, RabbitMQ's members, health on a user's way",
        (
            Selection("faults", minutes=55),
            Selection("messages", minutes=12),
            Selection("health", minutes=8),
        ),
    ),
    Part(
        "hung",
        "hung members, against a lost node",
        (Selection("half_dead", minutes=45, only=("a_hung_member",)),),
        quiet=True,
    ),
    Part(
        "cut",
        "blocked ports and cut links, against a lost node; freezes",
        (Selection("half_dead", minutes=80, without=("a_hung_member",)),),
        quiet=True,
    ),
    Part(
        "tenants",
        "instances, new servers and volumes while controllers fail",
        (Selection("tenants", minutes=50),),
        quiet=True,
    ),
    Part(
        "measurement",
        "calibration, and compare's verdicts on worse and equal clouds",
        (
            Selection("calibration", minutes=8),
            Selection("verdicts", minutes=58),
        ),
        quiet=True,
    ),
    Part(
        "soak",
        "fifty random faults",
        (Selection("soak", minutes=60),),
        quiet=True,
    ),
    Part(
        "planted-galera",
        "explore finds two planted settings of Galera",
        (Selection("planted", minutes=100, only=("[unflushed-log]", "[ignored-quorum]")),),
        quiet=True,
    ),
    Part(
        "planted-writer",
        "explore finds two planted settings that a lost writer shows",
        (Selection("planted", minutes=76, only=("[lasting-sessions]", "[wan-timeouts]")),),
        quiet=True,
    ),
    Part(
        "planted-others",
        "explore finds planted settings of RabbitMQ and keystone",
        (Selection("planted", minutes=104, only=("[ignored-partition]", "[long-cache]")),),
        quiet=True,
    ),
    Part(
        "planted-hidden",
        "explore finds one planted setting among twenty; it reduces and merges",
        (Selection("planted", minutes=50, only=("is_hidden",)), Selection("search", minutes=15)),
        quiet=True,
    ),
    Part(
        "imports",
        "clouds from three deployers' files; lost casts; what explore found",
        (Selection("imported", minutes=12), Selection("lost_casts", minutes=13), Selection("weaknesses", minutes=6)),
    ),
    Part(
        "alarms-collapsed",
        "no false alarm with Pacemaker",
        (Selection("false_alarms", minutes=55, without=("[keepalived]",)),),
        quiet=True,
    ),
    Part(
        "alarms-keepalived",
        "no false alarm with keepalived",
        (Selection("false_alarms", minutes=55, only=("[keepalived]",)),),
        quiet=True,
    ),
    Part(
        "architectures",
        "reboots and an instance on every architecture",
        (
            Selection("architectures", minutes=9, long_only=True),
            Selection("reboots", minutes=35),
            Selection("service_sets", minutes=31),
        ),
        quiet=True,
    ),
    Part(
        "instances",
        "migration, evacuation, tempest's smoke tests",
        (Selection("lost_compute", minutes=65),),
        quiet=True,
    ),
    Part(
        "services",
        "every service, other projects' clients",
        (
            Selection("services", minutes=25),
            Selection("clients", minutes=25),
        ),
        quiet=True,
    ),
    Part(
        "ceph",
        "Ceph's faults and rebuilds",
        (Selection("ceph", minutes=45, without=_WHOLE_TEMPEST),),
        quiet=True,
    ),
    Part(
        "ceph-tempest",
        "tempest's API and interoperability tests",
        (Selection("ceph", minutes=50, only=_WHOLE_TEMPEST),),
        quiet=True,
    ),
    Part(
        "ceph-vms",
        "Ceph in emulated VMs",
        (Selection("ceph_vms", minutes=57),),
        quiet=True,
    ),
    Part(
        "nested-kvm",
        "an instance on the KVM of an emulated compute",
        (Selection("nested_kvm", minutes=35),),
        quiet=True,
    ),
    Part(
        "vms",
        "emulated VMs, here and on a remote hypervisor; guests",
        (
            Selection("emulated", minutes=20),
            Selection("remote_uri", minutes=20),
            Selection("guest", minutes=5),
            Selection("image_boot", minutes=3, long_only=True),
            Selection("guest_hardware", minutes=5),
        ),
        quiet=True,
    ),
    Part(
        "hosts-faults",
        "three lab hosts: lost and cut off",
        (Selection("hosts_cloud", minutes=70, without=_HOSTS_LIFE, borrows=("down_with_a_host_absent",)),),
        quiet=True,
    ),
    Part(
        "hosts-life",
        "three lab hosts: replace, stop, plain Pulumi",
        (Selection("hosts_cloud", minutes=65, only=_HOSTS_LIFE, borrows=("it_comes_up_verified",)),),
        builds=(_PULUMI_CLI,),
        quiet=True,
    ),
    Part(
        "stock-host",
        "single nodes on the stock host, also as one of three hosts",
        (
            Selection("stock_host", minutes=12),
            Selection("stock_export", minutes=10),
            Selection("hosts", minutes=30),
        ),
        builds=(_PULUMI_CLI, _STOCK_HOST),
        quiet=True,
    ),
    Part(
        "stock-cloud",
        "whole clouds on the stock host",
        (Selection("stock_cloud", minutes=66),),
        builds=(_STOCK_HOST,),
        quiet=True,
    ),
    Part(
        "stock-pulumi",
        "the manual's Pulumi commands on the stock host",
        (Selection("stock_pulumi", minutes=52),),
        builds=(_PULUMI_CLI, _STOCK_HOST),
        quiet=True,
    ),
)


def named(names: Sequence[str]) -> tuple[Part, ...]:
    """Raises RefusedError for an unknown name."""
    known_names = [part.name for part in PARTS]
    for name in names:
        if name not in known_names:
            raise RefusedError(f"--part {name!r}: there are {', '.join(known_names)}")
    return tuple(part for part in PARTS if part.name in names)
