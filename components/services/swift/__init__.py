"""What Swift's proxies and storage nodes have in common: its configuration, and the rings by which copies are found."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path

from halab.components.model.topology import Topology
from halab.components.recipes.recipe import File
from halab.components.services import openstack
from halab.components.variant import Service
from halab.components.variant.service import api_of

FOLDER = "/etc/swift"
#: Of everything, each on a node of its own.
COPIES = 3
#: What the names of objects are hashed with. Who knows them can choose where objects go; with others none is found.
HASH = ("SWIFT_PREFIX", "SWIFT_SUFFIX")
#: The image's keystone does not know it.
SWIFT = api_of(Service.SWIFT_PROXY)
#: Functions for the recipes of both.
RINGS = Path(__file__).parent / "files" / "swift_rings.sh"
_BUILDER = RINGS.with_suffix(".py")
#: Seconds for a connection and for an answer, between nodes of which each may be an emulated guest at its limit.
TIMEOUTS: Mapping[str, str] = {"conn_timeout": "1", "node_timeout": "30"}


def _config() -> str:
    """swift.conf. An object's metadata, with its name, is an extended attribute, of which ext4 takes 4 KiB."""
    return openstack.ini(
        {
            "swift-hash": {
                "swift_hash_path_prefix": f"@{{{HASH[0]}}}",
                "swift_hash_path_suffix": f"@{{{HASH[1]}}}",
            },
            "swift-constraints": {"max_meta_overall_size": "1024", "max_meta_count": "24"},
            "storage-policy:0": {"name": "copies", "default": "yes"},
        }
    )


def files() -> tuple[File, ...]:
    """What every node of Swift's has."""
    return (
        File(f"{FOLDER}/swift.conf", _config(), "root", SWIFT.user, 0o640),
        File("/usr/local/lib/halab/swift_rings.py", _BUILDER.read_text()),
    )


def storage(topology: Topology) -> str:
    """The storage nodes' addresses, of which the rings are made."""
    return " ".join(str(node.ip) for node in topology.running(Service.SWIFT_STORAGE))
