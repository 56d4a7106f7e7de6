"""Runs on a storage node for volumes.py. argv: a pool or a folder, and a volume's name there; stdin: the request."""

# librbd is on the nodes only.
# mypy: disable-error-code="import-not-found"

from __future__ import annotations

import json
import os
import sys
from collections.abc import Callable
from functools import partial
from typing import Any


def serve(request: Any, read: Callable[[int, int], bytes], write: Callable[[bytes, int], int]) -> None:
    if "offset" in request:
        write(request["text"].encode(), request["offset"])
    else:
        found = (read(offset, request["length"]) for offset in request["offsets"])
        print(json.dumps([data.strip(b"\0").decode(errors="replace") for data in found]))


def main(place: str, name: str) -> None:
    request = json.load(sys.stdin)
    if place.startswith("/"):
        file = os.open(f"{place}/{name}", os.O_RDWR | os.O_SYNC)
        serve(request, lambda offset, length: os.pread(file, length, offset), partial(os.pwrite, file))
        return
    import rados
    import rbd

    with (
        rados.Rados(conffile="") as cluster,
        cluster.open_ioctx(place) as pool,
        rbd.Image(pool, name, read_only="offsets" in request) as image,
    ):
        serve(request, image.read, image.write)


if __name__ == "__main__":
    main(*sys.argv[1:])
