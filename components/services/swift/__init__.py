"""Swift's proxies and storage nodes share swift.conf, and the rings that say which nodes store an object."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path

from halab.components.model.topology import Topology
from halab.components.recipes.recipe import File
from halab.components.services import openstack
from halab.components.variant import Service
from halab.components.variant.service import api_of

FOLDER = "/etc/swift"
SWIFT = api_of(Service("swift-proxy"))
STORAGE = Service("swift-storage")
#: The number of nodes that have a copy of each account, container and object.
COPIES = STORAGE.facts.copies
#: The secrets that go into the hash of every name. With other values, no stored object would be found again.
HASH = ("SWIFT_PREFIX", "SWIFT_SUFFIX")
#: The shell functions that build the rings, for the recipes of proxies and storage nodes.
RINGS = Path(__file__).parent / "files" / "swift_rings.sh"
_BUILDER = RINGS.with_suffix(".py")
#: The timeouts in seconds for a connection and for an answer between Swift's nodes. They allow for busy emulated nodes.
TIMEOUTS: Mapping[str, str] = {"conn_timeout": "1", "node_timeout": "30"}


def _config() -> str:
    """The text of swift.conf. It limits an object's metadata, so that it fits ext4's 4 KiB of extended attributes."""
    prefix_secret, suffix_secret = HASH
    return openstack.ini(
        {
            "swift-hash": {
                "swift_hash_path_prefix": f"@{{{prefix_secret}}}",
                "swift_hash_path_suffix": f"@{{{suffix_secret}}}",
            },
            "swift-constraints": {"max_meta_overall_size": "1024", "max_meta_count": "24"},
            "storage-policy:0": {"name": "copies", "default": "yes"},
        }
    )


def files() -> tuple[File, ...]:
    """The files that proxies and storage nodes both get."""
    return (
        File(f"{FOLDER}/swift.conf", _config(), group=SWIFT.user, mode=0o640),
        File("/usr/local/lib/halab/swift_rings.py", _BUILDER.read_text()),
    )


def storage(topology: Topology) -> str:
    """The storage nodes' addresses, from which the rings are built."""
    return " ".join(str(node.ip) for node in topology.running(STORAGE))
