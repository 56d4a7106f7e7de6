"""Writes Swift's rings from the list of its storage nodes alone, the same on every node.

In: argv[1] the folder; argv[2:] the storage nodes' addresses in the order in which the nodes came. A ring is built as
it would have grown, a node at a time: so one node more or less moves at most one copy of anything.
"""

# Swift is in the image only.
# mypy: disable-error-code="import-not-found"

from __future__ import annotations

import os
import sys

from swift.common.ring import RingBuilder

#: What a ring is made with stays for good: objects are found by it. 64 partitions are enough for 32 nodes.
_POWER, _COPIES, _SEED = 6, 3, "halab"
_PORTS = {"account": 6202, "container": 6201, "object": 6200}
_DEVICE = "disk"


def build(addresses: list[str], port: int) -> RingBuilder:
    builder = RingBuilder(_POWER, _COPIES, min_part_hours=0)
    for number, address in enumerate(addresses):
        place = {"ip": address, "port": port, "replication_ip": address, "replication_port": port}
        builder.add_dev({"id": number, "region": 1, "zone": number + 1, "device": _DEVICE, "weight": 100, **place})
        if number + 1 >= _COPIES:
            builder.rebalance(seed=_SEED)
    return builder


def main() -> None:
    # Swift writes a ring beside the old one only where that is in the working directory.
    os.chdir(sys.argv[1])
    for kind, port in _PORTS.items():
        build(sys.argv[2:], port).get_ring().save(f"{kind}.ring.gz")


main()
