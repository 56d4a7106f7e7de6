"""The configuration files of a stack's libvirtd and virtlogd, how each is started, and whether libvirtd answers."""

from __future__ import annotations

import pwd
import socket
import struct
import subprocess
import time
import uuid
from pathlib import Path

from halab import children, debug
from halab.backend.hypervisor import container
from halab.backend.hypervisor.namespaces import inside, tail
from halab.backend.hypervisor.paths import HypervisorError, Paths
from halab.host import apparmor
from halab.host.files import write
from halab.host.processes import Process

_UUIDS = uuid.UUID("5a0c9a52-6b3f-4bb8-9f0e-0a5d0b0d7c11")
QEMU_USER = "libvirt-qemu"
START_LIMIT = 60.0
"""Seconds for a daemon to come up: two seconds alone, many times that beside VMs that boot under emulation."""

#: A console log keeps its last 3 x 8 MiB.
_VIRTLOGD_CONF = 'max_size = 8388608\nmax_backups = 2\nlog_outputs = "3:file:/var/log/libvirt/virtlogd.log"\n'
#: An init needs what AppArmor's profile for containers forbids.
_LXC_CONF = 'security_driver = "none"\n'

# the daemon itself must not have the lock; `exit` keeps bash from becoming its command, which has none
_KEEP_LOCKED = 'lock=$1; shift; "$@" {lock}>&-; exit "$?"'

# the smallest call libvirt's protocol has: program, version, REMOTE_PROC_AUTH_LIST, call, serial, status
_PING = struct.pack(">7I", 28, 0x20008086, 1, 66, 0, 1, 0)


def libvirtd_conf(stack: str) -> str:
    """libvirtd.conf: one unix socket for root, its mode instead of polkit, up to 64 calls at once.

    Its `host_uuid` derives from the stack, so that a domain saved here is taken back after a reboot of the host.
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


def qemu_conf(user: str, gid: int, *, confined: bool = True) -> str:
    """qemu.conf: unprivileged qemu, files handed to it on start and taken back on stop (dynamic_ownership).

    `cgroup_controllers` is empty so that nothing depends on systemd or on a writable cgroup tree. If `confined`,
    `security_driver` is left to libvirt: AppArmor or SELinux where the host has it, else file ownership alone.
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
            *([] if confined else ['security_driver = "none"']),
            "",
        ]
    )


def qemu_gid() -> int:
    """The group qemu runs as: the primary group of libvirt-qemu (kvm on Debian and Ubuntu)."""
    try:
        return pwd.getpwnam(QEMU_USER).pw_gid
    except KeyError:
        raise HypervisorError(f"no user {QEMU_USER}: its package is missing; run halab doctor") from None


def lay_out(paths: Paths, *, containers: bool) -> None:
    """Make the stack's folders and write the daemons' configuration; what is already right stays untouched."""
    paths.root.mkdir(parents=True, exist_ok=True)
    paths.root.chmod(0o700)
    for folder in paths.folders:
        folder.mkdir(exist_ok=True)
        # qemu walks through lib and pool as an unprivileged user
        folder.chmod(0o700 if folder in {paths.keys, paths.fence} else 0o711 if folder == paths.pool else 0o755)
    # folders that packages bring and libvirt does not make: MAC tables of networks, logs of VMs, locks of consoles
    for folder in (paths.lib / "dnsmasq", paths.log / "qemu", paths.run / "lock"):
        folder.mkdir(exist_ok=True)
    paths.cache.mkdir(parents=True, exist_ok=True)
    for name, text in {
        "libvirtd.conf": libvirtd_conf(paths.stack),
        "qemu.conf": qemu_conf(QEMU_USER, qemu_gid(), confined=not paths.unconfined.exists()),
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
    """Start `program` ("libvirtd" or "virtlogd") in the holder's namespaces; returns when it is ready.

    `lock`: a locked file that stays locked until then, also when this process dies.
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
        *(apparmor.without_profiles(paths.root) if paths.driver == "lxc" else _scheduling(holder)),
        program,
        "--daemon",
        "--pid-file",
        f"/run/{program}.pid",
    ]
    command += ["--config", f"/etc/libvirt/{program}.conf"]
    with log.open("wb") as out:
        try:
            done = children.ask(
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
    if done.returncode:
        own = paths.log / f"{program}.log"
        raise HypervisorError(
            f"{program} of stack {paths.stack} did not start ({done.returncode}): {tail(log)}; {tail(own)}"
        )


def _scheduling(holder: Process) -> tuple[str, ...]:
    """The prefix of a daemon whose VMs inherit its policy.

    Under SCHED_BATCH a waking thread preempts no other VM: emulation that loses its caches so often needs a third more
    processor time. On KVM and in containers it would delay corosync on a busy host (sched(7)).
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
