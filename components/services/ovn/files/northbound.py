"""OVN's northbound database (RFC 7047). Only the rows that differ are written, and each keeps its UUID."""

from __future__ import annotations

import json
import socket
import subprocess
from typing import Any

Options = dict[str, Any]
#: The rows' columns, by "TABLE UUID".
State = dict[str, dict[str, Any]]
_DATABASE, _SOCKET = "OVN_Northbound", "/run/ovn/ovnnb_db.sock"
#: They hold the settings of OVN itself, and its counters.
_OWN_TABLES = ("NB_Global", "Connection", "SSL")
#: What ovsdb-server and northd write.
_OBSERVED = ("_uuid", "_version", "up", "status", "dynamic_addresses")
_TIMEOUT = 120


def keep(id: str, options: Options) -> State:
    return _state()


def look(id: str, options: Options, kept: State) -> State:
    return _state()


def put_back(id: str, options: Options, kept: State) -> None:
    if not (operations := difference(_state(), kept)):
        return
    _transact(operations)
    # A sync would keep each neutron busy for seconds.
    if all(map(_is_only_a_note, operations)):
        return
    # Routers would send to the former owner of an address that is given out again.
    forgetting = ["--all", "destroy", "MAC_Binding", "--", "--all", "destroy", "FDB"]
    subprocess.run(["ovn-sbctl", "--no-leader-only", f"--timeout={_TIMEOUT}", "--", *forgetting], check=True)
    subprocess.run(["ovn-nbctl", "--no-leader-only", f"--timeout={_TIMEOUT}", "--wait=hv", "sync"], check=True)


def difference(found: State, kept: State) -> list[dict[str, Any]]:
    """The operations that turn `found` into `kept`."""
    operations: list[dict[str, Any]] = []
    for name in sorted(found.keys() | kept.keys()):
        table, uuid = name.split()
        where = [["_uuid", "==", ["uuid", uuid]]]
        if name not in kept:
            operations.append({"op": "delete", "table": table, "where": where})
        elif name not in found:
            operations.append({"op": "insert", "table": table, "uuid": uuid, "row": kept[name]})
        elif changed := {column: value for column, value in kept[name].items() if found[name][column] != value}:
            operations.append({"op": "update", "table": table, "where": where, "row": changed})
    return operations


def _is_only_a_note(operation: dict[str, Any]) -> bool:
    """Neutron notes its revision numbers in that column."""
    return bool(operation["op"] == "update" and operation["row"].keys() == {"external_ids"})


def _state() -> State:
    tables = [table for table in _call("get_schema", [_DATABASE])["tables"] if table not in _OWN_TABLES]
    results = _transact([{"op": "select", "table": table, "where": []} for table in tables])
    return {
        f"{table} {row['_uuid'][1]}": {column: value for column, value in row.items() if column not in _OBSERVED}
        for table, result in zip(tables, results, strict=True)
        for row in result["rows"]
    }


def _transact(operations: list[dict[str, Any]]) -> list[Any]:
    results: list[Any] = _call("transact", [_DATABASE, *operations])
    for result in results:
        if result and "error" in result:
            raise RuntimeError(f"ovsdb-server: {result['error']}: {result.get('details', '')}")
    return results


def _call(method: str, parameters: list[Any]) -> Any:
    """The protocol has no frames: an answer is whole when it parses."""
    with socket.socket(socket.AF_UNIX) as server:
        server.settimeout(_TIMEOUT)
        server.connect(_SOCKET)
        server.sendall(json.dumps({"method": method, "params": parameters, "id": 1}).encode())
        received = b""
        while block := server.recv(1 << 24):
            received += block
            try:
                answer = json.loads(received) if received.endswith(b"}") else None
            except ValueError:
                answer = None
            if answer and answer["error"]:
                raise RuntimeError(f"ovsdb-server: {answer['error']}")
            if answer:
                return answer["result"]
    raise RuntimeError("ovsdb-server has closed the connection")
