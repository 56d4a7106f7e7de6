"""The addresses that this host's routes take."""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator, Mapping
from ipaddress import IPv4Network
from typing import Any

from halab import children
from halab.components.variant.values import PRIVATE
from halab.stack.claims import Taken

#: How a clash names a route.
ROUTE = "the route to"


def routes() -> list[Taken]:
    """What the routing tables of this network namespace lead to, default routes left out; [] where ip is missing."""
    try:
        done = children.ask(["ip", "-4", "-json", "route", "show", "table", "all"])
        return list(parse_routes(json.loads(done.stdout or "[]")))
    except ValueError:
        return []


def parse_routes(found: Iterable[Mapping[str, Any]]) -> Iterator[Taken]:
    """The answer of `ip -json route`. A route that covers a whole private range, as VPNs and null routes do, takes
    nothing, unless the host has its own address there."""
    for route in found:
        destination = str(route.get("dst", "default"))
        if destination == "default":
            continue
        cidr = IPv4Network(destination, strict=False)
        covers = any(map(cidr.supernet_of, PRIVATE)) and route.get("protocol") != "kernel"
        if not covers and not cidr.is_loopback:
            device = str(route.get("dev", ""))
            yield Taken(cidr, f"{ROUTE} {cidr}{f' ({device})' if device else ''}", device)
