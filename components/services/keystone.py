"""Keystone: identity, fernet tokens with the same keys everywhere, and the accounts that the image has for it."""

from __future__ import annotations

import json
from dataclasses import dataclass, replace
from pathlib import Path

from components.parts import Resource, ServicePart
from components.recipe import File, Recipe
from components.secrets import FERNET
from components.services import memcached, openstack
from components.services.openstack import KEYSTONE
from components.steps import Step, on
from components.topology import Node, Topology
from components.variant import CacheScope, Service

RECIPE = Recipe(Path(__file__).with_suffix(".sh"), openstack.SHARED)
ADMIN = "KEYSTONE_ADMIN"
#: Of a password's hash, as a power of two: a quarter of the default's cost, OWASP's minimum for bcrypt. A login is a
#: second of an emulated CPU.
ROUNDS = 10
_SCRIPT = Path(__file__).parent / "files" / "keystone_accounts.py"


@dataclass(frozen=True, slots=True)
class Account:
    """A user that the image has in keystone (images/controller/fill_keystone.py), for a stack with the service.

    `secret`: that of its password; `domain`: an id.
    """

    name: str
    service: Service
    secret: str
    domain: str = "default"


ADMINISTRATOR = Account("admin", Service.KEYSTONE, ADMIN)
#: The account of halab's own checks and steps, with the admin role in `PROJECT`.
HALAB = Account("halab", Service.KEYSTONE, "KEYSTONE_HALAB")
PROJECT = "admin"
#: It makes the users of heat's stacks, in a domain that is there for them.
STACK_ADMIN = Account("heat_domain_admin", Service.HEAT, "HEAT_DOMAIN", "68656174686561746865617468656174")


def _accounts() -> tuple[Account, ...]:
    return (
        ADMINISTRATOR,
        *(Account(api.user, api.service, api.user_secret) for api in openstack.apis() if api is not KEYSTONE),
        STACK_ADMIN,
        Account("ceilometer", Service.CEILOMETER, "CEILOMETER_USER"),
    )


def config(topology: Topology, node: Node) -> str:
    """keystone.conf; nodes that share their caches have the same."""
    servers = ",".join(memcached.used(topology, node))
    cache = {"enabled": "true", "backend": "oslo_cache.memcache_pool", "memcache_servers": servers}
    return openstack.ini(
        {
            "DEFAULT": {
                "use_stderr": "true",
                "insecure_debug": "false",
                "public_endpoint": openstack.endpoint(topology, KEYSTONE),
                "max_token_size": "255",
                "transport_url": openstack.NO_QUEUE,
            },
            "cache": {**cache, "memcache_dead_retry": "60"} if servers else {"enabled": "false"},
            "credential": {"key_repository": "/etc/keystone/credential-keys"},
            "database": openstack.database(topology, KEYSTONE.user),
            "fernet_tokens": {"key_repository": "/etc/keystone/fernet-keys", "max_active_keys": "3"},
            "identity": {"password_hash_rounds": str(ROUNDS)},
            "oslo_messaging_notifications": {"driver": "noop"},
            "oslo_middleware": {
                "enable_proxy_headers_parsing": "true",
                "max_request_body_size": str(openstack.BODY_LIMIT),
            },
            "security_compliance": {"lockout_failure_attempts": "10", "lockout_duration": "60"},
            "token": {"provider": "fernet"},
        }
    )


def catalog(topology: Topology) -> str:
    """What keystone_accounts.py reads, as JSON: the accounts; the endpoints by type, none where the stack has none."""
    return json.dumps(
        {
            "rounds": ROUNDS,
            "users": [
                {"name": account.name, "domain": account.domain, "secret": account.secret} for account in _accounts()
            ],
            "endpoints": {
                kind: openstack.interfaces(topology, api, path) if topology.running(api.service) else {}
                for api in openstack.apis()
                for kind, path in api.paths.items()
            },
        },
        indent=2,
    )


def _files(topology: Topology, node: Node) -> tuple[File, ...]:
    group = KEYSTONE.user
    return (
        File("/etc/keystone/keystone.conf", config(topology, node), "root", group, 0o640),
        openstack.program(KEYSTONE),
        File(openstack.uwsgi_path(KEYSTONE), openstack.uwsgi(KEYSTONE, node), "root", group, 0o640),
        openstack.unit(KEYSTONE),
    )


def steps(topology: Topology) -> tuple[Step, ...]:
    nodes = topology.running(Service.KEYSTONE)
    # Not the first: the cluster's own steps are done there, and each has one CPU.
    chosen = nodes[1 % len(nodes)]
    common = openstack.steps(
        topology,
        KEYSTONE,
        RECIPE,
        {node.name: _files(topology, node) for node in nodes},
        configure_after=(),
        # It loads without a database, and loading is most of its start.
        start_after=(),
        ready_after=(f"keystone.bootstrap@{chosen.name}", "database.ready"),
        probe="/v3/auth/tokens",
        ready_env={"ADMIN": ADMIN},
        ready_secrets=frozenset({ADMIN}),
        ready_node=chosen,
    )
    keyed = tuple(
        replace(step, secrets=step.secrets | frozenset(FERNET)) if step.action == "configure" else step
        for step in common
    )
    passwords = {account.secret for account in _accounts() if topology.running(account.service)}
    schema = openstack.schema(topology, KEYSTONE, RECIPE, chosen)
    bootstrap = replace(
        schema,
        name=on(RECIPE, "bootstrap", chosen.name),
        action="bootstrap",
        env={
            **schema.env,
            "NAMES": " ".join(sorted(passwords)),
            "LOCKS": " ".join(memcached.places(topology.running(Service.MEMCACHED))),
        },
        files=(
            File("/usr/local/lib/halab/keystone_accounts.py", _SCRIPT.read_text()),
            File("/etc/halab/keystone-catalog.json", catalog(topology)),
        ),
        secrets=frozenset(passwords),
    )
    return (*keyed, bootstrap)


def resource(topology: Topology) -> Resource:
    """After all that the others of the cluster need, as the reference implementation has it (keystone.scenario)."""
    after = (Service.GALERA, Service.RABBITMQ, Service.MEMCACHED, Service.HAPROXY)
    local = topology.stack.cache is CacheScope.LOCAL
    return openstack.resource(KEYSTONE, after, together=(Service.MEMCACHED,) if local else ())


PART = ServicePart(Service.KEYSTONE, steps, resource, lambda topology: openstack.listener(topology, KEYSTONE))
