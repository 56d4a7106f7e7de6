"""The addresses that this host's routes take."""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator, Mapping
from ipaddress import IPv4Network
from typing import Any

from halab import children
from halab.stack.claims import Taken


def routes() -> list[Taken]:
    """What the routing tables of this network namespace lead to, default routes left out; [] where ip is missing."""
    try:
        done = children.ask(["ip", "-4", "-json", "route", "show", "table", "all"])
        return list(parse_routes(json.loads(done.stdout or "[]")))
    except ValueError:
        return []


def parse_routes(found: Iterable[Mapping[str, Any]]) -> Iterator[Taken]:
    """The answer of `ip -json route`. Half of the address space is a default route in two pieces, as VPNs make them."""
    for route in found:
        destination = str(route.get("dst", "default"))
        if destination == "default":
            continue
        cidr = IPv4Network(destination, strict=False)
        if cidr.prefixlen > 1 and not cidr.is_loopback:
            device = str(route.get("dev", ""))
            yield Taken(cidr, f"the route to {cidr}{f' ({device})' if device else ''}", device)
