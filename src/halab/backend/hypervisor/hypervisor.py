"""The embedded hypervisor: a libvirtd, a virtlogd and a fence_virtd for one stack, in namespaces of their own.

A sleeping process, the *holder*, keeps those namespaces alive while the daemons restart.
"""

from __future__ import annotations

import fcntl
import json
import os
import shutil
import subprocess
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from pathlib import Path

from halab import children, debug
from halab.backend.hypervisor import host_link, programs
from halab.backend.hypervisor.daemons import START_LIMIT, answers, lay_out, load_profiles, start_daemon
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
from halab.host.equipment import own_tools
from halab.host.files import write
from halab.host.probe import virt_type
from halab.host.processes import Process, end, namespace_processes, stack_processes
from halab.host.waiting import wait_for
from halab.tools import selinux

_RECORD = "namespaces.json"
#: Seconds without an answer after which libvirtd counts as hung.
_HUNG = 10.0
#: Seconds for QEMU to report its capabilities. On an idle host it needs two.
LEARN_LIMIT = 60.0
_LEARN_TRIES = 3
_NO_MACHINE = "none,accel="


class Hypervisor:
    """The embedded hypervisor of one stack. It needs root. Any process may call any method at any time."""

    def __init__(
        self, stack: str, state: Path | None = None, kvm: bool | None = None, *, containers: bool = False
    ) -> None:
        """Starts nothing. Raises HypervisorError if the stack's name is not valid.

        `state` is the folder of all stacks. `kvm` says whether VMs may use KVM; by default the existing VMs or a probe
        decide that. With `containers`, `start` sets the hypervisor up for containers, and it stays so until it is
        removed.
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
        """Start whatever does not run, and return when libvirtd answers. Raises HypervisorError.

        A configured fence_virtd is restarted only if its bridge exists. So after a reboot of the host, call this, start
        the networks, and call it again. A VM whose virtlogd was killed keeps running, but its console log ends.
        """
        if os.geteuid() != 0:
            raise HypervisorError(
                f"the embedded hypervisor of stack {self.paths.stack} needs root: run as root, or use a system libvirtd"
            )
        own_tools.require()
        with self._locked() as lock:
            self._end_orphans()
            self._forget_earlier_boot()
            lay_out(self.paths, containers=self._driver == "lxc")
            selinux.label_qemu()
            holder = self._ensure_holder(lock)
            restarted = self._ensure_libvirtd(holder, lock)
            if self.paths.driver == "qemu":
                self._cache_capabilities()
            if self._fence_wanted(holder) and (restarted or not self.fence.listening()):
                self.fence.start(inside(holder))

    def leave_unconfined(self) -> None:
        """Keep the stack's VMs out of the host's AppArmor profiles, until the stack is removed.

        libvirt names a profile after the VM's UUID, and a fork's VMs have the original's UUIDs. Starting one would
        rewrite the original's profile, and stopping it would unload that profile. This matters only to a hypervisor of
        the host's packages, since one of halab's tools has a namespace of its own for profiles.
        """
        self.paths.etc.mkdir(parents=True, exist_ok=True)
        self.paths.unconfined.touch()

    def give_kvm(self, domains: Iterable[str]) -> None:
        """From their next start, these containers have the host's /dev/kvm, and no others have."""
        write(self.paths.etc / "hooks/container/kvm", "".join(f"{domain}\n" for domain in domains).encode())

    def start_fence(self, config: FenceConfig) -> None:
        """Write fence_virtd's key and configuration, and start or restart it. Raises HypervisorError."""
        with self._locked():
            self.fence.configure(config)
            self.fence.start(inside(self.holder()))

    def stop_fence(self) -> None:
        """End fence_virtd and delete its key and configuration."""
        with self._locked():
            self.fence.remove()

    def unlink_host(self) -> None:
        """Delete the host link, if there is one."""
        if holder := _first_with_role(self.processes(), "holder"):
            host_link.disconnect(holder)

    def stop(self) -> list[str]:
        """End all processes of the stack, including its nodes. Returns a line for each thing that could not be ended.

        The namespaces, mounts and bridges vanish with the last process. Domains, volumes, logs and the fence key stay
        on disk for the next start.
        """
        with self._locked():
            return self._stop()

    def remove(self) -> list[str]:
        """Stop the hypervisor, and delete its domains, networks, volumes, leases, keys and logs.

        Returns a line for each thing that is left.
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
        """The words before a command that make it run in the stack's mount and network namespaces."""
        return inside(self.holder())

    def leftovers(self) -> list[str]:
        """A line for each process, interface, mount and file of the stack that still exists on this host."""
        processes = self.processes()
        running = (*processes, *Egress(self.paths).processes())
        lines = [f"process {process.pid} ({process.role})" for process in running]
        netns = self._recorded_netns(processes)
        if netns is not None:
            mine = {process.pid for process in processes} | {os.getpid()}
            inhabitants = namespace_processes(netns)
            strangers = [process for process in inhabitants if process.pid not in mine]
            lines += [f"process {process.pid} ({process.role}) in the network namespace" for process in strangers]
            if inhabitants and inhabitants[0].pid != os.getpid():
                lines += [f"network namespace {netns}"]
                with debug.ignoring(HypervisorError):  # it may end meanwhile
                    lines += [f"link {name}" for name in links(in_network(inhabitants[0])) if name != "lo"]
        if (policy := apparmor.namespace(self.paths.root)).exists():
            lines.append(f"AppArmor namespace {policy}")
        return [*lines, *mounts(self.paths), *files(self.paths)]

    def _stop(self) -> list[str]:
        processes = self.processes()
        netns = self._recorded_netns(processes)
        Egress(self.paths).stop()
        self.unlink_host()  # The kernel would delete it with the namespace, but only in the background.
        self.fence.stop()
        for process in _with_role(processes, ("lxc",)):
            freezer.release(process.pid)
        # libvirtd ends first, or it would record the end of its nodes as crashes. virtlogd and the holder end last.
        for roles, grace in ((("libvirtd",), 5.0), (("container",), 0.0), (("qemu",), 5.0), ((), 2.0)):
            left = end(lambda roles=roles: _with_role(self.processes(), roles), grace)  # type: ignore[misc]
            if left:
                return [f"process {process.pid} ({process.role}) does not exit" for process in left]
        if self.paths.driver == "lxc":
            drop_groups()
        apparmor.remove_namespace(self.paths.root)
        if self.paths.run.exists():
            shutil.rmtree(self.paths.run)
        (self.paths.root / _RECORD).unlink(missing_ok=True)
        if self.is_empty():
            programs.forget(self.paths)
        if netns is None:
            return mounts(self.paths)
        strangers = [process for process in namespace_processes(netns) if process.pid != os.getpid()]
        return mounts(self.paths) + [
            f"process {process.pid} ({process.role}) still uses the stack's network namespace" for process in strangers
        ]

    def _ensure_holder(self, lock: int) -> Process:
        """Return the holder, and start a new one if it has died."""
        holder = _first_with_role(self.processes(), "holder")
        if holder is None:
            kvm = self._driver == "lxc" or (self._needs_kvm() if self.kvm is None else self.kvm)
            wait_for(lambda: self._start_holder(kvm, lock), 30.0, awaited="the stack's namespaces")
            wait_for(lambda: _first_with_role(self.processes(), "holder") is not None, 30.0, awaited="their holder")
            holder = self.holder()
        self._record(holder)
        return holder

    def _needs_kvm(self) -> bool:
        if definitions := self.paths.domains():
            return any("<domain type='kvm'" in file.read_text() for file in definitions)
        return virt_type(self.paths.root.parent.parent).kvm

    def _start_holder(self, kvm: bool, lock: int) -> bool:
        """Start a holder. It joins the network namespace of the stack's surviving processes, if there are any.

        Returns False if the process whose namespace it was to join has ended meanwhile. The caller then tries again.
        """
        neighbour = next(iter(_outside_containers(self.processes())), None)
        if neighbour is None:
            self._forget_autostarts()
        try:
            hold(self.paths, neighbour, kvm=kvm, lock=lock)
        except HypervisorError:
            if neighbour is None or neighbour.pid in {process.pid for process in self.processes()}:
                raise
            return False
        return True

    def holder(self) -> Process:
        holder = _first_with_role(self.processes(), "holder")
        if holder is None:
            raise HypervisorError(
                f"the hypervisor of stack {self.paths.stack} is not running: {tail(self.paths.log / 'namespace.log')}"
            )
        return holder

    def _ensure_libvirtd(self, holder: Process, lock: int) -> bool:
        """Make sure that virtlogd runs and that libvirtd answers. Returns whether libvirtd had to be started."""
        if self._driver == "qemu" and _first_with_role(self.processes(), "virtlogd") is None:
            start_daemon(self.paths, holder, "virtlogd", lock)
        libvirtd = _first_with_role(self.processes(), "libvirtd")
        if libvirtd is not None:
            if answers(self.paths.socket, _HUNG):
                return False
            self._end("libvirtd", grace=0.0)
        end(self._unknown_qemus, grace=0.0)
        delete_unnoted_bridges(self.paths, holder)
        load_profiles(self.paths, holder)
        start_daemon(self.paths, holder, "libvirtd", lock)
        if not wait_for(lambda: answers(self.paths.socket, _HUNG), START_LIMIT, awaited="an answer of libvirtd"):
            raise HypervisorError(
                f"libvirtd of stack {self.paths.stack}: no answer on {self.paths.socket} in {START_LIMIT:.0f} s: "
                f"{tail(self.paths.log / 'libvirtd.log')}"
            )
        # libvirtd answers before it has checked the VMs in its status files. Until then it calls dead ones active.
        if not wait_for(lambda: not self._dead_but_listed(), START_LIMIT, awaited="libvirtd to notice dead nodes"):
            raise HypervisorError(
                f"libvirtd of stack {self.paths.stack} still reports dead domains as running after "
                f"{START_LIMIT:.0f} s: {', '.join(self._dead_but_listed())}; "
                f"{tail(self.paths.log / 'libvirtd.log')}"
            )
        return True

    def _cache_capabilities(self) -> None:
        """Have libvirtd ask QEMU for its capabilities, which it then caches for all stacks of the host.

        The QEMU that libvirtd starts for this sometimes never answers, and the first VM would wait for it forever. So
        this kills such a QEMU and asks again. It runs at every start, because an earlier one may have been interrupted.
        """
        for _ in range(_LEARN_TRIES):
            with debug.ignoring(subprocess.TimeoutExpired):
                children.ask(["virsh", "--quiet", "-c", self.uri, "domcapabilities"], timeout=LEARN_LIMIT)
                return
            end(self._capability_probes, grace=0.0)
        raise HypervisorError(
            f"QEMU did not report its capabilities in {_LEARN_TRIES} attempts of {LEARN_LIMIT:.0f} s each: "
            f"{tail(self.paths.log / 'libvirtd.log')}"
        )

    def _capability_probes(self) -> list[Process]:
        """The QEMU processes that libvirtd has started only to ask for their capabilities."""
        return [process for process in self.processes() if any(part.startswith(_NO_MACHINE) for part in process.argv)]

    def _unknown_qemus(self) -> list[Process]:
        """The QEMU processes for which libvirt has no status file, because libvirtd was killed just after starting
        them.
        """
        notes = "".join(status.read_text() for status in (self.paths.run / "libvirt" / "qemu").glob("*.xml"))
        return [
            process
            for process in self.processes()
            if process.role.startswith("qemu") and f"pid='{process.pid}'" not in notes
        ]

    def _dead_but_listed(self) -> list[str]:
        """The domains that libvirt's status files list as active, but that have no process."""
        noted = {status.stem for status in (self.paths.run / "libvirt" / self.paths.driver).glob("*.xml")}
        return sorted(noted - {process.role.removeprefix(f"{self.paths.driver}:") for process in self.processes()})

    def _end(self, role: str, grace: float) -> None:
        if left := end(lambda: _with_role(self.processes(), (role,)), grace):
            raise HypervisorError(f"{role} of stack {self.paths.stack}: pid {left[0].pid} does not exit")

    def _end_orphans(self) -> None:
        """Kill the processes that libvirt cannot take over again. Raises HypervisorError if one does not exit.

        Those are processes whose folders were deleted, and containers whose libvirt_lxc has died. libvirt forgets such
        a container, and would start a second one on the same root.
        """

        def unserved() -> list[Process]:
            living = self.processes()
            served = {process.role.removeprefix("lxc:") for process in living}
            return [
                process
                for process in _with_role(living, ("container",))
                if process.role.partition(":")[2] not in served
            ]

        def orphans() -> list[Process]:
            return [process for process in self.processes() if process.orphaned]

        if left := [*end(unserved, grace=0.0), *end(orphans, grace=2.0)]:
            raise HypervisorError(
                f"process {left[0].pid} ({left[0].role}) is left over from stack {self.paths.stack} and does not exit"
            )

    def _forget_earlier_boot(self) -> None:
        """Delete the sockets, pid files and status files if they date from before a reboot of the host."""
        record = self._read_record()
        if record.get("boot") not in {None, _boot_id()} and not self.processes():
            shutil.rmtree(self.paths.run, ignore_errors=True)

    def _forget_autostarts(self) -> None:
        """Make libvirt autostart its networks and pools again in new namespaces.

        It would do that only once per boot.
        """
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
            record = json.loads((self.paths.root / _RECORD).read_text())
        except OSError, ValueError:
            debug.handled()
            return {}
        return record if isinstance(record, dict) else {}

    def _recorded_netns(self, processes: list[Process]) -> int | None:
        """The inode of the stack's network namespace: from a living process, or else as recorded during this boot."""
        if living := _outside_containers(processes):
            return living[0].netns
        record = self._read_record()
        netns = record.get("netns")
        return netns if record.get("boot") == _boot_id() and isinstance(netns, int) else None

    @contextmanager
    def _locked(self) -> Iterator[int]:
        """Hold the lock that lets one command at a time start or stop the stack.

        Yields the lock's file descriptor.
        """
        self.paths.lock.parent.mkdir(parents=True, exist_ok=True)
        fd = os.open(self.paths.lock, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o600)
        try:
            fcntl.flock(fd, fcntl.LOCK_EX)
            yield fd
        finally:
            os.close(fd)


def _first_with_role(processes: list[Process], role: str) -> Process | None:
    return next((process for process in processes if process.role == role), None)


def _with_role(processes: list[Process], roles: tuple[str, ...]) -> list[Process]:
    """The processes that have one of these roles, or all if `roles` is empty. "qemu" also matches "qemu:NAME"."""
    return [process for process in processes if not roles or process.role.split(":")[0] in roles]


def _outside_containers(processes: list[Process]) -> list[Process]:
    """The processes outside the containers. Only these are in the stack's own network namespace."""
    return [process for process in processes if not process.role.startswith("container:")]


def _boot_id() -> str:
    return Path("/proc/sys/kernel/random/boot_id").read_text().strip()
