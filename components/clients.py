"""How a client of the cloud's APIs logs in as admin: the two documents that OpenStack's clients read."""

from __future__ import annotations

import shlex

import yaml

from halab.components.services import openstack
from halab.components.topology import Topology

#: Their names, which are also those of the stack's outputs.
CLOUDS, OPENRC = "clouds.yaml", "openrc"
#: Forgets every other cloud: a client takes what its environment has before what a file says.
FORGET = r"unset OS_CLOUD $(env | sed -n 's/^\(OS_[A-Z0-9_]*\)=.*/\1/p')"
_AWAY = "# For another machine copy the CA certificate along; the addresses are those of the cloud's own network.\n"


def documents(topology: Topology, ca: str, password: str) -> dict[str, str]:
    """Text by name; both hold the password. `ca`: path of the CA certificate.

    Keystone is asked by its address, and what it then names are the `admin` endpoints, which are addresses too: only
    the cloud's own nodes can resolve its names.
    """
    auth = {
        "auth_url": f"{openstack.address(topology, openstack.KEYSTONE)}/v3",
        "username": "admin",
        "password": password,
        "project_name": "admin",
        "user_domain_name": "Default",
        "project_domain_name": "Default",
    }
    others = {"region_name": openstack.REGION, "interface": "admin", "cacert": ca}
    clouds = {"clouds": {str(topology.stack.name): {"auth": auth, **others}}}
    exports = [f"export OS_{key.upper()}={shlex.quote(value)}\n" for key, value in {**auth, **others}.items()]
    return {
        CLOUDS: _AWAY + yaml.safe_dump(clouds, sort_keys=False),
        OPENRC: f"{_AWAY}{FORGET}\n{''.join(exports)}",
    }
