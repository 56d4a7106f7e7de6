"""Builds and boots the stock host. `python -m tests.stock.host` builds its tree in the cache."""

from __future__ import annotations

import fcntl
import hashlib
import os
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import IO, Self

from halab import children, tools
from halab.host.waiting import wait_for
from halab.image import build, cache_root, spec
from halab.project import ROOT
from halab.selftest.checkout import copy_checkout
from tests import hosts_python, qemu_monitor, snippets

HERE = Path(__file__).parent
#: What decides the packages and the Python environment that the tree has, beside halab's tools.
_SOURCES = ("tests/stock/install.sh", "halab", "pyproject.toml", "requirements.lock")
#: AMD's SVM gives the host a /dev/kvm of its own.
_CPU = "qemu64,+svm,+npt,+ssse3,+sse4.1,+sse4.2,+popcnt,+aes,+pclmulqdq,+rdrand,+sha-ni"
#: The Pulumi CLI hashes its passphrase a million times, and Go uses the SHA instructions only if there is AVX too.
#: Without XSAVEOPT, QEMU does not let the kernel switch XSAVE on, and the boot hangs.
_AVX = "+xsave,+xsaveopt,+avx"
_KERNEL = "root=/dev/vda rw console=ttyS0 quiet mitigations=off norandmaps init_on_alloc=0 tsc=reliable"
#: Seconds of this machine's clock.
_BOOT_TIMEOUT = 900
_NICENESS = 11
TAP = "tap"
#: The command that runs a module of the checkout on the host.
PYTHON = "PYTHONPATH=src /var/cache/halab/venv/*/bin/python"


