"""What this host has: memory, room on disk; and who is asking."""

from __future__ import annotations

import os
import pwd
import shutil
from pathlib import Path

from halab import debug
from halab.host.machine import meminfo, memory_limit


def memory() -> int:
    """MiB that this host has for everything: its memory, or the limit of the control group we are in."""
    total, limit = meminfo("MemTotal"), memory_limit()
    return total if limit is None else min(total, limit[0])


def existing(folder: Path) -> Path:
    """The folder, or the nearest above it that exists."""
    while not folder.exists():
        folder = folder.parent
    return folder


def free(folder: Path) -> int:
    """Bytes free for this user where the folder is or will be."""
    return shutil.disk_usage(existing(folder)).free


def user() -> str:
    """Who asked: behind sudo the one who called it."""
    if os.geteuid() == 0 and (caller := os.environ.get("SUDO_USER")):
        return caller
    try:
        return pwd.getpwuid(os.geteuid()).pw_name
    except KeyError:
        debug.handled()
        return str(os.geteuid())


def occupied(folder: Path) -> int:
    """Bytes that the files below a folder take of the disk; 0 for one that cannot be read."""
    total = 0
    seen: set[tuple[int, int]] = set()
    for where, _folders, files in os.walk(folder):
        for name in files:
            try:
                status = os.lstat(os.path.join(where, name))
            except OSError:
                debug.handled()
                continue
            if (key := (status.st_dev, status.st_ino)) not in seen:
                seen.add(key)
                total += status.st_blocks * 512
    return total
