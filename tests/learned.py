"""What halab learns of a host once, and keeps in its state folder: whether KVM works, and what QEMU can do.

Finding that out takes up to half a minute, so the tests' state folders get a copy.
"""

from __future__ import annotations

import fcntl
import os
import shutil
import tempfile
from functools import cache
from pathlib import Path

from halab import tools
from halab.backend.hypervisor import Hypervisor
from halab.host.probe import virt_type
from halab.project import cache_root

LACKING = [] if tools.are_made() else ["halab's tools"]
#: halab and libvirt renew what they find there if it is out of date. Some tests change `cache_root`.
_FOLDER = cache_root() / "tests-learned"
_TOOLS = tools.folder().parent
CAPABILITIES = Path("cache/libvirt")


@cache
def _learn() -> None:
    (_FOLDER / CAPABILITIES).mkdir(parents=True, exist_ok=True)
    kvm = virt_type(_FOLDER).kvm
    if os.geteuid() != 0 or LACKING:
        return
    # The folder has to be short enough for a socket's path.
    with tempfile.TemporaryDirectory(prefix="hq") as state:
        Path(state, "cache").symlink_to(_FOLDER / "cache")
        hypervisor = Hypervisor("learner", Path(state), kvm=kvm)
        try:
            hypervisor.start()
        finally:
            hypervisor.remove()


def lend_tools(cache_folder: Path) -> Path:
    """Make it a cache that has this machine's tools, and return it."""
    cache_folder.mkdir(parents=True, exist_ok=True)
    if not LACKING and not (cache_folder / "tools").exists():
        (cache_folder / "tools").symlink_to(_TOOLS)
    return cache_folder


def hand_on(state: Path) -> None:
    """Make it a state folder in which halab has looked at this host before."""
    _FOLDER.mkdir(parents=True, exist_ok=True)
    state.mkdir(parents=True, exist_ok=True)
    with _FOLDER.with_suffix(".lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        _learn()
        shutil.copytree(_FOLDER / "cache", state / "cache", dirs_exist_ok=True)
        if (_FOLDER / "probe.json").exists():
            shutil.copy(_FOLDER / "probe.json", state)