def made_once(name: str, key: str, make: Callable[[Path], None]) -> Path:
    """The cache's folder of that name and key, which `make` creates if it is missing. Other keys' are deleted."""
    top = cache_root() / name
    folder = top / key[:16]
    top.mkdir(parents=True, exist_ok=True, mode=0o700)
    with (top / "lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not folder.exists():
            for old in top.glob("*/"):
                shutil.rmtree(old)
            make(top / "new")
            (top / "new").rename(folder)
    return folder


def tree() -> Path:
    """The host's file system."""
    key = hashlib.sha256(b"".join((ROOT / name).read_bytes() for name in _SOURCES) + spec.DEBIAN.key().encode())
    key.update(f"{hosts_python.PREFIX} {sys.version} {tools.wanted_folder().name}".encode())
    return made_once("stock-host", key.hexdigest(), _install)


def _install(folder: Path) -> None:
    subprocess.run(["cp", "-a", build([spec.DEBIAN])[0] / "root", folder], check=True)
    hosts_python.install(folder)
    copy_checkout(ROOT, folder / "srv/halab")
    _prepare(folder, "tests/stock/install.sh")


def _prepare(folder: Path, script: str) -> None:
    """Run a script of the tree's /srv/halab in the tree, then delete that folder."""
    done = children.ask([ROOT / "tests/lab/other_host.sh", folder, script])
    assert done.returncode == 0, done.stdout[-4000:] + done.stderr[-4000:]
    shutil.rmtree(folder / "srv/halab")


def guarded_tree() -> Path:
    """The file system of a host with SELinux, firewalld and Docker."""
    key = hashlib.sha256(bytes(tree()) + (HERE / "guard.sh").read_bytes())
    return made_once("stock-host-guarded", key.hexdigest(), _guard)


def _guard(folder: Path) -> None:
    subprocess.run(["cp", "-a", tree(), folder], check=True)
    shutil.copytree(HERE, folder / "srv/halab")
    _prepare(folder, "./guard.sh")


class StockHost:
    """Its only network is SSH on the loopback of a network namespace of its own.

    With `mac` it has a second NIC, whose other end is the device TAP in that namespace.

    Its clock counts instructions, so a busy machine trips no timeout in it, and it lets other processes go first. With
    `real_time` it has this machine's clock and two processors instead. VMs that run for long need that: while QEMU
    counts instructions, it now and then interrupts a nested guest that has disabled interrupts, and the guest's kernel
    deadlocks.

    A third processor, number 0, stays idle. Whenever a processor restores its FPU, QEMU rewrites the flags of processor
    0 without a lock (cpu_clear_ignne). If processor 0 enters or leaves a VM at that moment, the host resets.
    """

    def __init__(self, folder: Path, root: Path, memory: int, *, real_time: bool, mac: str = "") -> None:
        self.folder, self._tree, self._memory, self._mac = folder, root, memory, mac
        self._real_time = real_time
        self._clock = ["-smp", "3"] if real_time else ["-icount", "shift=0"]
        self._cpu = _CPU if real_time else f"{_CPU},{_AVX}"
        self._kernel = f"{_KERNEL} isolcpus=0" if real_time else _KERNEL
        self._kernel += f" {_read(root / 'etc/kernel/cmdline').decode().strip()}"
        self._qemu: subprocess.Popen[bytes] | None = None

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.power_off()

    @property
    def pid(self) -> int:
        assert self._qemu is not None
        return self._qemu.pid

    def power_on(self) -> None:
        """Returns when the host has booted."""
        started, console = self._start(), self.folder / "console.log"
        wait_for(lambda: started.poll() is not None or b"login:" in _read(console), _BOOT_TIMEOUT, interval=1)
        assert b"login:" in _read(console), _read(console)[-4000:].decode(errors="replace")
        self.run("systemctl is-system-running --wait")

    def suspend(self) -> None:
        """Write the RAM to the folder, and end."""
        self._tell(f"migrate file:{self.folder}/ram")
        assert "completed" in self._tell("info migrate")
        self.power_off()

    def resume(self) -> None:
        """Go on from a `suspend`. The files stay as they are: QEMU keeps what the host writes in a temporary one."""
        started = self._start("-snapshot", "-incoming", f"file:{self.folder}/ram")

        def runs() -> bool:
            assert started.poll() is None, self._condition()
            with suppress(FileNotFoundError, ConnectionRefusedError):  # QEMU does not listen yet.
                return "running" in self._tell("info status")
            return False

        assert wait_for(runs, _BOOT_TIMEOUT, interval=0.2)

    def _tell(self, command: str) -> str:
        return qemu_monitor.tell(self.folder / "monitor", command)

    def _start(self, *options: str) -> subprocess.Popen[bytes]:
        boot, console = self._tree, self.folder / "console.log"
        console.unlink(missing_ok=True)
        qemu = ["qemu-system-x86_64", "-nodefaults", "-display", "none", "-serial", f"file:{console}", "-no-reboot"]
        qemu += ["-monitor", f"unix:{self.folder}/monitor,server=on,wait=off", *options]
        qemu += ["-accel", "tcg,tb-size=768", *self._clock, "-cpu", self._cpu, "-m", str(self._memory)]
        qemu += ["-kernel", str(boot / "vmlinuz"), "-initrd", str(boot / "initrd.img"), "-append", self._kernel]
        qemu += ["-drive", f"file={self.folder}/disk,format=raw,if=none,id=disk,cache=unsafe"]
        qemu += ["-device", "virtio-blk,drive=disk,ioeventfd=off,event_idx=off"]
        qemu += ["-netdev", "user,id=lan,restrict=on,ipv6=off,net=192.0.2.0/24,hostfwd=tcp:127.0.0.1:22-:22"]
        qemu += ["-device", "virtio-net,netdev=lan,romfile="]
        if self._mac:
            qemu += ["-netdev", f"tap,id=lab,ifname={TAP},script=no,downscript=no"]
            qemu += ["-device", f"virtio-net,netdev=lab,mac={self._mac},romfile="]
        apart = ["setpriv", "--pdeathsig", "KILL", "unshare", "--net", "sh", "-c", 'ip link set lo up && exec "$@"']
        self._qemu = subprocess.Popen([*apart, "sh", *qemu], stdin=subprocess.DEVNULL, start_new_session=True)
        if not self._real_time:
            children.lower_priority(self._qemu, _NICENESS)
        return self._qemu

    def shut_down(self) -> str:
        """An orderly shutdown; returns what the console has said since the boot."""
        assert self._qemu is not None
        self.run("dmesg --console-level info; systemctl poweroff", 0, 255)
        self._qemu.wait(_BOOT_TIMEOUT)
        return (self.folder / "console.log").read_text(errors="replace")

    def power_off(self) -> None:
        if self._qemu is not None:
            self._qemu.kill()
            self._qemu.wait()

    def run(self, script: str, *codes: int, stdin: IO[bytes] | int | None = subprocess.DEVNULL) -> str:
        """What a shell script prints, run in the host's checkout in a login session of its own."""
        ssh = ["ssh", "-F", "none", "-i", str(self.folder / "key"), "-o", "BatchMode=yes", "-o", "LogLevel=error"]
        ssh += ["-o", "StrictHostKeyChecking=accept-new", "-o", f"UserKnownHostsFile={self.folder}/known_hosts"]
        began, enter = time.monotonic(), ["nsenter", "--net", "--target", str(self.pid)]
        done = children.ask([*enter, *ssh, "root@127.0.0.1", f"set -e; cd /srv/halab; {script}"], stdin=stdin)
        print(f"[stock] {script[:100]}: {time.monotonic() - began:.0f} s", flush=True)
        assert done.returncode in (codes or (0,)), f"{done.stdout[-6000:]}\n{done.stderr[-6000:]}\n{self._condition()}"
        return done.stdout

    def _condition(self) -> str:
        """A reset of the host ends QEMU with exit code 0, a moment after the SSH connection is closed."""
        qemu = self._qemu
        assert qemu is not None
        state = f"exited with {qemu.returncode}" if wait_for(lambda: qemu.poll() is not None, 5) else "is running"
        return f"QEMU {state}; the console:\n{_read(self.folder / 'console.log')[-3000:].decode(errors='replace')}"

    def denials(self) -> list[str]:
        """What AppArmor has denied on the host since its first boot."""
        log = self.run("journalctl --no-pager --all -o cat _TRANSPORT=kernel + _TRANSPORT=audit")
        assert 'apparmor="STATUS"' in log, "AppArmor's messages do not reach the journal"
        return sorted({line for line in log.splitlines() if 'apparmor="DENIED"' in line})

    def leftovers(self) -> list[str]:
        """What a cloud on the embedded hypervisor has on the host, apart from its keys and logs."""
        return self.run("sh tests/stock/leftovers.sh").splitlines()

    def install_libvirtd(self) -> None:
        """By the manual's commands, for the new user alice."""
        self.run("useradd --create-home --shell /bin/bash alice")
        for command in snippets.commands("docs/guides/pulumi.md", "libvirt-daemon-system"):
            self.run(f"DEBIAN_FRONTEND=noninteractive {command}")


def cached(layers: Iterable[spec.Layer]) -> dict[Path, Path]:
    """Images with their places in the host's cache: it has no network over which to build them."""
    return {image: Path("/var/cache/halab", image.relative_to(cache_root())) for image in build(layers)}


def _read(file: Path) -> bytes:
    return file.read_bytes() if file.exists() else b""


@contextmanager
def own_folder() -> Iterator[Path]:
    with tempfile.TemporaryDirectory(prefix="hl", dir=os.environ.get("TMPDIR", "/var/tmp")) as name:
        yield Path(name)


def write_checkout(srv: Path) -> None:
    """Make it the host's /srv, with this checkout as `halab`."""
    copy_checkout(ROOT, srv / "halab")
    subprocess.run([HERE / "bytecode.sh", tree(), srv], check=True)


def write_disk(folder: Path, root: Path, folders: Mapping[Path, Path]) -> None:
    """Give a host's folder its SSH key and its disk: `root`, the folder's `own`, and `folders` at their places."""
    own = folder / "own"
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", folder / "key"], check=True)
    (own / "root").mkdir(mode=0o700)
    (own / "root/.ssh").mkdir()
    shutil.copy(folder / "key.pub", own / "root/.ssh/authorized_keys")
    places = [f"{source}={place}" for source, place in folders.items()]
    subprocess.run([HERE / "disk.sh", root, own, folder / "disk", *places], check=True)


@contextmanager
def installed(
    folders: Mapping[Path, Path], memory: int, *, real_time: bool, mac: str = "", root: Path | None = None
) -> Iterator[StockHost]:
    """A new host with this checkout in /srv/halab, and `folders` of this machine at their places. `memory` in MiB."""
    root = root or tree()
    with own_folder() as folder, StockHost(folder, root, memory, real_time=real_time, mac=mac) as host:
        write_checkout(folder / "own/srv")
        write_disk(folder, root, folders)
        yield host


@contextmanager
def booted(
    folders: Mapping[Path, Path], memory: int, *, real_time: bool = False, root: Path | None = None
) -> Iterator[StockHost]:
    with installed(folders, memory, real_time=real_time, root=root) as host:
        host.power_on()
        yield host


if __name__ == "__main__":
    children.terminable()
    print(tree())
