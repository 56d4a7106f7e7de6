"""A stack's own hypervisor: libvirtd, virtlogd and fence_virtd in namespaces of the stack's own."""

from __future__ import annotations

import fcntl
import json
import os
import shutil
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from halab import children, debug
from halab.backend.hypervisor import host_link
from halab.backend.hypervisor.daemons import START_LIMIT, answers, lay_out, qemu_gid, start_daemon
from halab.backend.hypervisor.egress import Egress
from halab.backend.hypervisor.fence import Fence, FenceConfig
from halab.backend.hypervisor.leftovers import drop_groups, files, mounts
from halab.backend.hypervisor.links import delete_unnoted_bridges, links
from halab.backend.hypervisor.namespaces import (
    hold,
    in_network,
    inside,
    move_thread,
    tail,
)
from halab.backend.hypervisor.paths import HypervisorError, Paths
from halab.host import apparmor, freezer
from halab.host.probe import virt_type
from halab.host.processes import Process, end, namespace_processes, stack_processes
from halab.host.waiting import wait_for

_RECORD = "namespaces.json"
_HUNG = 10.0
LEARN_LIMIT = 60.0
"""Seconds for a QEMU to say what it can do: two alone."""
_LEARN_TRIES = 3
_NO_MACHINE = "none,accel="


