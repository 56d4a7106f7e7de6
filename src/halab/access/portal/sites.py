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
    """An HTTPS service of the cloud, with the host name and the address of its VIP.

    `gateways` has the outer addresses, which the cloud may also use in its links to this service.
    """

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
    """The services that the portal offers, beginning with the web interface."""
    gateways = tuple(str(node.nics[1].ip) for node in topology.running(Service.GATEWAY))
    listeners = sorted(haproxy.listeners(topology), key=lambda listener: not listener.service.facts.start_page)
    offered = []
    for listener in listeners:
        if listener.mode == "http" and listener.tls and not listener.inside:
            host = topology.endpoint_host(listener.service)
            address = str(topology.vip(listener.service).ip)
            offered.append(Site(listener.proxy, host, address, listener.port, gateways))
    return tuple(offered)


def localized(text: bytes, known: Iterable[Site], port: int) -> bytes:
    """Rewrite each link to one of the `known` sites, so that it leads to the portal's local `port`."""
    local = {
        (host.encode(), site.port): site.local(port).encode()
        for site in known
        for host in (site.host, site.address, *site.gateways)
    }
    return _ORIGIN.sub(lambda link: local.get((link[1], int(link[2] or 443)), link[0]), text)
