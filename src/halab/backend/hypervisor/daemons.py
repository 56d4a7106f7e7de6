"""Configures and starts a stack's libvirtd and virtlogd, and tests whether libvirtd answers."""

from __future__ import annotations

import socket
import struct
import subprocess
import time
import uuid
from pathlib import Path

from halab import children, debug
from halab.backend.hypervisor import container, programs
from halab.backend.hypervisor.namespaces import inside, tail
from halab.backend.hypervisor.paths import HypervisorError, Paths
from halab.host import apparmor
from halab.host.files import write
from halab.host.processes import Process
from halab.tools import QEMU_USER

_UUIDS = uuid.UUID("5a0c9a52-6b3f-4bb8-9f0e-0a5d0b0d7c11")
#: Seconds for a daemon to start. It needs two on an idle host, and many times that while emulated VMs boot.
START_LIMIT = 60.0

#: A console log keeps its last 3 x 8 MiB.
_VIRTLOGD_CONF = 'max_size = 8388608\nmax_backups = 2\nlog_outputs = "3:file:/var/log/libvirt/virtlogd.log"\n'
#: An init needs what AppArmor's profile for containers forbids.
_LXC_CONF = 'security_driver = "none"\n'

_PROFILES = ("/etc/apparmor.d/usr.sbin.libvirtd", "/etc/apparmor.d/usr.lib.libvirt.virt-aa-helper")

#: bash keeps the lock while its command runs, but does not pass it on. Without `exit`, bash would exec the command.
_KEEP_LOCKED = 'lock=$1; shift; "$@" {lock}>&-; exit "$?"'

#: The smallest call of libvirt's protocol: length, program, version, REMOTE_PROC_AUTH_LIST, call, serial, status
_PING = struct.pack(">7I", 28, 0x20008086, 1, 66, 0, 1, 0)


def libvirtd_conf(stack: str) -> str:
    """The text of libvirtd.conf. Only root can open its socket, so it needs no polkit.

    `host_uuid` derives from the stack's name, so that libvirt accepts a saved domain after a reboot of the host.
    """
    return "\n".join(
        [
            "listen_tls = 0",
            "listen_tcp = 0",
            'unix_sock_group = "root"',
            'unix_sock_rw_perms = "0700"',
            'unix_sock_ro_perms = "0700"',
            'unix_sock_admin_perms = "0700"',
            'auth_unix_ro = "none"',
            'auth_unix_rw = "none"',
            "max_workers = 20",
            "max_client_requests = 64",
            "keepalive_interval = -1",
            f'host_uuid = "{uuid.uuid5(_UUIDS, stack)}"',
            'log_outputs = "3:file:/var/log/libvirt/libvirtd.log"',
            "",
        ]
    )


def qemu_conf(user: str, gid: int, security_driver: str = "") -> str:
    """The text of qemu.conf. QEMU runs as `user`, who owns a VM's files only while that VM runs.

    `cgroup_controllers` is empty, so that nothing depends on systemd or on a writable cgroup tree. Without a
    `security_driver`, libvirt uses AppArmor or SELinux where the host has it.
    """
    return "\n".join(
        [
            f'user = "{user}"',
            f'group = "+{gid}"',
            "dynamic_ownership = 1",
            "cgroup_controllers = []",
            "set_process_name = 1",
            'stdio_handler = "logd"',
            'vnc_listen = "127.0.0.1"',
            "max_core = 0",
            *([f'security_driver = "{security_driver}"'] if security_driver else []),
            "",
        ]
    )


def _security_driver(paths: Paths, *, containers: bool) -> str:
    """A host's policy for SELinux is written for the host's libvirt, and not for that of halab's tools."""
    if programs.are_own(paths):
        return "apparmor" if apparmor.is_enabled() and not containers else "none"
    return "none" if paths.unconfined.exists() else ""


def lay_out(paths: Paths, *, containers: bool) -> None:
    """Create the stack's folders, and write the daemons' configuration files where they differ."""
    paths.root.mkdir(parents=True, exist_ok=True)
    paths.root.chmod(0o700)
    # QEMU has to pass through lib and pool as an unprivileged user.
    modes = {paths.keys: 0o700, paths.fence: 0o700, paths.pool: 0o711}
    for folder in paths.folders:
        folder.mkdir(exist_ok=True)
        folder.chmod(modes.get(folder, 0o755))
    # libvirt expects its packages to bring the folders for networks' leases, VMs' logs and consoles' locks.
    for folder in (paths.lib / "dnsmasq", paths.log / "qemu", paths.run / "lock"):
        folder.mkdir(exist_ok=True)
    paths.cache.mkdir(parents=True, exist_ok=True)
    programs.note(paths, own=programs.are_own(paths))
    for name, text in {
        "libvirtd.conf": libvirtd_conf(paths.stack),
        "qemu.conf": qemu_conf(QEMU_USER, programs.qemu_gid(paths), _security_driver(paths, containers=containers)),
        "virtlogd.conf": _VIRTLOGD_CONF,
    }.items():
        write(paths.etc / name, text.encode())
    if containers:
        (paths.log / "qemu").chmod(0o755)  # a container's root, who is nobody here, finds its console's log there
        (paths.etc / "hooks/container").mkdir(parents=True, exist_ok=True)  # where AppArmor lets libvirtd run scripts
        for name, content in container.programs(paths).items():
            write(paths.etc / "hooks/container" / name, content, 0o700)
        write(paths.lxc_conf, _LXC_CONF.encode())


