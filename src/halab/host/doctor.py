"""The examination of a host: each check is data, with what was seen and how to fix it."""

from __future__ import annotations

import ctypes
import os
import re
import shutil
import time
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from enum import StrEnum
from pathlib import Path

from halab import children, tools
from halab.host import pins, pulumi_cli
from halab.host.budget import RESERVE
from halab.host.capacity import existing
from halab.host.machine import meminfo, memory_limit, thread_limit
from halab.host.packages import own_tools
from halab.host.packages.install import exists, find, qemu_version
from halab.host.packages.requirements import (
    QEMU_MINIMUM,
    QEMU_TESTED,
    Need,
    Release,
    Requirement,
    missing,
    release_of,
    wanted,
)
from halab.host.probe import virt_type

INSTALL = "./halab doctor --install"
OWN_TOOLS = Requirement("halab's tools", "they have libvirt, QEMU and the image builder", (), ())
#: MiB for a stack's checkpoint, its backup and its logs.
_STATE = 16
#: With fewer than the second gRPC itself may not start, and says so in its own words or not at all.
_THREADS, _FEWEST_THREADS = 1024, 64


class Verdict(StrEnum):
    OK = "ok"
    WARN = "warn"
    FAIL = "fail"


@dataclass(frozen=True, slots=True)
class Check:
    """One finding. `fix` is empty when there is nothing to do."""

    name: str
    verdict: Verdict
    seen: str
    fix: str = ""
    #: Whether `--overcommit` lets a lab host pass in spite of this failure.
    yields_to_overcommit: bool = False


@dataclass(frozen=True, slots=True)
class Demand:
    """What a stack asks of its host."""

    #: MiB for all its nodes.
    memory: int
    #: GiB in the folder `disks`.
    disk: int
    #: The groups of packages.
    needs: tuple[Need, ...]
    #: The folder of all stacks.
    state: Path
    #: The folder of the nodes' disks.
    disks: Path


def release() -> Release | None:
    """This host's release, None when halab does not install packages on it."""
    return release_of(tools.os_release())


def examine(demand: Demand) -> list[Check]:
    """Every check of this host, in the order a reader wants them. Nothing is changed; the KVM probe boots a guest."""
    system = judge_system(tools.os_release())
    makes_namespaces = Need.EMBEDDED in demand.needs
    found: list[Check | None] = [system, _privilege(needs_root=makes_namespaces)]
    if tools.in_use():
        found.append(judge_tools(own_tools.versions()))
    else:
        requirements = wanted(demand.needs)
        versions = _versions(requirements)
        found += [_requirement(one, versions) for one in requirements]
    if exists("qemu-system-x86_64"):
        kvm = virt_type(demand.state)
        found += [_qemu(qemu_version(), kvm.kvm), _kvm(kvm.kvm, f"{kvm.how}: {kvm.seen}")]
    if makes_namespaces and (exists("ip") or not tools.in_use()):
        found.append(_namespaces())
    found.append(judge_memory(demand.memory, meminfo("MemTotal"), meminfo("MemAvailable")))
    found += [_cgroup_memory(demand.memory), _cores(), _disk(demand)]
    found += [threads(), _state(demand.state), _clock(), _pulumi()]
    return [one for one in found if one is not None]


def failed(checks: Iterable[Check]) -> list[Check]:
    return [one for one in checks if one.verdict is Verdict.FAIL]


def lacks(chosen: Sequence[Need]) -> list[Requirement]:
    """The requirements this host does not meet but could, an old QEMU among them."""
    if tools.in_use():
        return [] if own_tools.versions() else [OWN_TOOLS]
    host = release()
    lacking = [one for one in missing(exists, chosen) if host is None or one.packages_on(host)]
    version = qemu_version()
    if version and version < QEMU_MINIMUM:
        lacking += [one for one in wanted(chosen) if one.name in {"qemu", "qemu-img"} and one not in lacking]
    return lacking


def how_to_get(requirement: Requirement, host: Release | None, root: bool) -> str:
    """What to type, or to ask the admin for."""
    if host is None:
        return f"install this system's equivalent of {' or '.join(requirement.packages)}"
    packages = " ".join(requirement.packages_on(host))
    archive = " from backports" if host in requirement.backports else ""
    return f"{INSTALL} (package {packages}{archive})" if root else f"ask the admin for package {packages}{archive}"


