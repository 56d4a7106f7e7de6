"""Horizon, the dashboard. It is a client of the APIs, and has no user in keystone, no database and no cache."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path

from halab.components.model.secrets import CA_PEM
from halab.components.model.topology import Node, Topology
from halab.components.recipes.parts import Listener, Resource, ServicePart
from halab.components.recipes.recipe import File, Recipe
from halab.components.recipes.steps import Step
from halab.components.services import openstack
from halab.components.services.interface import service_beside
from halab.components.services.openstack import KEYSTONE
from halab.components.variant import Service
from halab.components.variant.service import api_of

SERVICE = service_beside(__file__)
RECIPE = Recipe(Path(__file__).with_name("horizon.sh"), openstack.SHARED)
_PROGRAM = Path(__file__).parent / "files" / "horizon_wsgi.py"
_PROGRAM_PATH = "/usr/local/lib/halab/horizon_wsgi.py"
HORIZON = api_of(SERVICE)
#: The port on which browsers reach the dashboard, both on its VIP and on the gateways.
PORT = 443
LOGIN = "/auth/login/"
#: The secret that signs the cookies. All nodes have the same, so that each accepts the others' sessions.
KEY = "HORIZON_KEY"
SETTINGS = "/etc/openstack-dashboard/local_settings.py"
#: The static files, which Debian's package collects and compresses when it is installed.
_STATIC = "/var/lib/openstack-dashboard/static"

#: The settings that the OpenStack Security Guide's checklist asks for.
_CHECKED: Mapping[str, object] = {
    "DISALLOW_IFRAME_EMBED": True,
    "CSRF_COOKIE_SECURE": True,
    "SESSION_COOKIE_SECURE": True,
    "SESSION_COOKIE_HTTPONLY": True,
    "ENFORCE_PASSWORD_CHECK": True,
    "SECURE_PROXY_SSL_HEADER": ("HTTP_X_FORWARDED_PROTO", "https"),
}
#: The entries of HORIZON_CONFIG that the same checklist asks for.
_CHECKED_CONFIG: Mapping[str, object] = {
    "password_autocomplete": "off",
    "disable_password_reveal": True,
    "password_validator": {"regex": "^.{12,}$", "help_text": "A password has 12 characters or more."},
}


def hosts(topology: Topology) -> list[str]:
    """Django's ALLOWED_HOSTS, which are the VIP's name and address, and the gateways' outer addresses."""
    outer_addresses = [str(node.nics[1].ip) for node in topology.running(Service.GATEWAY)]
    return [topology.endpoint_host(SERVICE), str(topology.vip(SERVICE).ip), *outer_addresses]


def home(topology: Topology) -> str:
    """The page that follows a login: the project's overview, or the list of APIs in a cloud without nova."""
    return "/project/" if topology.running(Service.NOVA) else "/project/api_access/"


def settings(topology: Topology) -> str:
    """The text of local_settings.py, the same on every node. Debian's snippets beside it locate the static files.

    Sessions are kept in signed cookies. So the loss of a node logs nobody out, and no token is stored in memcached,
    which has no authentication.
    """
    values: Mapping[str, object] = {
        "SECRET_KEY": f"@{{{KEY}}}",
        "ALLOWED_HOSTS": hosts(topology),
        "SESSION_ENGINE": "django.contrib.sessions.backends.signed_cookies",
        "OPENSTACK_KEYSTONE_URL": f"{openstack.endpoint(topology, KEYSTONE)}/v3",
        "OPENSTACK_SSL_CACERT": openstack.CA_FILE,
        "LOGGING": {
            "version": 1,
            "disable_existing_loggers": False,
            "formatters": {"line": {"format": "%(levelname)s %(name)s %(message)s"}},
            "handlers": {"journal": {"class": "logging.StreamHandler", "formatter": "line"}},
            "root": {"handlers": ["journal"], "level": "INFO"},
        },
        **_CHECKED,
    }
    lines = "".join(f"{name} = {value!r}\n" for name, value in values.items())
    config = {"user_home": home(topology), **_CHECKED_CONFIG}
    return f"from openstack_dashboard.settings import HORIZON_CONFIG\n\n{lines}HORIZON_CONFIG.update({config!r})\n"


def _files(topology: Topology, node: Node) -> tuple[File, ...]:
    # uwsgi serves static files with their length, so that a browser can keep its connection and detect a broken one.
    uwsgi = openstack.uwsgi(HORIZON, node, extra={"static-map": f"/static={_STATIC}"})
    return (
        File(SETTINGS, settings(topology), group=HORIZON.user, mode=0o640),
        File(_PROGRAM_PATH, _PROGRAM.read_text()),
        File(openstack.uwsgi_path(HORIZON), uwsgi, group=HORIZON.user, mode=0o640),
        openstack.unit(HORIZON),
    )


def steps(topology: Topology) -> tuple[Step, ...]:
    """The steps that configure and start Horizon on its nodes, and wait until it serves the login page."""
    nodes = topology.running(SERVICE)
    api_steps = openstack.steps(
        topology,
        HORIZON,
        RECIPE,
        files={node.name: _files(topology, node) for node in nodes},
        configure_after=(),
        start_after=(),
        ready_after=(),
        ready_node=nodes[0],
        probe=LOGIN,
        ready_env={"URL": f"https://{topology.endpoint_host(SERVICE)}"},
    )
    # The shared steps ask for passwords in keystone and in the database, which Horizon does not have.
    secrets_by_action = {"configure": frozenset({CA_PEM, KEY})}
    return tuple(replace(step, secrets=secrets_by_action.get(step.action, frozenset())) for step in api_steps)


def resource(topology: Topology) -> Resource:
    return openstack.resource(topology, HORIZON, after=(Service.KEYSTONE,))


def _listener(topology: Topology) -> Listener:
    return replace(openstack.listener(topology, HORIZON), port=PORT)


PART = ServicePart(SERVICE, steps, resource=resource, listener=_listener)
