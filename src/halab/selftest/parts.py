"""The parts of `./halab test --long`, and the benchmarks. A test names its part in its marker `long`."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from halab.errors import RefusedError

#: The folder of tests/ that has the benchmarks. It is no tier, so no level runs it.
BENCHMARK_FOLDER = "benchmarks"


@dataclass(frozen=True, slots=True)
class Build:
    """What takes too long to be built within a test's timeout. Images are built by the first test that uses them."""

    makes: str
    module: str
    minutes: int


@dataclass(frozen=True, slots=True)
class Part:
    name: str
    runs: str
    #: On two cores, with a full cache.
    minutes: int
    #: Those that have its tests.
    tiers: tuple[str, ...] = ("lab",)
    builds: tuple[Build, ...] = ()
    #: Whether its tests judge by the real clock or fill the machine, so that it runs one cloud at a time.
    quiet: bool = False
    #: Whether a whole run that passed has taken these minutes. Otherwise they are an estimate.
    is_measured: bool = False


def _benchmark(name: str, measures: str, minutes: int, builds: tuple[Build, ...] = ()) -> Part:
    return Part(name, measures, minutes, tiers=(BENCHMARK_FOLDER,), builds=builds, quiet=True)


_PULUMI_CLI = Build("the Pulumi CLI with Go", "tests.engine.cli.build", minutes=10)
_STOCK_HOST = Build("a Debian 13 host", "tests.stock.host", minutes=5)

PARTS = (
    Part(
        "engine",
        "both engines, crashes, a system libvirtd",
        minutes=30,
        tiers=("engine", "lab"),
        builds=(_PULUMI_CLI,),
    ),
    Part("pulumi", "clouds under the Pulumi CLI, egress, an earlier halab's cloud", minutes=35, builds=(_PULUMI_CLI,)),
    Part("api", "the Python API, its example, exports, mirrors, a bare host", minutes=30),
    Part("tutorial", "the tutorial's commands, taken from its page", minutes=13, quiet=True, is_measured=True),
    Part("incidents", "the default cloud's life, incidents, outages", minutes=30),
    Part("changes", "own changes, timer profiles, an edited stack", minutes=30, builds=(_PULUMI_CLI,), quiet=True),
    Part("releases", "each newer OpenStack: verified, tempest, own code, a reset", minutes=45, quiet=True),
    Part("code", "code from git with its libraries, also under plain Pulumi", minutes=14, builds=(_PULUMI_CLI,)),
    Part(
        "upgrades",
        "both upgrades of OpenStack: measured, killed, under a fault, failing",
        minutes=30,
        builds=(_PULUMI_CLI,),
        quiet=True,
    ),
    Part(
        "upgrade-instances",
        "upgrades with instances: with and without nova's RPC pin, and after a compute was removed",
        minutes=50,
        quiet=True,
    ),
    Part("faults", "the catalog's faults, RabbitMQ's members, health on a user's way", minutes=55),
    Part("half-dead", "cut links, blocked ports, Redis; no false alarm", minutes=30, quiet=True),
    Part("measures", "the measures against known harm; a campaign of compare", minutes=6, quiet=True, is_measured=True),
    Part("explore", "explore finds a planted setting; it reduces and merges findings", minutes=25, quiet=True),
    Part("imports", "clouds from imported files; lost casts; what explore found", minutes=21, is_measured=True),
    Part("architectures", "a lost node, reboots and an instance on every architecture", minutes=52, quiet=True),
    Part("instances", "migration, evacuation, tempest's smoke tests", minutes=60, quiet=True),
    Part("tenants", "reported incidents, resets, and tenants' requests while controllers fail", minutes=35, quiet=True),
    Part("day-two", "computes with servers are removed and rebuilt", minutes=30, builds=(_PULUMI_CLI,), quiet=True),
    Part(
        "compact",
        "resets that are killed, refused or restored; three clouds side by side",
        minutes=12,
        quiet=True,
        is_measured=True,
    ),
    Part("guests", "a Debian guest with cloud-init, under plain Pulumi", minutes=10, builds=(_PULUMI_CLI,), quiet=True),
    Part(
        "extensions",
        "designate from an installed package and under plain Pulumi; a fault of ten lines",
        minutes=32,
        builds=(_PULUMI_CLI,),
        quiet=True,
    ),
    Part(
        "foreign-host",
        "a host that is not Debian, from an empty cache: the README, the wheel, VMs, a further lab host",
        minutes=46,
        builds=(_PULUMI_CLI,),
        quiet=True,
    ),
    Part(
        "services", "every service, a reset of them, other projects' clients", minutes=25, quiet=True, is_measured=True
    ),
    Part("ceph", "Ceph's faults, rebuilds and resets", minutes=40, quiet=True),
    Part("ceph-tempest", "tempest's API and interoperability tests on Ceph", minutes=50, quiet=True),
    Part("ceph-vms", "Ceph in emulated VMs", minutes=40, quiet=True),
    Part("nested-kvm", "compact in emulated VMs: nested KVM, a reset and snapshots on NFS", minutes=30, quiet=True),
    Part("vms", "a cloud of emulated VMs and its faults; guests", minutes=30, quiet=True),
    Part(
        "hosts",
        "three lab hosts: plain Pulumi, a lost host, a host that is cut off, replace, stop",
        minutes=95,
        builds=(_PULUMI_CLI,),
        quiet=True,
    ),
    Part(
        "stock-host",
        "the stock host: single nodes, SELinux, a cloud of containers, one of three hosts",
        minutes=45,
        builds=(_PULUMI_CLI, _STOCK_HOST),
    ),
    Part("stock-kvm", "a container's instance on the stock host's KVM", minutes=45, builds=(_STOCK_HOST,), quiet=True),
    Part(
        "stock-pulumi",
        "a cloud on KVM on the stock host, by the manual's Pulumi commands",
        minutes=52,
        builds=(_PULUMI_CLI, _STOCK_HOST),
        quiet=True,
    ),
)

