"""Whether a user who is not root can build images: that takes a user namespace with all ids of a Debian system."""

from __future__ import annotations

import os
import shutil
from pathlib import Path

from halab import children
from halab.host import capacity

#: unshare(1)'s.
OPTIONS = ("--user", "--map-root-user", "--map-auto")
_IDS = 65536
#: The kernel's settings that forbid it: the value that does, and one that does not. Ubuntu comes with the first.
_SWITCHES = {
    "kernel.apparmor_restrict_unprivileged_userns": ("1", "0"),
    "kernel.unprivileged_userns_clone": ("0", "1"),
    "user.max_user_namespaces": ("0", "15000"),
}


def lacking() -> tuple[str, str] | None:
    """What stands against it, and what the admin has to do; None for root, and where a trial works."""
    if os.geteuid() == 0:
        return None
    tried = children.ask(
        ["unshare", "--mount", *OPTIONS, "sh", "-c", "mount -t tmpfs t /tmp && chown 65534:65534 /tmp"]
    )
    if not tried.returncode:
        return None
    if shutil.which("newuidmap") is None:
        return "newuidmap is not installed", "apt-get install uidmap"
    return why(capacity.user(), Path("/")) or (" ".join(tried.stderr.split()), "user namespaces, or a build as root")


def why(user: str, root: Path) -> tuple[str, str] | None:
    """The same, as far as the files of the system at `root` tell."""
    files = [_ranges(root / "etc" / name) for name in ("subuid", "subgid")]
    if not all(any(owner == user and count >= _IDS for owner, _, count in ranges) for ranges in files):
        first = max((begin + count for ranges in files for _, begin, count in ranges), default=100_000)
        free = f"{first}-{first + _IDS - 1}"
        fix = f"usermod --add-subuids {free} --add-subgids {free} {user}"
        return f"{user} has no {_IDS} ids in /etc/subuid and /etc/subgid", fix
    for name, (off, on) in _SWITCHES.items():
        file = root / "proc/sys" / name.replace(".", "/")
        if file.exists() and file.read_text().strip() == off:
            return f"the kernel forbids user namespaces ({name} is {off})", f"sysctl {name}={on}"
    return None


def _ranges(file: Path) -> list[tuple[str, int, int]]:
    rows = [line.split(":") for line in file.read_text().split()] if file.exists() else []
    return [(row[0], int(row[1]), int(row[2])) for row in rows if len(row) == 3 and (row[1] + row[2]).isdigit()]
