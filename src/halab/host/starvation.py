"""Whether the host keeps its nodes waiting for so long that short timers would take healthy nodes for lost."""

from __future__ import annotations

import os
import re
from pathlib import Path

from halab.debug import ignoring

#: Below the lowest load per core at which `fast` raised a false alarm (docs/reference/failover.md).
_LOAD_PER_CORE = 10
#: Percent of the last minute in which all processes waited for memory.
_THRASHING = 10
_PROC = Path("/proc")


def seen() -> str:
    """What shows that this host is starved, or "". A kernel without pressure files is judged by its load alone."""
    cores, signs = os.cpu_count() or 1, []
    with ignoring(OSError, ValueError, IndexError):
        if (load := float((_PROC / "loadavg").read_text().split()[0])) > _LOAD_PER_CORE * cores:
            signs.append(f"the load is {load:.0f} on {cores} cores")
    with ignoring(OSError):
        stalled = re.search(r"^full .*avg60=([\d.]+)", (_PROC / "pressure" / "memory").read_text(), re.MULTILINE)
        if stalled and float(stalled[1]) >= _THRASHING:
            signs.append(f"all processes waited for memory for {float(stalled[1]):.0f}% of the last minute")
    return " and ".join(signs)