#: They measure a figure or a rate, and fail if it misses its aim. A short test in a part has the mechanism of each.
BENCHMARKS = (
    _benchmark("previews", "what large clouds' previews and an unchanged up cost", minutes=9, builds=(_PULUMI_CLI,)),
    _benchmark("hung", "hung members, against a lost node", minutes=45),
    _benchmark("cut", "blocked ports and cut links, against a lost node; freezes", minutes=70),
    _benchmark("measurement", "calibration, and compare's verdicts on worse and equal clouds", minutes=60),
    _benchmark("soak", "fifty random faults", minutes=60),
    _benchmark("alarms-collapsed", "false alarms with Pacemaker", minutes=42),
    _benchmark("alarms-keepalived", "false alarms with keepalived", minutes=42),
    _benchmark("data-plane", "a lost gateway, compute or controller; a busy cloud's health", minutes=45),
    _benchmark("reset", "twenty rounds of tenants and a reset on instances", minutes=58),
    _benchmark("planted-galera", "explore finds two planted settings of Galera", minutes=100),
    _benchmark("planted-writer", "explore finds two planted settings that a lost writer shows", minutes=76),
    _benchmark("planted-others", "explore finds planted settings of RabbitMQ and keystone", minutes=104),
    _benchmark("planted-hidden", "explore finds one planted setting among twenty", minutes=45),
)

#: Released names, and the parts that have their tests.
_MERGED = {"hosts-faults": "hosts", "hosts-life": "hosts", "stock-cloud": "stock-host"}


def named(names: Sequence[str]) -> tuple[Part, ...]:
    """Parts and benchmarks. Raises RefusedError for an unknown name."""
    known = {part.name: part for part in (*PARTS, *BENCHMARKS)}
    wanted = [_MERGED.get(name, name) for name in names]
    for name in wanted:
        if name not in known:
            raise RefusedError(f"--part {name!r}: there are {', '.join(known)}")
    return tuple(known[name] for name in dict.fromkeys(wanted))
