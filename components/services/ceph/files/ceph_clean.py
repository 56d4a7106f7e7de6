"""Exits with 0 if all of argv[1] monitors and OSDs take part, and every placement group has all its copies.

stdin has `ceph status` and `ceph osd pool ls detail`, as a line of JSON each.
"""

from __future__ import annotations

import json
import sys


def main() -> int:
    status, pools = (json.loads(line) for line in sys.stdin if line.strip())
    count, monitors, osds = int(sys.argv[1]), len(status["quorum"]), status["osdmap"]["num_up_osds"]
    # The managers learn of a new pool later than the monitors.
    groups, states = sum(pool["pg_num"] for pool in pools), status["pgmap"]["pgs_by_state"]
    clean = sum(state["count"] for state in states if state["state_name"].startswith("active+clean"))
    print(f"{monitors} monitors and {osds} OSDs of {count} are up; {clean} of {groups} placement groups are clean")
    return 0 if monitors == osds == count and clean == groups else 1


sys.exit(main())
