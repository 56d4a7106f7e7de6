"""The addresses that this host's routes take."""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator, Mapping
from ipaddress import IPv4Network
from typing import Any

from halab import children, debug
from halab.backend.network.claims import Taken
from halab.components.variant.values import PRIVATE


def routes() -> list[Taken]:
    """The destinations in all routing tables of this network namespace; none if `ip` gives no usable answer."""
    try:
        reply = children.ask(["ip", "-4", "-json", "route", "show", "table", "all"])
        return list(parse_routes(json.loads(reply.stdout or "[]")))
    except ValueError:
        debug.handled()
        return []


def parse_routes(table: Iterable[Mapping[str, Any]]) -> Iterator[Taken]:
    """Reads the output of `ip -json route`.

    Default routes take no addresses. Neither does a route that covers a whole private range, as those of VPNs do,
    unless the host has its own address there.
    """
    for route in table:
        destination = str(route.get("dst", "default"))
        if destination == "default":
            continue
        cidr = IPv4Network(destination, strict=False)
        is_catch_all = any(map(cidr.supernet_of, PRIVATE)) and route.get("protocol") != "kernel"
        if is_catch_all or cidr.is_loopback:
            continue
        device = str(route.get("dev", ""))
        description = f"the route to {cidr} ({device})" if device else f"the route to {cidr}"
        yield Taken(cidr, description, device, is_route=True)
