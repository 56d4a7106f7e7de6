"""Reads and writes a volume where it is stored, past cinder, QEMU and their caches."""

from __future__ import annotations

import json
from collections.abc import Sequence
from pathlib import Path

from halab.components.model.topology import Topology
from halab.components.services import cinder_volume, rbd
from halab.components.variant import Service
from halab.verify.context import Context, script

_PROGRAM = Path(__file__).with_name("volume_io.py")


def node(topology: Topology) -> str:
    """The storage node that is asked."""
    return (topology.running(Service.CEPH) or topology.running(Service.NFS))[0].name


async def _run(context: Context, volume: str, **request: object) -> str:
    place = rbd.VOLUMES if rbd.used(context.topology) else cinder_volume.EXPORT
    body = 'python3 -c "$program" "$place" "volume-$volume" <<<"$request"\n'
    text = script(body, place=place, volume=volume, request=json.dumps(request), program=_PROGRAM.read_text())
    return await context.run(node(context.topology), text)


async def read(context: Context, volume: str, offsets: Sequence[int], length: int) -> list[str]:
    """The text at each offset, without zero bytes."""
    return list(json.loads(await _run(context, volume, offsets=list(offsets), length=length)))


async def write(context: Context, volume: str, offset: int, text: str) -> None:
    await _run(context, volume, offset=offset, text=text)
