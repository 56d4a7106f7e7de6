"""What the first bytes of an image's file tell about it. Pure."""

from __future__ import annotations

import struct
from dataclasses import dataclass

from halab.host import budget

#: Bytes that `describe` needs.
HEAD = 0x8006
#: The signatures of archives, and of disk formats that nova does not take without more settings.
_OTHERS = {
    b"KDMV": "a VMDK",
    b"vhdxfile": "a VHDX",
    b"conectix": "a VHD",
    b"<<< ": "a VDI",
    b"PK\x03\x04": "a zip archive",
    b"\x28\xb5\x2f\xfd": "compressed with zstd",
}


@dataclass(frozen=True, slots=True)
class Disk:
    """`format` is glance's word for it. `size`: the bytes that its guest sees."""

    format: str
    size: int

    @property
    def gib(self) -> int:
        return budget.gib(self.size)


def describe(head: bytes, length: int) -> Disk:
    """`length` is that of the whole file. Raises ValueError with the reason why no server could boot it."""
    if not length:
        raise ValueError("it is empty")
    if head.startswith(b"QFI\xfb") and len(head) >= 32:
        backing_file, size = struct.unpack_from(">8xQ8xQ", head)
        if backing_file:
            raise ValueError("it needs a backing file; qemu-img convert -O qcow2 makes one that does not")
        return Disk("qcow2", size)
    if head[0x8001:HEAD] == b"CD001":
        return Disk("iso", length)
    for signature, words in _OTHERS.items():
        if head.startswith(signature):
            raise ValueError(
                f"it is {words}; a qcow2, raw or ISO image is needed, or one of those in xz, gzip or bzip2"
            )
    return Disk("raw", length)
