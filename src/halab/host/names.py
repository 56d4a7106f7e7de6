"""Host names that only this process and its children know: an /etc/hosts in a mount namespace of their own."""

from __future__ import annotations

import ctypes
import os
from pathlib import Path

_HOSTS, _NSCD = Path("/etc/hosts"), Path("/run/nscd")
_CLONE_NEWNS, _CLONE_NEWUSER = 0x20000, 0x10000000
_MS_BIND, _MS_REC, _MS_SLAVE, _MNT_DETACH = 0x1000, 0x4000, 0x80000, 2


def add(lines: str, scratch: Path) -> bool:
    """Put these lines before those of /etc/hosts. Returns False, with nothing changed, if the host forbids it.

    The process must have a single thread. `scratch` is any folder, and is left as it is.
    """
    # A child tries first: Ubuntu grants a user namespace but no mounts in it, and a process cannot leave one.
    if (child := os.fork()) == 0:
        try:
            _bind(lines, scratch)
            os._exit(0)
        finally:
            os._exit(1)
    if os.waitpid(child, 0)[1]:
        return False
    _bind(lines, scratch)
    return True


def _bind(lines: str, scratch: Path) -> None:
    uid, gid = os.geteuid(), os.getegid()
    _call("unshare", _CLONE_NEWNS | (_CLONE_NEWUSER if uid else 0))
    if uid:
        for name, text in {"setgroups": "deny", "uid_map": f"{uid} {uid} 1", "gid_map": f"{gid} {gid} 1"}.items():
            Path("/proc/self", name).write_text(text)
    _mount(b"none", Path("/"), _MS_REC | _MS_SLAVE)
    # On a tmpfs, the file goes away with the last process that uses it.
    _mount(b"tmpfs", scratch)
    file = scratch / "hosts"
    file.write_bytes(lines.encode() + _HOSTS.read_bytes())
    file.chmod(0o644)
    _mount(bytes(file), _HOSTS, _MS_BIND)
    _call("umount2", bytes(scratch), _MNT_DETACH)
    if _NSCD.is_dir():  # it would answer from the host's file
        _mount(b"tmpfs", _NSCD)


def _mount(source: bytes, target: Path, flags: int = 0) -> None:
    """Without flags, `source` is also the type of a new file system."""
    _call("mount", source, bytes(target), None if flags else source, ctypes.c_ulong(flags), None)


def _call(name: str, *arguments: object) -> None:
    if getattr(ctypes.CDLL(None, use_errno=True), name)(*arguments):
        raise OSError(ctypes.get_errno(), f"{name}: {os.strerror(ctypes.get_errno())}")
