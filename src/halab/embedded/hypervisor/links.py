"""The network interfaces where a stack's bridges are."""

from __future__ import annotations

import json
from collections.abc import Sequence

from halab import children
from halab.embedded.hypervisor.paths import HypervisorError


def links(prefix: Sequence[str] = (), *which: str) -> dict[str, str | None]:
    """Each interface, and the bridge that it is on or None; `which`: ip-link(8)'s words for some of them only.

    `prefix`: what to put before a command for it to run where they are. Raises HypervisorError where they are not told.
    """
    command = [*prefix, "ip", "-json", "link", "show", *which]
    done = children.ask(command)
    if done.returncode:
        raise HypervisorError(f"{' '.join(command)}: {done.stderr.strip() or f'exit {done.returncode}'}")
    # Until the kernel has loaded the module for a type, ip prints {} for each interface of another type.
    return {link["ifname"]: link.get("master") for link in json.loads(done.stdout or "[]") if link}
