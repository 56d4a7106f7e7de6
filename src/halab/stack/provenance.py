"""Where a measurement was taken: the machine, and the versions of halab and of the images."""

from __future__ import annotations

import os
import platform
from pathlib import Path
from typing import Any

from halab import children, overlay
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


def commit(project: Path) -> str:
    """The last commit that changed more than the manual and the tests; "" without git or a checkout.

    So results still count as being of the same version after the first of them were committed to the manual.
    """
    paths = (":/", ":!docs", ":!tests", ":!*.md")
    return children.git(project, "log", "-1", "--no-show-signature", "--format=%H", "--", *paths).stdout[:12]


def versions(workspace: Workspace) -> dict[str, str]:
    """halab's commit, the suite, the build of OpenStack, the commits of the user's code, and each image's key."""
    kept = pinned.recorded(workspace.paths)
    deployed = workspace.as_deployed() if workspace.description.exists() else workspace
    return {
        "halab": commit(workspace.project),
        "suite": workspace.topology.stack.suite,
        "release": deployed.topology.stack.build.name,
        **{code.key: code.commit[:12] for code in overlay.fetched(deployed.topology.stack)},
        **{f"image {name}": pinned.label(name, kept.get(name)) for name in pinned.names(workspace.topology)},
    }
