"""Clients for tests/lab/incidents/proxy.py, run under `./halab env`. Each prints what it saw, as JSON."""

import http.client
import json
import os
import ssl
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from urllib.parse import urlsplit

import openstack

CLOUD = openstack.connect()
TOKEN = {"X-Auth-Token": CLOUD.session.get_token()}
TLS = ssl.create_default_context(cafile=CLOUD.session.verify)
RATE = 64 << 10


def connect(service: str) -> http.client.HTTPSConnection:
    url = urlsplit(CLOUD.endpoint_for(service, interface="admin"))
    return http.client.HTTPSConnection(url.hostname, url.port, context=TLS, timeout=120)


def timed(service: str, path: str) -> tuple[int, float]:
    began, connection = time.monotonic(), connect(service)
    connection.request("GET", path, headers=TOKEN)
    response = connection.getresponse()
    response.read()
    return response.status, time.monotonic() - began


def upload(image: str, enough: threading.Event) -> int:
    """64 KiB/s until `enough`, and then the rest."""
    connection, left = connect("image"), 128 * RATE
    headers = {**TOKEN, "Content-Type": "application/octet-stream", "Content-Length": str(left)}
    connection.request("PUT", f"/v2/images/{image}/file", headers=headers)
    while left:
        connection.send(os.urandom(RATE))
        left -= RATE
        enough.wait(1)
    return connection.getresponse().status


def stall() -> http.client.HTTPSConnection:
    """A small request whose body does not come."""
    connection, headers = connect("image"), {**TOKEN, "Content-Type": "application/json", "Content-Length": "2"}
    connection.request("POST", "/v2/images", headers=headers)
    return connection


def crowd() -> dict:
    """Nine slow uploads and nine stalled requests; beside them, three times 50 listings at once."""
    formats = {"container_format": "bare", "disk_format": "raw"}
    images = [CLOUD.image.post("/images", json=formats).json()["id"] for _ in range(9)]
    enough, stalled = threading.Event(), [stall() for _ in range(9)]
    with ThreadPoolExecutor(59) as pool:
        try:
            uploads = [pool.submit(upload, image, enough) for image in images]
            deadline = time.monotonic() + 60
            while sum(image.status == "saving" for image in CLOUD.image.images()) < 9:
                assert time.monotonic() < deadline, "the uploads did not begin"
            listed = [seen for _ in range(3) for seen in pool.map(timed, ["image"] * 50, ["/v2/images"] * 50)]
            under_way = sum(not upload.done() for upload in uploads)
        finally:
            enough.set()
    for image, connection in zip(images, stalled, strict=True):
        connection.close()
        CLOUD.image.delete(f"/images/{image}")
    return {
        "listings": sorted({status for status, _ in listed}),
        "slowest": round(max(seconds for _, seconds in listed), 2),
        "under way": under_way,
        "uploads": [upload.result() for upload in uploads],
    }


def project() -> dict:
    """Create a project, as often as it takes, and delete it."""
    began = time.monotonic()
    while not (made := CLOUD.identity.post("/projects", json={"project": {"name": "beside-a-backup"}})).ok:
        assert time.monotonic() - began < 60, made.text
    seconds = time.monotonic() - began
    CLOUD.identity.delete(f"/projects/{made.json()['project']['id']}")
    return {"seconds": round(seconds, 1)}


def logins() -> dict:
    """Nine logins, so that each keystone uses its pooled database connections."""
    seconds = []
    for _ in range(9):
        began = time.monotonic()
        CLOUD.session.invalidate()
        CLOUD.session.get_token()
        seconds.append(time.monotonic() - began)
    return {"slowest": round(max(seconds), 2)}


def placements() -> list[tuple[int, float]]:
    """Six listings at once, of which every backend gets some."""
    with ThreadPoolExecutor(6) as pool:
        return list(pool.map(timed, ["placement"] * 6, ["/resource_providers"] * 6))


if __name__ == "__main__":
    print(json.dumps({"crowd": crowd, "project": project, "logins": logins, "placements": placements}[sys.argv[1]]()))
