"""The clients that ask a cloud from outside, as a fault's experiment and the dashboard have them."""

from __future__ import annotations

from pathlib import Path

from components import services
from components.topology import Topology
from components.variant import Service
from halab.fault.probe import Https, Ping, Token
from halab.stack.keys import Keys

#: Seconds for one answer, by what runs the guests: an emulated one needs a second for what a real one does at once.
PROBE_LIMIT = {"kvm": 2.0, "lxc": 2.0, "qemu": 5.0}
#: Seconds for a login by password.
_LOGIN = 120.0


def entrance(topology: Topology, service: Service) -> tuple[str, int]:
    """Address and port at which clients find a proxied service."""
    make = services.PARTS[service].listener
    assert make is not None, f"{service} is behind HAProxy (components.variant.PROXIED)"
    return str(topology.vip(service).ip), make(topology).port


def ping(topology: Topology) -> Ping:
    """Of the VIP that all services depend on."""
    return Ping(str(topology.vip(Service.GALERA).ip))


def api(topology: Topology, ca: Path, limit: float) -> Https:
    """Keystone's."""
    address, port = entrance(topology, Service.KEYSTONE)
    return Https(address, port, topology.endpoint_host(Service.KEYSTONE), ca, limit)


def log_in(https: Https, keys: Keys) -> Token:
    """By password, once: what it gives is good for an hour. Raises OSError or ValueError."""
    return Token(https, keys.secrets.value("KEYSTONE_ADMIN"), _LOGIN)