def judge_system(os_release: str) -> Check:
    """Debian and its relatives run halab with their own packages, and all other systems with halab's tools."""
    if host := release_of(os_release):
        return Check("system", Verdict.OK, host.value)
    if tools.is_like_debian(os_release):
        seen = "not Debian 12, Debian 13 or Ubuntu 24.04"
        return Check("system", Verdict.WARN, seen, "install the packages named below by hand")
    named = re.search(r"^PRETTY_NAME=[\"']?([^\"'\n]+)", os_release, re.MULTILINE)
    return Check("system", Verdict.OK, f"{named[1] if named else 'Linux'}, on which halab brings its own tools")


def judge_tools(versions: Mapping[str, str]) -> Check:
    """`versions` are those of the packages in halab's tree of tools."""
    if not versions:
        return Check(OWN_TOOLS.name, Verdict.FAIL, f"not set up; {OWN_TOOLS.why}", f"{INSTALL} as root")
    libvirt = versions["libvirt-daemon"]
    qemu = versions["qemu-system-x86"]
    return Check(OWN_TOOLS.name, Verdict.OK, f"{tools.folder()} (libvirt {libvirt}, QEMU {qemu})")


def _privilege(*, needs_root: bool) -> Check:
    if os.geteuid() == 0:
        return Check("privilege", Verdict.OK, "root")
    if needs_root:
        return Check(
            "privilege",
            Verdict.FAIL,
            "not root, and no system libvirtd answers",
            "run as root, or ask the admin for libvirt-daemon-system and the group libvirt (docs/guides/pulumi.md)",
        )
    return Check(
        "privilege", Verdict.OK, "not root: snapshots, console logs and the repair of deleted bridges are unavailable"
    )


def _requirement(requirement: Requirement, versions: Mapping[str, str]) -> Check:
    path = next(filter(None, (find(one) for one in requirement.anyof)), None)
    if path is not None:
        told = ", ".join(sorted({versions[package] for package in _packages(requirement) if package in versions}))
        return Check(requirement.name, Verdict.OK, f"{path} ({told})" if told else path)
    seen = f"not found; {requirement.why}"
    verdict = Verdict.WARN if requirement.optional else Verdict.FAIL
    return Check(requirement.name, verdict, seen, how_to_get(requirement, release(), os.geteuid() == 0))


def _packages(requirement: Requirement) -> tuple[str, ...]:
    host = release()
    return requirement.packages_on(host) if host else requirement.packages


def _versions(requirements: Iterable[Requirement]) -> dict[str, str]:
    """Installed packages of these requirements with their versions; empty where dpkg does not rule."""
    names = sorted({package for one in requirements for package in _packages(one)})
    command = ["dpkg-query", "--show", "--showformat", "${db:Status-Abbrev} ${Package} ${Version}\\n", *names]
    done = children.ask(command)
    fields = (line.split() for line in done.stdout.splitlines())
    return {one[1]: one[2] for one in fields if len(one) == 3 and one[0] == "ii"}


def _qemu(version: tuple[int, ...], kvm: bool) -> Check:
    seen = ".".join(map(str, version)) or "qemu-system-x86_64 does not report its version"
    if version >= QEMU_TESTED or (kvm and version >= QEMU_MINIMUM):
        return Check("qemu version", Verdict.OK, seen)
    if version >= QEMU_MINIMUM:
        return Check("qemu version", Verdict.WARN, f"{seen}: emulation is tested only with {QEMU_TESTED[0]}")
    if kvm:
        return Check("qemu version", Verdict.WARN, f"{seen}: halab is tested only with {QEMU_TESTED[0]}", INSTALL)
    return Check("qemu version", Verdict.FAIL, f"{seen}: its software emulation crashes guests", INSTALL)


def _kvm(usable: bool, seen: str) -> Check:
    if usable:
        return Check("KVM", Verdict.OK, seen)
    if not Path("/dev/kvm").exists():
        fix = "none needed; with virtualization switched on in the firmware, VMs run much faster"
    elif not os.access("/dev/kvm", os.R_OK | os.W_OK):
        fix = "join the group of /dev/kvm (usually kvm) and log in again"
    else:
        fix = "none needed; nodes are containers or emulated VMs"
    return Check("KVM", Verdict.WARN, seen, fix)