def start_daemon(paths: Paths, holder: Process, program: str, lock: int) -> None:
    """Start `program`, which is "libvirtd" or "virtlogd", in the holder's namespaces. Returns when it is ready.

    `lock` is the descriptor of a locked file. It stays locked until the daemon is ready, even if this process dies.
    """
    log = paths.log / f"{program}.start.log"
    command = [
        *children.detached(f"{program} of {paths.stack}"),
        "bash",
        "-c",
        _KEEP_LOCKED,
        program,
        str(lock),
        *inside(holder),
        "env",
        # polkit, machined and firewalld of the host must not be asked about this stack
        "DBUS_SYSTEM_BUS_ADDRESS=unix:path=/run/no-bus-in-this-namespace",
        *_own_policy(paths),
        *(_scheduling(holder) if paths.driver == "qemu" else ()),
        program,
        "--daemon",
        "--pid-file",
        f"/run/{program}.pid",
    ]
    command += ["--config", f"/etc/libvirt/{program}.conf"]
    with log.open("wb") as out:
        try:
            launch = children.ask(
                command,
                stdout=out,
                stderr=out,
                env=children.daemons(),
                cwd="/",
                timeout=START_LIMIT,
                start_new_session=True,
                pass_fds=(lock,),
            )
        except subprocess.TimeoutExpired:
            raise HypervisorError(
                f"{program} of stack {paths.stack} not up after {START_LIMIT:.0f} s: {tail(log)}"
            ) from None
    if launch.returncode:
        daemon_log = paths.log / f"{program}.log"
        raise HypervisorError(
            f"{program} of stack {paths.stack} did not start ({launch.returncode}): {tail(log)}; {tail(daemon_log)}"
        )


def _own_policy(paths: Paths) -> list[str]:
    """The words before a daemon's command that put it into the stack's namespace for AppArmor's profiles."""
    if programs.are_own(paths):
        return apparmor.entering_namespace(paths.root)
    needs_namespace = paths.driver == "lxc" and children.which("aa-exec") is not None
    return apparmor.entering_namespace(paths.root) if needs_namespace else []


def load_profiles(paths: Paths, holder: Process) -> None:
    """Load Debian's AppArmor profiles for libvirt into the stack's namespace. libvirtd then adds one for each VM there.

    It does nothing for containers, and nothing for the host's libvirt, which has the host's profiles. Raises
    HypervisorError.
    """
    if not (apparmor.is_enabled() and paths.driver == "qemu" and programs.are_own(paths)):
        return
    load = ["apparmor_parser", "--replace", "--write-cache", "--cache-loc", "/var/cache/libvirt/apparmor", *_PROFILES]
    loaded = children.ask([*inside(holder), *_own_policy(paths), *load])
    if loaded.returncode:
        said = " ".join(loaded.stderr.split())
        raise HypervisorError(f"stack {paths.stack}: AppArmor does not take libvirt's profiles: {said}")


def _scheduling(holder: Process) -> tuple[str, ...]:
    """The words before libvirtd's command that set the scheduling policy which its VMs inherit.

    Emulated VMs get SCHED_BATCH, under which a waking thread does not preempt another VM. Without it they lose their
    caches so often that they need a third more processor time. On KVM it would delay corosync on a busy host
    (sched(7)).
    """
    has_kvm = Path(f"/proc/{holder.pid}/root/dev/kvm").exists()
    return () if has_kvm else ("chrt", "--batch", "0")


def answers(path: Path, limit: float) -> bool:
    """Whether libvirtd on this socket answers a call within `limit` seconds."""
    deadline = time.monotonic() + limit
    with socket.socket(socket.AF_UNIX, socket.SOCK_STREAM) as client:
        client.settimeout(limit)
        try:
            client.connect(str(path))
            client.sendall(_PING)
            reply = b""
            while len(reply) < 28:
                client.settimeout(max(0.001, deadline - time.monotonic()))
                part = client.recv(4096)
                if not part:
                    return False
                reply += part
        except OSError:
            debug.handled()
            return False
    return reply[4:8] == _PING[4:8]
