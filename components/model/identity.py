"""How libvirt objects carry their cloud's id. Pure.

The pool has the id as its UUID. The UUID of each network and domain derives from the id and the object's name, so two
clouds of the same name never share a UUID. Clouds of halab 0.2.0 and earlier have no id.
"""

from __future__ import annotations

from halab.components.model.topology import derived_uuid


def object_uuid(cloud_id: str, name: str) -> str:
    """The UUID of the cloud's network or domain with this libvirt name."""
    return derived_uuid(cloud_id, name)
