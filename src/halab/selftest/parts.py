"""The parts of `./halab test --long`. Each runs alone, in about an hour. A test names its part in its marker `long`."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from halab.errors import RefusedError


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
    #: An estimate for two cores and a full cache. A run's durations give a better one.
    minutes: int
    #: Those that have its tests.
    tiers: tuple[str, ...] = ("lab",)
    builds: tuple[Build, ...] = ()
    #: Whether its tests judge by the real clock or fill the machine, so that it runs one cloud at a time.
    quiet: bool = False


_PULUMI_CLI = Build("the Pulumi CLI with Go", "tests.engine.cli.build", minutes=10)
_STOCK_HOST = Build("a Debian 13 host", "tests.stock.host", minutes=5)

PARTS = (
    Part(
        "engine",
        "both engines, crashes, large previews, a system libvirtd",
        minutes=62,
        tiers=("engine", "lab"),
        builds=(_PULUMI_CLI,),
    ),
    Part("pulumi", "clouds under the Pulumi CLI, egress, an upgrade", minutes=58, builds=(_PULUMI_CLI,), quiet=True),
    Part("api", "the Python API, its example, exports, mirrors, a bare host", minutes=54),
    Part("tutorial", "the tutorial's commands, taken from its page", minutes=18, quiet=True),
    Part("incidents", "the default cloud's life, incidents, outages", minutes=61),
    Part("changes", "own changes, timer profiles, an edited stack", minutes=53, builds=(_PULUMI_CLI,), quiet=True),
    Part("releases", "each newer OpenStack: verified, tempest, own code", minutes=85, quiet=True),
    Part("code", "code from git with its libraries, also under plain Pulumi", minutes=14, builds=(_PULUMI_CLI,)),
    Part(
        "upgrades",
        "upgrades of OpenStack: measured, killed, under a fault, failing",
        minutes=62,
        builds=(_PULUMI_CLI,),
        quiet=True,
    ),
    Part("upgrade-instances", "an upgrade with instances, with and without nova's RPC pin", minutes=75, quiet=True),
    Part("upgrade-removal", "both upgrades after a compute was removed", minutes=12),
    Part("faults", "the catalog's faults, RabbitMQ's members, health on a user's way", minutes=92),
    Part("hung", "hung members, against a lost node", minutes=45, quiet=True),
    Part("cut", "blocked ports and cut links, against a lost node; freezes", minutes=80, quiet=True),
    Part("tenants", "instances, new servers and volumes while controllers fail", minutes=50, quiet=True),
    Part("measurement", "calibration, and compare's verdicts on worse and equal clouds", minutes=66, quiet=True),
    Part("soak", "fifty random faults", minutes=60, quiet=True),
    Part("planted-galera", "explore finds two planted settings of Galera", minutes=100, quiet=True),
    Part("planted-writer", "explore finds two planted settings that a lost writer shows", minutes=76, quiet=True),
    Part("planted-others", "explore finds planted settings of RabbitMQ and keystone", minutes=104, quiet=True),
    Part(
        "planted-hidden",
        "explore finds one planted setting among twenty; it reduces and merges",
        minutes=65,
        quiet=True,
    ),
    Part("imports", "clouds from imported files; lost casts; what explore found", minutes=31),
    Part("alarms-collapsed", "no false alarm with Pacemaker", minutes=55, quiet=True),
    Part("alarms-keepalived", "no false alarm with keepalived", minutes=55, quiet=True),
    Part("architectures", "reboots and an instance on every architecture", minutes=75, quiet=True),
    Part("instances", "migration, evacuation, tempest's smoke tests", minutes=65, quiet=True),
    Part("day-two", "computes with servers are removed and rebuilt", minutes=30, builds=(_PULUMI_CLI,), quiet=True),
    Part("data-plane", "reported incidents, a busy cloud's health, a lost gateway", minutes=40, quiet=True),
    Part("reset", "twenty rounds of tenants and a reset on instances", minutes=58, quiet=True),
    Part("reset-others", "resets on Ceph, with every service, and on 2026.2", minutes=35, quiet=True),
    Part("compact", "resets that are killed, refused or restored; three clouds side by side", minutes=13, quiet=True),
    Part("reset-vms", "a reset and volume snapshots on NFS, in emulated VMs", minutes=20, quiet=True),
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
    Part("services", "every service, other projects' clients", minutes=50, quiet=True),
    Part("ceph", "Ceph's faults and rebuilds", minutes=45, quiet=True),
    Part("ceph-tempest", "tempest's API and interoperability tests", minutes=50, quiet=True),
    Part("ceph-vms", "Ceph in emulated VMs", minutes=57, quiet=True),
    Part("nested-kvm", "an instance on the KVM of an emulated compute", minutes=35, quiet=True),
    Part("vms", "emulated VMs, here and on a remote hypervisor; guests", minutes=53, quiet=True),
    Part("hosts-faults", "three lab hosts: lost and cut off", minutes=70, quiet=True),
    Part("hosts-life", "three lab hosts: replace, stop, plain Pulumi", minutes=65, builds=(_PULUMI_CLI,), quiet=True),
    Part(
        "stock-host",
        "single nodes on the stock host, also as one of three hosts",
        minutes=52,
        builds=(_PULUMI_CLI, _STOCK_HOST),
        quiet=True,
    ),
    Part("stock-cloud", "whole clouds on the stock host", minutes=66, builds=(_STOCK_HOST,), quiet=True),
    Part("stock-kvm", "a container's instance on the stock host's KVM", minutes=45, builds=(_STOCK_HOST,), quiet=True),
    Part(
        "stock-pulumi",
        "the manual's Pulumi commands on the stock host",
        minutes=52,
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
