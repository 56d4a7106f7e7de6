"""A client of glance that pauses in the middle of an upload and of a download; prints what came back, as JSON."""

import json
import os
import time
from collections.abc import Iterator

import openstack

MIB = 2**20
PAUSE = 8


def slowly(content: bytes) -> Iterator[bytes]:
    for begin in range(0, len(content), MIB):
        time.sleep(PAUSE if begin == MIB else 0)
        yield content[begin : begin + MIB]


if __name__ == "__main__":
    glance, content = openstack.connect().image, os.urandom(50 * MIB)
    image = f"/images/{glance.post('/images', json={'container_format': 'bare', 'disk_format': 'raw'}).json()['id']}"
    sent = glance.put(f"{image}/file", data=slowly(content), headers={"Content-Type": "application/octet-stream"})
    got = glance.get(f"{image}/file", stream=True)
    time.sleep(PAUSE)
    whole, announced = got.content == content, got.headers.get("Content-Length") == str(len(content))
    glance.delete(image)
    print(json.dumps({"upload": sent.status_code, "whole": whole, "length announced": announced}))
