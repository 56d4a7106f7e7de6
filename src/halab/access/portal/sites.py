"""Translates between the cloud's URLs and the local ones. Pure.

Browsers resolve every name below `localhost` to loopback, and treat it as secure. So one port serves all services, and
each keeps an origin and cookies of its own.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from dataclasses import dataclass

from halab.components.model.topology import Topology
from halab.components.services import haproxy
from halab.components.variant import Service

_ORIGIN = re.compile(rb"https://([\w.-]+)(?::(\d{1,5}))?")


@dataclass(frozen=True, slots=True)
class Site:
    """`host` and `address` are its VIP's. `gateways` are the outer addresses by which the cloud may also link to it."""

    name: str
    host: str
    address: str
    port: int
    gateways: tuple[str, ...] = ()

    @property
    def authority(self) -> str:
        return self.host if self.port == 443 else f"{self.host}:{self.port}"

    def local(self, port: int) -> str:
        return f"http://{self.name}.localhost:{port}"


def sites(topology: Topology) -> tuple[Site, ...]:
    """Horizon comes first."""
    gateways = tuple(str(node.nics[1].ip) for node in topology.running(Service.GATEWAY))
    return tuple(
        Site(one.proxy, topology.endpoint_host(one.service), str(topology.vip(one.service).ip), one.port, gateways)
        for one in sorted(haproxy.listeners(topology), key=lambda one: one.service is not Service.HORIZON)
        if one.mode == "http" and one.tls and not one.inside
    )


def localized(text: bytes, known: Iterable[Site], port: int) -> bytes:
    """The text with every link to one of the sites leading to the local port."""
    local = {
        (host.encode(), site.port): site.local(port).encode()
        for site in known
        for host in (site.host, site.address, *site.gateways)
    }
    return _ORIGIN.sub(lambda link: local.get((link[1], int(link[2] or 443)), link[0]), text)
