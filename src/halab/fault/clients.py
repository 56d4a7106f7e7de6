"""The clients that ask a cloud from outside, as a fault's experiment and the dashboard have them."""

from __future__ import annotations

from pathlib import Path

from halab.components import services
from halab.components.topology import Topology
from halab.components.variant import Service
from halab.fault.probe import Https, Password, Ping, Token
from halab.stack.account import Login
from halab.stack.nodes import EMULATED

#: Seconds for one answer, by what runs the guests: an emulated one needs a second for what a real one does at once.
PROBE_LIMIT = {"kvm": 2.0, "lxc": 2.0, "qemu": 5.0}
#: Seconds from one login to the next: a password's hash takes an emulated CPU a second.
LOGIN_INTERVAL = {"kvm": 1.0, "lxc": 1.0, "qemu": 4.0}
#: Seconds for the first login.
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


def password(topology: Topology, ca: Path, domain_type: str, login: Login) -> Password:
    """The login probe. Under emulation its timeout is three times that of the other probes."""
    return Password(api(topology, ca, PROBE_LIMIT[domain_type] * (3 if domain_type == EMULATED else 1)), login)


def log_in(https: Https, password: Password) -> Token:
    """The token probe, which is good for an hour. Raises OSError, ValueError or HTTPException."""
    return Token(https, password, _LOGIN)
