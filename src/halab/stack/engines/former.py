"""States that halab 0.1.0 wrote, as the Pulumi CLI needs them.

There a VM was replaced with its disk and seed, and the steps that name it as a member with all three, by `replaceWith`:
of what it finds so, Pulumi deletes the first in no order, and the VM may go before the clusters are told.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

from halab.labels import type_of

_COMMAND, _NETWORK, _DOMAIN = "command:remote:Command", "libvirt:index/network:Network", "libvirt:index/domain:Domain"
#: The property by which a step hangs on its members (components/bootstrap.py).
_HANGS = "logging"


def mend(resources: Iterable[dict[str, Any]]) -> bool:
    """Writes down in a checkpoint's resources what today's program says of them; whether any was a former one."""
    changed = False
    for one in resources:
        named = one.get("replaceWith") or []
        networks = [urn for urn in named if type_of(urn) == _NETWORK]
        if named == networks:
            continue
        changed = True
        one["replaceWith"] = networks
        if one["type"] == _COMMAND:
            domains = sorted(urn for urn in named if type_of(urn) == _DOMAIN)
            one["replaceOnChanges"] = [_HANGS]
            one["propertyDependencies"] = {**(one.get("propertyDependencies") or {}), _HANGS: domains}
            one["dependencies"] = sorted({*(one.get("dependencies") or []), *domains})
    return changed
