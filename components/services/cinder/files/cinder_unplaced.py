"""Puts a new volume into `error` when it has had no backend for so long that its scheduler must be lost.

cinder_unplaced.py CONFIG SECONDS. `cinder work-cleanup` makes the same change, but needs an administrator and misses
the volumes whose API was lost. A volume that has a backend is cleaned up by the next cinder-volume.
"""

# Its neighbour is on the guests only.
# mypy: disable-error-code="import-not-found"

from __future__ import annotations

import sys
import time

from service_database import Database

_ROUND = 10
_UNPLACED = """deleted = 0 AND status = 'creating' AND host IS NULL
    AND COALESCE(updated_at, created_at) < UTC_TIMESTAMP() - INTERVAL %s SECOND"""
_END = f"UPDATE volumes SET status = 'error', updated_at = UTC_TIMESTAMP() WHERE id = %s AND {_UNPLACED}"


def main(config: str, seconds: int) -> None:
    database = Database(config)
    while True:
        time.sleep(_ROUND)
        for (volume,) in database.rows(f"SELECT id FROM volumes WHERE {_UNPLACED}", seconds):
            if database.changes(_END, volume, seconds):
                print(f"volume {volume} had no backend after {seconds} s, and is in error", flush=True)


if __name__ == "__main__":
    main(sys.argv[1], int(sys.argv[2]))
