"""Takes a neutron that does not answer out of the hash ring, which decides who handles each of OVN's events.

neutron_ring.py CONFIG PORT PATH SECONDS: a member's health check is at PORT and PATH, and has SECONDS to answer.

By itself a member leaves the ring after two minutes, and until then nova hears nothing of its share of new ports. The
member's row is only made older. If it lives after all, it renews the row within 15 s; it would not make a new one.
"""

# Its neighbour is on the guests only.
# mypy: disable-error-code="import-not-found"

from __future__ import annotations

import socket
import sys
import time
from collections.abc import Callable
from contextlib import closing
from functools import partial
from http.client import HTTPConnection, HTTPException

from service_database import Database

#: neutron's HASH_RING_NODES_TIMEOUT is 120 s. It deletes rows that are days old.
_MEMBERS = "SELECT DISTINCT hostname FROM ovn_hash_ring WHERE updated_at > UTC_TIMESTAMP() - INTERVAL 120 SECOND"
_EXPIRE = "UPDATE ovn_hash_ring SET updated_at = UTC_TIMESTAMP() - INTERVAL 10 MINUTE WHERE hostname = %s"


def passes_check(port: int, path: str, seconds: float, host: str) -> bool:
    try:
        with closing(HTTPConnection(host, port, timeout=seconds)) as connection:
            connection.request("GET", path)
            return connection.getresponse().status == 200
    except (OSError, HTTPException):
        return False


def watch(config: str, answers: Callable[[str], bool], seconds: float) -> None:
    database, own = Database(config), socket.gethostname()
    while True:
        time.sleep(seconds)
        members = {hostname for (hostname,) in database.rows(_MEMBERS)}
        # Only a member that can take the events over removes another, so that the ring does not run empty.
        if own not in members:
            continue
        for member in sorted(members - {own}):
            if not answers(member) and answers(own) and database.changes(_EXPIRE, member):
                print(f"{member} does not answer, and leaves the hash ring", flush=True)


if __name__ == "__main__":
    patience = float(sys.argv[4])
    watch(sys.argv[1], partial(passes_check, int(sys.argv[2]), sys.argv[3], patience), patience)
