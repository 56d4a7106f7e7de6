"""Where a measurement was taken: the machine, and the versions of halab and of the images."""

from __future__ import annotations

import os
import platform
from typing import Any

from halab import children
from halab.host.machine import cpu_model, meminfo
from halab.stack import pinned
from halab.stack.workspace import Workspace


def host() -> dict[str, Any]:
    """This machine: CPU model, usable cores, memory in GiB, kernel."""
    return {
        "cpu": cpu_model(),
        "cores": len(os.sched_getaffinity(0)),
        "memory_gib": round(meminfo("MemTotal") / 1024, 1),
        "kernel": platform.release(),
    }


def versions(workspace: Workspace) -> dict[str, str]:
    """halab's commit ("" outside a checkout and without git), the suite, and the key of each image."""
    done = children.git(workspace.project, "rev-parse", "--short=12", "HEAD")
    kept = pinned.recorded(workspace)
    return {
        "halab": done.stdout.strip(),
        "suite": workspace.topology.stack.suite,
        **{f"image {name}": pinned.label(name, kept.get(name)) for name in pinned.names(workspace.topology)},
    }