def _namespaces() -> Check:
    """Whether namespaces, a bridge and a tap device can be made: tried, in namespaces that end with the trial."""
    if os.geteuid() != 0:
        return Check("namespaces", Verdict.FAIL, "not root", "run as root, or use a system libvirtd")
    trial = (
        "ip link add name halab-trial type bridge && ip tuntap add dev halab-tap mode tap && "
        "ip link set halab-tap master halab-trial && mount -n -t sysfs sysfs /sys && mount -n -t tmpfs tmpfs /run"
    )
    command = ["unshare", "--net", "--mount", "--propagation", "slave", "--", "sh", "-c", trial]
    done = children.ask(command)
    if done.returncode == 0:
        return Check("namespaces", Verdict.OK, "network and mount namespace, bridge, tap")
    seen = " ".join(done.stderr.split())[:200]
    return Check(
        "namespaces",
        Verdict.FAIL,
        seen,
        "in a container: start it privileged (CAP_SYS_ADMIN, CAP_NET_ADMIN); else: modprobe bridge tun",
    )


def judge_memory(asked: int, total: int, available: int) -> Check:
    """All in MiB; `asked`: what the stack's VMs take together at most."""
    seen = f"{total} MiB, {available} available; the stack's nodes need up to {asked}"
    if total < asked + RESERVE:
        return Check("memory", Verdict.FAIL, seen, f"{asked + RESERVE - total} MiB short: use smaller or fewer nodes")
    if available < asked:
        return Check("memory", Verdict.WARN, seen, "stop other programs or stacks, or the host will swap")
    return Check("memory", Verdict.OK, seen)


def _cgroup_memory(asked: int) -> Check | None:
    """The limit of the control group we are in, where there is one."""
    if (limit := memory_limit()) is None:
        return None
    amount, name = limit
    seen = f"memory limited to {amount} MiB by {name}"
    if amount < asked + RESERVE:
        return Check("cgroup", Verdict.FAIL, seen, f"raise it to {asked + RESERVE} MiB")
    return Check("cgroup", Verdict.OK, seen)


def threads() -> Check | None:
    """None where there are enough. An engine has two for each resource that is under way."""
    if (limit := thread_limit()) is None or limit[0] >= _THREADS:
        return None
    verdict = Verdict.FAIL if limit[0] < _FEWEST_THREADS else Verdict.WARN
    return Check("threads", verdict, f"threads limited to {limit[0]} by {limit[1]}", f"raise the limit to {_THREADS}")


def _cores() -> Check:
    cores = len(os.sched_getaffinity(0))
    if cores >= 2:
        return Check("cores", Verdict.OK, str(cores))
    return Check("cores", Verdict.WARN, "1", "expect timeouts; give the host two cores or more")


def _disk(demand: Demand) -> Check:
    folder = existing(demand.disks)
    free = shutil.disk_usage(folder).free >> 30
    seen = f"{free} GiB free at {folder}; {demand.disk} GiB are needed"
    if free < demand.disk:
        fix = (
            ", or set HALAB_STATE to a folder on a larger file system"
            if demand.disks.is_relative_to(demand.state)
            else ""
        )
        return Check("disk", Verdict.FAIL, seen, f"make room{fix}")
    return Check("disk", Verdict.OK, seen)


def _state(state: Path) -> Check | None:
    """It may be on another file system than the disks."""
    if (free := shutil.disk_usage(existing(state)).free >> 20) >= _STATE:
        return None
    return Check(
        "state", Verdict.FAIL, f"{free} MiB free at {state}; {_STATE} MiB are needed", "make room, or set HALAB_STATE"
    )


def _clock() -> Check:
    """Certificates and tokens are only as valid as the clock; guests take the time from the host."""
    now = time.time()
    newest = Path(__file__).stat().st_mtime
    seen = time.strftime("%Y-%m-%d %H:%M:%S UTC", time.gmtime(now))
    if now < newest - 86400:
        return Check("clock", Verdict.FAIL, f"{seen}, before this copy of halab was written", "set the clock")
    if not _synchronised():
        return Check(
            "clock", Verdict.WARN, f"{seen}, not synchronised", "none needed for a single host; otherwise run chrony"
        )
    return Check("clock", Verdict.OK, seen)


def _synchronised() -> bool:
    """adjtimex(2) with modes 0 only reads; it returns TIME_ERROR (5) while the clock is not synchronised."""
    return int(ctypes.CDLL(None).adjtimex(ctypes.create_string_buffer(512))) != 5


def _pulumi() -> Check:
    lacking = pulumi_cli.lacking()
    if not lacking:
        plugins = ", ".join(f"{name} {version}" for name, version in pins.PLUGINS.items())
        return Check("pulumi", Verdict.OK, f"{pulumi_cli.cli()} with {plugins}")
    return Check(
        "pulumi",
        Verdict.OK,
        f"{'; '.join(lacking)}: the embedded engine is used",
        f"none needed; {INSTALL} offers pulumi {pins.CLI} where the internet can be reached",
    )
