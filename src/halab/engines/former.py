"""Migrates states of halab 0.1.0 for the Pulumi CLI.

Those states tie a node's disk, seed and steps to its domain by `replaceWith`. Pulumi deletes such resources in any
order, so the node could be gone before its clusters are told.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

from halab.labels import type_of

_COMMAND = "command:remote:Command"
_NETWORK = "libvirt:index/network:Network"
_DOMAIN = "libvirt:index/domain:Domain"
#: The property by which a step depends on its members (components/bootstrap.py).
_DEPENDS = "logging"


def migrate(resources: Iterable[dict[str, Any]]) -> bool:
    """Rewrite a checkpoint's resources as today's program declares them. Returns whether any changed."""
    changed = False
    for resource in resources:
        named = resource.get("replaceWith") or []
        networks = [urn for urn in named if type_of(urn) == _NETWORK]
        if named == networks:
            continue
        changed = True
        resource["replaceWith"] = networks
        if resource["type"] == _COMMAND:
            domains = sorted(urn for urn in named if type_of(urn) == _DOMAIN)
            resource["replaceOnChanges"] = [_DEPENDS]
            resource["propertyDependencies"] = {**(resource.get("propertyDependencies") or {}), _DEPENDS: domains}
            resource["dependencies"] = sorted({*(resource.get("dependencies") or []), *domains})
    return changed
