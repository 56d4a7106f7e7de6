"""What must change in keystone's catalog so that halab's entries match the stack file. All other entries stay.

A service of halab's has the attribute `halab`, which holds its own id and those of its endpoints. The image's services
and those of older releases lack it, and are adopted once. This module runs on a node, and on the host for `preview`.
"""

from __future__ import annotations

import json
import uuid
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Literal

MARK = "halab"
#: The URL of every endpoint in the image (images/controller/fill_keystone.py).
_NOWHERE = "http://localhost"
_INTERFACES = ("public", "internal", "admin")
_SELECT = "SELECT JSON_MERGE_PATCH(COALESCE(extra, '{}'), JSON_OBJECT('id', id, 'enabled', enabled"
#: Returns each service and endpoint as a line of JSON.
QUERY = (
    f"{_SELECT}, 'type', type, 'service_id', NULL)) FROM service; "
    f"{_SELECT}, 'service_id', service_id, 'interface', interface, 'region_id', region_id, 'url', url)) FROM endpoint"
)
#: A service or an endpoint, as keystone's API returns it.
Entry = Mapping[str, Any]


@dataclass(frozen=True, slots=True)
class Change:
    """One row to write or delete. `old` is None for a new row, `new` for a deleted row; `kind`: the service type."""

    table: Literal["service", "endpoint"]
    kind: str
    old: Entry | None
    new: Entry | None


def parse(answer: str) -> tuple[list[Entry], list[Entry]]:
    """The services and the endpoints in the answer to `QUERY`."""
    rows = (json.loads(line) for line in answer.split("\n") if line)
    entries = [{**row, "enabled": bool(row["enabled"])} for row in rows]
    return [one for one in entries if "service_id" not in one], [one for one in entries if "service_id" in one]


def changes(wanted: Mapping[str, Any], services: Sequence[Entry], endpoints: Sequence[Entry]) -> list[Change]:
    """The changes in an order that the foreign keys allow. `wanted` is what components/services/keystone.py writes."""
    owned = _marked(services) or _adopted(wanted, services, endpoints)
    by_id = {entry["id"]: entry for entry in (*services, *endpoints)}
    found: list[Change] = []
    for kind in dict.fromkeys((*owned, *wanted["endpoints"])):
        ids, urls = owned.get(kind, {}), wanted["endpoints"].get(kind)
        old = {part: by_id[ids[part]] for part in ids if ids[part] in by_id}
        found += _written(wanted, kind, old) if urls else _removed(kind, old, endpoints)
    return found


def _marked(services: Sequence[Entry]) -> dict[str, dict[str, str]]:
    """halab's ids by type, then by `service` or interface. A user's copy of a service has another id than its mark."""
    marks = (service[MARK] for service in services if _is_marked(service))
    return {mark["type"]: {part: mark[part] for part in mark if part != "type"} for mark in marks}


def _is_marked(service: Entry) -> bool:
    return isinstance(mark := service.get(MARK), dict) and mark.get("service") == service["id"] and "type" in mark


def _adopted(
    wanted: Mapping[str, Any], services: Sequence[Entry], endpoints: Sequence[Entry]
) -> dict[str, dict[str, str]]:
    """The same for a catalog without marks: the services with halab's name, type and region, and a URL of halab's."""
    owned: dict[str, dict[str, str]] = {}
    for service in services:
        kind = service["type"]
        if kind in owned or kind not in wanted["names"] or service.get("name") != wanted["names"][kind]:
            continue
        own = [
            one for one in endpoints if (one["service_id"], one.get("region_id")) == (service["id"], wanted["region"])
        ]
        known = [one for one in own if _is_known(wanted, kind, one["url"])]
        if not known:
            continue
        owned[kind] = {"service": service["id"]}
        for interface in _INTERFACES:
            every = [one for one in own if one["interface"] == interface]
            # An only endpoint with another URL was edited, or has the VIP of a service that has left the stack.
            if chosen := [one for one in every if one in known] or (every if len(every) == 1 else []):
                owned[kind][interface] = chosen[0]["id"]
    return owned


def _is_known(wanted: Mapping[str, Any], kind: str, url: str) -> bool:
    return url == _NOWHERE or f".{wanted['domain']}:" in url or url in wanted["endpoints"][kind].values()


def _written(wanted: Mapping[str, Any], kind: str, old: Mapping[str, Entry]) -> Iterator[Change]:
    urls = wanted["endpoints"][kind]
    # The same ids every time: a transaction that is tried again must not add a second row.
    ids = {
        part: old[part]["id"] if part in old else uuid.uuid5(uuid.NAMESPACE_URL, f"halab:{kind}:{part}").hex
        for part in ("service", *urls)
    }
    rows: dict[str, Entry] = {"service": {"type": kind, "name": wanted["names"][kind], MARK: {"type": kind, **ids}}}
    for interface, url in urls.items():
        rows[interface] = {
            "service_id": ids["service"],
            "interface": interface,
            "region_id": wanted["region"],
            "url": url,
        }
    for part, row in rows.items():
        new = {**old.get(part, {}), **row, "id": ids[part], "enabled": True}
        if new != old.get(part):
            yield Change("service" if part == "service" else "endpoint", kind, old.get(part), new)


def _removed(kind: str, old: Mapping[str, Entry], endpoints: Sequence[Entry]) -> Iterator[Change]:
    """The service itself stays as long as it has an endpoint of the user's."""
    own = [old[interface] for interface in _INTERFACES if interface in old]
    yield from (Change("endpoint", kind, endpoint, None) for endpoint in own)
    service = old.get("service")
    if service is None:
        return
    if all(one in own for one in endpoints if one["service_id"] == service["id"]):
        yield Change("service", kind, service, None)
    elif not _is_marked(service):
        yield Change("service", kind, service, {**service, MARK: {"type": kind, "service": service["id"]}})


def losses(found: Sequence[Change]) -> list[str]:
    """A line for each entry that the changes remove or reset."""
    lines = []
    for change in found:
        if change.old is None:
            continue
        name = (
            f"{change.kind} service"
            if change.table == "service"
            else f"{change.old['interface']} {change.kind} endpoint"
        )
        if change.new is None:
            lines.append(f"remove the {name}")
        elif reset := [key for key, value in change.new.items() if key != MARK and change.old.get(key) != value]:
            values = ", ".join(f"{key} from {change.old.get(key)} to {change.new[key]}" for key in reset)
            lines.append(f"reset the {name}: {values}")
    return lines
