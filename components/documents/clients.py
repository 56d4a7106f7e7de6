"""Writes clouds.yaml and openrc, with which OpenStack's clients log in to the cloud."""

from __future__ import annotations

import shlex

import yaml

from halab.components.model.topology import Topology
from halab.components.services import openstack

#: Their names, which are also those of the stack's outputs.
CLOUDS, OPENRC = "clouds.yaml", "openrc"
#: Unsets the variables of any other cloud, because a client prefers its environment to a file.
FORGET = r"unset OS_CLOUD $(env | sed -n 's/^\(OS_[A-Z0-9_]*\)=.*/\1/p')"
_AWAY = "# For another machine copy the CA certificate along; the addresses are those of the cloud's own network.\n"


def auth_url(topology: Topology) -> str:
    return f"{openstack.address(topology, openstack.KEYSTONE)}/v3"


def documents(
    topology: Topology, ca: str, password: str, *, named: bool = False, user: str = "admin"
) -> dict[str, str]:
    """Each document's text by its name. Both contain the password. `ca` is the path of the CA certificate.

    `named`: whether the client resolves the cloud's names. Otherwise it gets keystone's address and the `admin`
    endpoints, which are addresses too.
    """
    auth, others = _login(topology, ca, password, named, user)
    clouds = {"clouds": {str(topology.stack.name): {"auth": auth, **others}}}
    exports = [f"export OS_{key.upper()}={shlex.quote(value)}\n" for key, value in (auth | others).items()]
    return {
        CLOUDS: _AWAY + yaml.safe_dump(clouds, sort_keys=False),
        OPENRC: f"{_AWAY}{FORGET}\n{''.join(exports)}",
    }


def variables(topology: Topology, ca: str, password: str, *, named: bool, user: str = "admin") -> dict[str, str]:
    """The same login as environment variables.

    gophercloud takes the user's domain from OS_DOMAIN_ID or OS_DOMAIN_NAME, and refuses both together. Scripts that
    were written for DevStack set the first.
    """
    auth, others = _login(topology, ca, password, named, user)
    login = auth | others | {"domain_id": "default"}
    return {f"OS_{key.upper()}": value for key, value in login.items()}


def _login(topology: Topology, ca: str, password: str, named: bool, user: str) -> tuple[dict[str, str], dict[str, str]]:
    """The login's `auth` section, and its other settings. Each user logs in to the project of the same name."""
    auth = {
        "auth_url": f"{openstack.endpoint(topology, openstack.KEYSTONE)}/v3" if named else auth_url(topology),
        "username": user,
        "password": password,
        "project_name": user,
        "user_domain_name": "Default",
        "project_domain_name": "Default",
    }
    return auth, {"region_name": openstack.REGION, "interface": "public" if named else "admin", "cacert": ca}