class Hypervisor:
    """The embedded hypervisor of one stack. As root; every method may be called at any time, by any process."""

    def __init__(
        self, stack: str, state: Path | None = None, kvm: bool | None = None, *, containers: bool = False
    ) -> None:
        """Nothing is started. `state`: the folder of all stacks, default `state_folder()`; `kvm`: whether VMs may use
        KVM, by default as its VMs do, or as `halab.host.probe` finds; `containers`: whether it is to have containers,
        which it then has until it is removed. Raises HypervisorError for a stack name that cannot be one.
        """
        self.paths = Paths.of(stack, state)
        self.kvm = kvm
        self._containers = containers

    @property
    def _driver(self) -> str:
        return "lxc" if self._containers else self.paths.driver

    @property
    def fence(self) -> Fence:
        return Fence(self.paths, f"{self._driver}:///system")

    @property
    def uri(self) -> str:
        """The libvirt URI of this stack, usable from outside its namespaces."""
        return self.paths.uri.replace(self.paths.driver, self._driver, 1)

    def start(self) -> None:
        """Make it run: heal what is dead, start what is missing, leave what runs.

        Returns when libvirtd answers. A fence_virtd that was configured is started again when it has died and its
        bridge is there: after a reboot of the host that is so only at a second `start`, with the networks started in
        between. A VM whose virtlogd was killed runs on; its console log ends there. Raises HypervisorError.
        """
        if os.geteuid() != 0:
            raise HypervisorError(
                f"the embedded hypervisor of stack {self.paths.stack} needs root: run as root, or use a system libvirtd"
            )
        with self._locked() as lock:
            self._end_orphans()
            self._forget_earlier_boot()
            lay_out(self.paths, containers=self._driver == "lxc")
            holder = self._held(lock)
            restarted = self._serve(holder, lock)
            if self.paths.driver == "qemu":
                self._learn()
            if self._fence_wanted(holder) and (restarted or not self.fence.listening()):
                self.fence.start(inside(holder))

    def leave_unconfined(self) -> None:
        """From the next start of libvirtd until the stack is removed, its VMs get no AppArmor profile.

        libvirt names a profile after the VM's UUID, and a fork's VMs have the original's UUIDs. Starting one would
        rewrite the original's profile, and stopping it would unload that profile.
        """
        self.paths.etc.mkdir(parents=True, exist_ok=True)
        self.paths.unconfined.touch()

    def start_fence(self, config: FenceConfig) -> None:
        """Write key and configuration, (re)start fence_virtd on the stack's bridge. Raises HypervisorError."""
        with self._locked():
            self.fence.configure(config)
            self.fence.start(inside(self.holder()))

    def stop_fence(self) -> None:
        """End fence_virtd and delete its key and configuration."""
        with self._locked():
            self.fence.remove()

    def unlink_host(self) -> None:
        """Delete the host link, if there is one."""
        if holder := _role(self.processes(), "holder"):
            host_link.disconnect(holder)

    def stop(self) -> list[str]:
        """End every process of the stack, its VMs too: with the last one the namespaces, mounts and bridges vanish.

        What is stored (domains, volumes, logs, the fence key) stays for the next start. Returns what is left after all.
        """
        with self._locked():
            return self._stop()

    def remove(self) -> list[str]:
        """`stop`, then delete everything the hypervisor kept: domains, networks, volumes, leases, keys, logs.

        Returns `leftovers()`: empty is the proof that nothing is left.
        """
        with self._locked():
            left = self._stop()
            if left:
                return left
            for folder in self.paths.folders:
                with debug.ignoring(FileNotFoundError):
                    shutil.rmtree(folder)
            (self.paths.root / _RECORD).unlink(missing_ok=True)
            with debug.ignoring(OSError):
                self.paths.root.rmdir()
            left = self.leftovers()
        if not left:
            self.paths.lock.unlink(missing_ok=True)
        return left

    def is_empty(self) -> bool:
        """Whether no domain, network or pool is defined."""
        others = (*self.paths.etc.glob("qemu/networks/*.xml"), *self.paths.etc.glob("storage/*.xml"))
        return not self.paths.domains() and not others

    def processes(self) -> list[Process]:
        return stack_processes(self.paths.run)

    def enter_thread(self) -> None:
        """Move the calling thread, and the threads that it starts later, into the stack's network namespace."""
        move_thread(self.holder())

    def inside(self) -> list[str]:
        """What to put before a command to run it in the stack's mount and network namespaces."""
        return inside(self.holder())

    def leftovers(self) -> list[str]:
        """What of the stack still exists on this host, a line each."""
        processes = self.processes()
        found = [f"process {one.pid} ({one.role})" for one in (*processes, *Egress(self.paths).processes())]
        netns = self._recorded_netns(processes)
        if netns is not None:
            mine = {one.pid for one in processes} | {os.getpid()}
            inhabitants = namespace_processes(netns)
            strangers = [one for one in inhabitants if one.pid not in mine]
            found += [f"process {one.pid} ({one.role}) in the network namespace" for one in strangers]
            if inhabitants and inhabitants[0].pid != os.getpid():
                found += [f"network namespace {netns}"]
                with debug.ignoring(HypervisorError):  # it may end meanwhile
                    found += [f"link {name}" for name in links(in_network(inhabitants[0])) if name != "lo"]
        if (policy := apparmor.namespace(self.paths.root)).exists():
            found.append(f"AppArmor namespace {policy}")
        return [*found, *mounts(self.paths), *files(self.paths)]

    def _stop(self) -> list[str]:
        processes = self.processes()
        netns = self._recorded_netns(processes)
        Egress(self.paths).stop()
        self.unlink_host()  # The kernel would delete it with the namespace, but only in the background.
        # libvirtd first, lest it note as a crash what is an end; then its VMs, the logs they write, the namespaces
        self.fence.stop()
        for process in _with_role(processes, ("lxc",)):
            freezer.release(process.pid)
        for roles, grace in ((("libvirtd",), 5.0), (("container",), 0.0), (("qemu",), 5.0), ((), 2.0)):
            left = end(lambda roles=roles: _with_role(self.processes(), roles), grace)  # type: ignore[misc]
            if left:
                return [f"process {one.pid} ({one.role}) does not exit" for one in left]
        if self.paths.driver == "lxc":
            drop_groups()
            apparmor.remove_namespace(self.paths.root)
        if self.paths.run.exists():
            shutil.rmtree(self.paths.run)
        (self.paths.root / _RECORD).unlink(missing_ok=True)
        if netns is None:
            return mounts(self.paths)
        strangers = [one for one in namespace_processes(netns) if one.pid != os.getpid()]
        return mounts(self.paths) + [
            f"process {one.pid} ({one.role}) still uses the stack's network namespace" for one in strangers
        ]

    def _held(self, lock: int) -> Process:
        """The holder, new when it was dead; its network namespace is that of whatever of the stack still lives."""
        holder = _role(self.processes(), "holder")
        if holder is None:
            kvm = self._needs_kvm() if self.kvm is None else self.kvm
            wait_for(lambda: self._hold(kvm, lock), 30.0, awaited="the stack's namespaces")
            wait_for(lambda: _role(self.processes(), "holder") is not None, 30.0, awaited="their holder")
            holder = self.holder()
        self._record(holder)
        return holder

    def _needs_kvm(self) -> bool:
        if definitions := self.paths.domains():
            return any("<domain type='kvm'" in file.read_text() for file in definitions)
        return self._driver == "qemu" and virt_type(self.paths.root.parent.parent).kvm

    def _hold(self, kvm: bool, lock: int) -> bool:
        """False when whose network namespace was to be shared has ended meanwhile."""
        neighbour = next(iter(_not_inside(self.processes())), None)
        if neighbour is None:
            self._forget_autostarts()
        try:
            hold(self.paths, neighbour, kvm=kvm, gid=qemu_gid(), lock=lock)
        except HypervisorError:
            if neighbour is None or neighbour.pid in {one.pid for one in self.processes()}:
                raise
            return False
        return True

    def holder(self) -> Process:
        holder = _role(self.processes(), "holder")
        if holder is None:
            raise HypervisorError(
                f"the hypervisor of stack {self.paths.stack} is not running: {tail(self.paths.log / 'namespace.log')}"
            )
        return holder

    def _serve(self, holder: Process, lock: int) -> bool:
        """virtlogd and libvirtd up and answering; True when libvirtd had to be started."""
        if self._driver == "qemu" and _role(self.processes(), "virtlogd") is None:
            start_daemon(self.paths, holder, "virtlogd", lock)
        libvirtd = _role(self.processes(), "libvirtd")
        if libvirtd is not None:
            if answers(self.paths.socket, _HUNG):
                return False
            self._end("libvirtd", grace=0.0)
        end(self._unnoted, grace=0.0)
        delete_unnoted_bridges(self.paths, holder)
        start_daemon(self.paths, holder, "libvirtd", lock)
        if not wait_for(lambda: answers(self.paths.socket, _HUNG), START_LIMIT, awaited="an answer of libvirtd"):
            raise HypervisorError(
                f"libvirtd of stack {self.paths.stack}: no answer on {self.paths.socket} in {START_LIMIT:.0f} s: "
                f"{tail(self.paths.log / 'libvirtd.log')}"
            )
        # libvirtd answers before it has looked for the VMs it noted: until then it calls the dead ones active
        if not wait_for(lambda: not self._noted_dead(), START_LIMIT, awaited="libvirtd to notice dead nodes"):
            raise HypervisorError(
                f"libvirtd of stack {self.paths.stack} still reports dead domains as running after "
                f"{START_LIMIT:.0f} s: {', '.join(self._noted_dead())}; "
                f"{tail(self.paths.log / 'libvirtd.log')}"
            )
        return True

    def _learn(self) -> None:
        """Have libvirtd ask QEMU what it can do, which it notes for all stacks of the host.

        A QEMU that is started for that sometimes never answers, and libvirtd would wait for it at the first VM, for
        good. Ended here, it is asked anew. A start that was killed may have left the question open.
        """
        for _ in range(_LEARN_TRIES):
            with debug.ignoring(subprocess.TimeoutExpired):
                children.ask(["virsh", "--quiet", "-c", self.uri, "domcapabilities"], timeout=LEARN_LIMIT)
                return
            end(self._asked, grace=0.0)
        raise HypervisorError(
            f"QEMU did not report its capabilities in {_LEARN_TRIES} attempts of {LEARN_LIMIT:.0f} s each: "
            f"{tail(self.paths.log / 'libvirtd.log')}"
        )

    def _asked(self) -> list[Process]:
        """The QEMUs that libvirtd started for a question, which have no machine."""
        return [one for one in self.processes() if any(part.startswith(_NO_MACHINE) for part in one.argv)]

    def _unnoted(self) -> list[Process]:
        """The QEMUs that a libvirtd started just before it was killed: the next one would never know of them."""
        notes = "".join(status.read_text() for status in (self.paths.run / "libvirt" / "qemu").glob("*.xml"))
        return [one for one in self.processes() if one.role.startswith("qemu") and f"pid='{one.pid}'" not in notes]

    def _noted_dead(self) -> list[str]:
        """The VMs in libvirt's notes on active ones (run/libvirt/qemu/<name>.xml) that have no process."""
        noted = {status.stem for status in (self.paths.run / "libvirt" / self.paths.driver).glob("*.xml")}
        return sorted(noted - {one.role.removeprefix(f"{self.paths.driver}:") for one in self.processes()})

    def _end(self, role: str, grace: float) -> None:
        if left := end(lambda: _with_role(self.processes(), (role,)), grace):
            raise HypervisorError(f"{role} of stack {self.paths.stack}: pid {left[0].pid} does not exit")

    def _end_orphans(self) -> None:
        """What cannot be healed: processes whose folders were deleted under them, and containers that are served no
        more. libvirt forgets those, and would start another with the same root.
        """

        def unserved() -> list[Process]:
            there = self.processes()
            served = {one.role.removeprefix("lxc:") for one in there}
            return [one for one in _with_role(there, ("container",)) if one.role.partition(":")[2] not in served]

        def orphans() -> list[Process]:
            return [one for one in self.processes() if one.orphaned]

        if left := [*end(unserved, grace=0.0), *end(orphans, grace=2.0)]:
            raise HypervisorError(
                f"process {left[0].pid} ({left[0].role}) is left over from stack {self.paths.stack} and does not exit"
            )

    def _forget_earlier_boot(self) -> None:
        """Sockets, pids and the state of domains from before a reboot of the host say nothing any more."""
        record = self._read_record()
        if record.get("boot") not in {None, _boot_id()} and not self.processes():
            shutil.rmtree(self.paths.run, ignore_errors=True)

    def _forget_autostarts(self) -> None:
        """libvirt starts its autostarted networks and pools once a boot; with the namespaces gone it must again."""
        for driver in ("network", "storage", self.paths.driver):
            (self.paths.run / "libvirt" / driver / "autostarted").unlink(missing_ok=True)

    def _fence_wanted(self, holder: Process) -> bool:
        if self.fence.held or not self.fence.config_file.exists():
            return False
        return self.fence.setting("interface") in links(inside(holder))

    def _record(self, holder: Process) -> None:
        text = json.dumps({"boot": _boot_id(), "netns": holder.netns})
        path = self.paths.root / _RECORD
        if not path.exists() or path.read_text() != text:
            path.write_text(text)

    def _read_record(self) -> dict[str, object]:
        try:
            found = json.loads((self.paths.root / _RECORD).read_text())
        except (OSError, ValueError):
            debug.handled()
            return {}
        return found if isinstance(found, dict) else {}

    def _recorded_netns(self, processes: list[Process]) -> int | None:
        """The stack's network namespace: of what lives, else as noted when it was made (in this boot)."""
        if there := _not_inside(processes):
            return there[0].netns
        record = self._read_record()
        netns = record.get("netns")
        return netns if record.get("boot") == _boot_id() and isinstance(netns, int) else None

    @contextmanager
    def _locked(self) -> Iterator[int]:
        """One command at a time starts or stops a stack; the lock goes with the process that held it."""
        self.paths.lock.parent.mkdir(parents=True, exist_ok=True)
        fd = os.open(self.paths.lock, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o600)
        try:
            fcntl.flock(fd, fcntl.LOCK_EX)
            yield fd
        finally:
            os.close(fd)


def _role(processes: list[Process], role: str) -> Process | None:
    return next((one for one in processes if one.role == role), None)


def _with_role(processes: list[Process], roles: tuple[str, ...]) -> list[Process]:
    """Those whose role is one of `roles` (a VM's role without its name); no roles: all."""
    return [one for one in processes if not roles or one.role.split(":")[0] in roles]


def _not_inside(processes: list[Process]) -> list[Process]:
    """Those in the stack's own network namespace: a container has another."""
    return [one for one in processes if not one.role.startswith("container:")]


def _boot_id() -> str:
    return Path("/proc/sys/kernel/random/boot_id").read_text().strip()
