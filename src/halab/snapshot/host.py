"""What a saved RAM image needs of a host, and whether this one is that."""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import fields, replace

from halab.backend.hypervisor import programs
from halab.backend.interface import Backend
from halab.host.equipment import qemu
from halab.snapshot.manifest import Host

_WORDS: Mapping[str, str] = {
    "hypervisor": "hypervisor",
    "domain_type": "kind of VM",
    "qemu": "emulator",
    "cpu": "processor",
}


def here(backend: Backend) -> Host:
    """This host, for the cloud's nodes."""
    return Host(backend.family, backend.kind.value, *backend.kind.virtual_hardware(backend.qemu()))


def differs(saved: Host, now: Host) -> str | None:
    """Why RAM saved there cannot be resumed here, in one line, or None."""
    if _series(saved.qemu) == _series(now.qemu):
        now = replace(now, qemu=saved.qemu)
    for one in fields(Host):
        was, is_ = getattr(saved, one.name), getattr(now, one.name)
        if was != is_:
            return f"its RAM was saved under another {_WORDS[one.name]}: {was or 'none'}, here it is {is_ or 'none'}"
    return None


def needs_hosts_packages(saved: Host, backend: Backend) -> bool:
    """Whether an earlier release has saved the RAM under the host's QEMU, and halab's own cannot resume it."""
    if not (backend.is_isolated and differs(saved, here(backend)) and programs.host_has_packages()):
        return False
    return differs(saved, replace(here(backend), qemu=qemu.version(qemu.of_host()))) is None


def _series(version: str) -> str:
    """Debian's builds of one stable series of QEMU resume each other's RAM. Ubuntu's have other machine types."""
    of_debian = re.fullmatch(r"(\d+\.\d+)\.\d+ \(Debian .*\)", version)
    return of_debian[1] if of_debian and "ubuntu" not in version else version
