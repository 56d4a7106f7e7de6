"""The examination of a host: each check is data, with what was seen and how to fix it."""

from __future__ import annotations

import ctypes
import os
import platform
import shutil
import time
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from enum import StrEnum
from pathlib import Path

from halab import debug, tools
from halab.host import pins, pulumi_cli
from halab.host.budget import RESERVE
from halab.host.capacity import existing
from halab.host.equipment import kernel, own_tools, qemu
from halab.host.machine import meminfo, memory_limit, thread_limit
from halab.host.probe import virt_type

INSTALL = "./halab doctor --install"
OWN_TOOLS = "halab's tools"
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
    #: Whether it runs on the embedded hypervisor.
    is_embedded: bool
    #: The QEMU that runs its VMs on this machine.
    qemu: Path
    #: The folder of all stacks.
    state: Path
    #: The folder of the nodes' disks.
    disks: Path


def examine(demand: Demand) -> list[Check]:
    """Every check of this host, in the order a reader wants them. Nothing is changed; the KVM probe boots a guest."""
    found: list[Check | None] = [_system(), _privilege(needs_root=demand.is_embedded)]
    found.append(judge_tools(own_tools.versions()))
    if tools.are_made():
        kvm = virt_type(demand.state)
        if demand.qemu.exists():
            found.append(_qemu(qemu.numbers(qemu.version(demand.qemu)), kvm.kvm))
        found.append(_kvm(kvm.kvm, f"{kvm.how}: {kvm.seen}"))
    if demand.is_embedded:
        found += _features(kernel.required(), Verdict.FAIL)
    found.append(judge_memory(demand.memory, meminfo("MemTotal"), meminfo("MemAvailable")))
    found += [_cgroup_memory(demand.memory), _cores(), _disk(demand)]
    found += [threads(), _state(demand.state), _clock(), _pulumi()]
    return [one for one in found if one is not None]


def failed(checks: Iterable[Check]) -> list[Check]:
    return [one for one in checks if one.verdict is Verdict.FAIL]


def optional_features() -> list[Check]:
    """A check for each feature of the kernel that only some stacks or commands need."""
    return _features(kernel.OPTIONAL, Verdict.WARN)


def _features(features: Iterable[kernel.Feature], otherwise: Verdict) -> list[Check]:
    if os.geteuid() != 0 or not tools.are_made():
        return []
    return [judge_feature(feature, otherwise) for feature in features]


def judge_feature(feature: kernel.Feature, otherwise: Verdict) -> Check:
    """Try the feature. `otherwise` is the verdict if the kernel lacks it."""
    failure = feature.failure()
    if not failure:
        return Check(feature.name, Verdict.OK, feature.makes)
    fix = f"modprobe -a {feature.modules}; in a container, start it privileged"
    return Check(feature.name, otherwise, f"{failure}; that rules out {feature.rules_out}", fix)


def _system() -> Check:
    """The distribution's name decides nothing."""
    name = "Linux"
    with debug.ignoring(OSError, UnicodeError):
        name = platform.freedesktop_os_release()["PRETTY_NAME"]
    seen = f"{name}, kernel {platform.release()}"
    if platform.machine() != "x86_64":
        return Check("system", Verdict.FAIL, f"{seen}, on {platform.machine()}", "use an x86-64 host")
    return Check("system", Verdict.OK, seen)


def judge_tools(versions: Mapping[str, str]) -> Check:
    """`versions` are those of the packages in halab's tree of tools."""
    if not versions:
        return Check(OWN_TOOLS, Verdict.FAIL, "not set up; they have libvirt, QEMU and the image builder", INSTALL)
    libvirt = versions["libvirt-daemon"]
    emulator = versions["qemu-system-x86"]
    return Check(OWN_TOOLS, Verdict.OK, f"{tools.folder()} (libvirt {libvirt}, QEMU {emulator})")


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


def _qemu(version: tuple[int, ...], kvm: bool) -> Check:
    seen = ".".join(map(str, version)) or "qemu-system-x86_64 does not report its version"
    if version >= qemu.TESTED or (kvm and version >= qemu.OLDEST):
        return Check("qemu version", Verdict.OK, seen)
    if version >= qemu.OLDEST:
        return Check("qemu version", Verdict.WARN, f"{seen}: emulation is tested only with {qemu.TESTED[0]}")
    fix = "upgrade the host's QEMU, or set hypervisor.uri: embedded"
    if kvm:
        return Check("qemu version", Verdict.WARN, f"{seen}: halab is tested only with {qemu.TESTED[0]}", fix)
    return Check("qemu version", Verdict.FAIL, f"{seen}: its software emulation crashes guests", fix)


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
