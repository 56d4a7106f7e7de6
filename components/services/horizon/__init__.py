"""Horizon, the dashboard: a client of the APIs, with no account, database or memory of its own."""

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
from halab.components.services.openstack import KEYSTONE
from halab.components.variant import Service
from halab.components.variant.service import api_of

RECIPE = Recipe(Path(__file__).with_name("horizon.sh"), openstack.SHARED)
_PROGRAM = Path(__file__).parent / "files" / "horizon_wsgi.py"
_PROGRAM_PATH = "/usr/local/lib/halab/horizon_wsgi.py"
#: Of no type in keystone's catalog: no service asks it.
HORIZON = api_of(Service.HORIZON)
#: Where browsers look for it: on its VIP, and through the gateway.
PORT = 443
LOGIN = "/auth/login/"
#: What signs the cookies; the same on every node, so that each knows whom the others have let in.
KEY = "HORIZON_KEY"
SETTINGS = "/etc/openstack-dashboard/local_settings.py"
#: Collected and compressed by Debian's package when it was installed.
_STATIC = "/var/lib/openstack-dashboard/static"

#: What the OpenStack Security Guide's checklist asks of the dashboard, and of its HORIZON_CONFIG.
_CHECKED: Mapping[str, object] = {
    "DISALLOW_IFRAME_EMBED": True,
    "CSRF_COOKIE_SECURE": True,
    "SESSION_COOKIE_SECURE": True,
    "SESSION_COOKIE_HTTPONLY": True,
    "ENFORCE_PASSWORD_CHECK": True,
    "SECURE_PROXY_SSL_HEADER": ("HTTP_X_FORWARDED_PROTO", "https"),
}
_CHECKED_CONFIG: Mapping[str, object] = {
    "password_autocomplete": "off",
    "disable_password_reveal": True,
    "password_validator": {"regex": "^.{12,}$", "help_text": "A password has 12 characters or more."},
}


def hosts(topology: Topology) -> list[str]:
    """The names and addresses by which it may be asked: the VIP's, and the gateways' from outside."""
    outside = [node.nics[1].ip for node in topology.running(Service.GATEWAY)]
    return [topology.endpoint_host(Service.HORIZON), *map(str, (topology.vip(Service.HORIZON).ip, *outside))]


def home(topology: Topology) -> str:
    """The page that follows a login: the overview, or where there are no instances to overlook, the APIs' addresses."""
    return "/project/" if topology.running(Service.NOVA) else "/project/api_access/"


def settings(topology: Topology) -> str:
    """local_settings.py, the same on every node. Debian's snippets beside it say where the static files are.

    Who is logged in is told by a signed cookie: a lost node logs nobody out, and memcached, which asks nobody who they
    are, holds no tokens.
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
    group = HORIZON.user
    # A browser is told how long each file is, so that it keeps its connection, and knows when one breaks.
    uwsgi = openstack.uwsgi(HORIZON, node, {"static-map": f"/static={_STATIC}"})
    return (
        File(SETTINGS, settings(topology), "root", group, 0o640),
        File(_PROGRAM_PATH, _PROGRAM.read_text()),
        File(openstack.uwsgi_path(HORIZON), uwsgi, "root", group, 0o640),
        openstack.unit(HORIZON),
    )


def steps(topology: Topology) -> tuple[Step, ...]:
    nodes = topology.running(Service.HORIZON)
    common = openstack.steps(
        topology,
        HORIZON,
        RECIPE,
        {node.name: _files(topology, node) for node in nodes},
        configure_after=(),
        start_after=(),
        ready_after=(),
        ready_node=nodes[0],
        probe=LOGIN,
        ready_env={"URL": f"https://{topology.endpoint_host(Service.HORIZON)}"},
    )
    secrets = {"configure": frozenset({CA_PEM, KEY})}
    return tuple(replace(step, secrets=secrets.get(step.action, frozenset())) for step in common)


def resource(topology: Topology) -> Resource:
    return openstack.resource(topology, HORIZON, after=(Service.KEYSTONE,))


def _listener(topology: Topology) -> Listener:
    return replace(openstack.listener(topology, HORIZON), port=PORT)


PART = ServicePart(Service.HORIZON, steps, resource, _listener)
