"""What a saved RAM image needs of a host, and whether this one is that."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import fields

from halab.backend.kinds import NodeKind
from halab.snapshot.manifest import Host

_WORDS: Mapping[str, str] = {
    "hypervisor": "hypervisor",
    "domain_type": "kind of VM",
    "qemu": "emulator",
    "cpu": "processor",
}


def here(hypervisor: str, kind: NodeKind) -> Host:
    """This host, for nodes of that kind. `hypervisor` is a backend's family. Raises RefusedError without QEMU."""
    return Host(hypervisor, kind.value, *kind.virtual_hardware())


def differs(saved: Host, now: Host) -> str | None:
    """Why RAM saved there cannot be resumed here, in one line, or None."""
    for one in fields(Host):
        was, is_ = getattr(saved, one.name), getattr(now, one.name)
        if was != is_:
            return f"its RAM was saved under another {_WORDS[one.name]}: {was or 'none'}, here it is {is_ or 'none'}"
    return None
