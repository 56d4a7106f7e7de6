#!/usr/bin/python3
"""Gives each of neutron's logical switches the id of its network as its UUID.

Neutron 2025.1 leaves the UUID to OVN. Later releases look a switch up by the network's id, and create a second one of
the same name if they find none. The ports of the two then no longer reach each other, so such twins are joined.
"""

from __future__ import annotations

import json
import re
import subprocess
import sys
import time
from collections.abc import Iterable, Sequence
from typing import Any

Row = dict[str, Any]
_CLIENT = ("ovsdb-client", "--timeout=60", "--no-leader-only", "transact", "unix:/run/ovn/ovnnb_db.sock")
_NAME = re.compile(r"neutron-([0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12})")
_TABLE = "Logical_Switch"
_ATTEMPTS = 10


def misnamed(switches: Iterable[Row]) -> dict[str, list[Row]]:
    """By a network's id, all of its switches, if any of them has another UUID."""
    networks: dict[str, list[Row]] = {}
    for switch in switches:
        if name := _NAME.fullmatch(switch["name"]):
            networks.setdefault(name[1], []).append(switch)
    return {network: rows for network, rows in networks.items() if any(row["_uuid"][1] != network for row in rows)}


def joining(network: str, switches: Sequence[Row]) -> list[Row]:
    """The transaction that leaves one switch with all that these have. It fails if one's ports have changed since."""
    others = [switch for switch in switches if switch["_uuid"][1] != network]
    own = next((switch for switch in switches if switch not in others), None)
    row = {column: value for column, value in (own or others[0]).items() if not column.startswith("_")}
    for column, value in row.items():
        if isinstance(value, list) and value[0] != "map":
            members = {uuid for switch in switches for uuid in _references(switch[column])}
            row[column] = ["set", [["uuid", uuid] for uuid in sorted(members)]]
    unchanged = [
        _operation("wait", switch, columns=["ports"], until="==", rows=[{"ports": switch["ports"]}], timeout=0)
        for switch in switches
    ]
    write = (
        _operation("update", own, row=row) if own else {"op": "insert", "table": _TABLE, "uuid": network, "row": row}
    )
    return [*unchanged, write, *(_operation("delete", switch) for switch in others)]


def _references(value: list[Any]) -> list[str]:
    """OVSDB writes a set of one as its member."""
    return [uuid for _, uuid in (value[1] if value[0] == "set" else [value])]


def _operation(name: str, switch: Row, **members: object) -> Row:
    return {"op": name, "table": _TABLE, "where": [["_uuid", "==", switch["_uuid"]]], **members}


def _transact(operations: Sequence[Row]) -> Any:
    return json.loads(subprocess.check_output([*_CLIENT, json.dumps(["OVN_Northbound", *operations])]))


def main() -> None:
    errors: list[object] = []
    for _ in range(_ATTEMPTS):
        (answer,) = _transact([{"op": "select", "table": _TABLE, "where": []}])
        if not (networks := misnamed(answer["rows"])):
            print("every logical switch has the id of its network")
            return
        results = [result for network, rows in networks.items() for result in _transact(joining(network, rows))]
        errors = [result for result in results if result and "error" in result]
        time.sleep(0.2)
    sys.exit(f"logical switches still lack the ids of their networks after {_ATTEMPTS} attempts: {errors[:1]}")


if __name__ == "__main__":
    main()
