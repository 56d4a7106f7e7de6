"""Keystone: identity, fernet keys that new nodes take from their peers, and the accounts and catalog of the stack."""

from __future__ import annotations

import json
from dataclasses import dataclass, replace
from pathlib import Path

from halab.components.model.secrets import FERNET, KEYSTONE_HOSTS, KEYSTONE_SSH
from halab.components.model.topology import Node, Topology
from halab.components.recipes.parts import Resource, ServicePart
from halab.components.recipes.recipe import File, Recipe
from halab.components.recipes.resetting import Bookkeeping
from halab.components.recipes.steps import Step, on
from halab.components.recipes.upgrading import Procedure
from halab.components.services import memcached, openstack
from halab.components.services.keystone.files import keystone_catalog
from halab.components.services.openstack import KEYSTONE
from halab.components.services.registry import declared
from halab.components.variant import CacheScope, Service

RECIPE = Recipe(Path(__file__).with_name("keystone.sh"), openstack.SHARED)
ADMIN = "KEYSTONE_ADMIN"
#: Of a password's hash, as a power of two: a quarter of the default's cost, OWASP's minimum for bcrypt. A login is a
#: second of an emulated CPU.
ROUNDS = 10
_SCRIPTS = tuple(Path(__file__).parent / "files" / f"keystone_{name}.py" for name in ("accounts", "catalog"))
#: The sections whose `cache_time` has a default of its own.
_CACHED_LONGER = ("domain_config", "identity", "receipt", "revoke")


@dataclass(frozen=True, slots=True)
class Account:
    """A user in keystone, for a stack with the service. The image has all but `HALAB` (fill_keystone.py).

    A service declares further ones as constants. `secret` names the password, and `domain` is an id.
    """

    name: str
    service: Service
    secret: str
    domain: str = "default"


ADMINISTRATOR = Account("admin", Service.KEYSTONE, ADMIN)
#: The account of halab's own checks and steps, with the admin role in `PROJECT`.
HALAB = Account("halab", Service.KEYSTONE, "KEYSTONE_HALAB")
PROJECT = "admin"
#: The id of the project halab-checks, in which `HALAB` has only the role member, like an ordinary user.
MEMBER_PROJECT = "68616c61622d68616c61622d68616c61"


def _accounts(topology: Topology) -> tuple[Account, ...]:
    return (
        ADMINISTRATOR,
        HALAB,
        *(
            Account(api.user, api.service, api.user_secret)
            for api in openstack.apis(topology.stack.services)
            if api is not KEYSTONE
        ),
        *(account for account in declared(Account) if account.service is not Service.KEYSTONE),
    )


def _cache(timing: memcached.Timing) -> dict[str, dict[str, str]]:
    lifetime = str(timing.lifetime)
    return {
        "cache": {
            "expiration_time": lifetime,
            "memcache_socket_timeout": str(timing.timeout),
            "memcache_dead_retry": str(timing.dead_retry),
        },
        **{section: {"cache_time": lifetime} for section in _CACHED_LONGER},
    }


def config(topology: Topology, node: Node) -> str:
    """keystone.conf; nodes that share their caches have the same."""
    servers = ",".join(memcached.used(topology, node))
    cache = {"enabled": "true", "backend": "oslo_cache.memcache_pool", "memcache_servers": servers}
    sections = {
        "DEFAULT": {
            "use_stderr": "true",
            "insecure_debug": "false",
            "public_endpoint": openstack.endpoint(topology, KEYSTONE),
            "max_token_size": "255",
            "transport_url": openstack.NO_QUEUE,
        },
        "cache": cache if servers else {"enabled": "false"},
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
    for name, options in _cache(memcached.native(topology)).items():
        sections.setdefault(name, {}).update(options)
    return openstack.ini(sections)


def catalog(topology: Topology) -> str:
    """What keystone_accounts.py reads, as JSON: the accounts; the endpoints by type, none where the stack has none."""
    unlisted = [service.api for service in Service if service.api and not service.api.listed]
    apis = [api for api in (*openstack.apis(topology.stack.services), *unlisted) if api.catalog_type]
    kinds = [(api, kind, path) for api in apis for kind, path in api.paths.items()]
    return json.dumps(
        {
            "rounds": ROUNDS,
            "admin": ADMINISTRATOR.name,
            "own": HALAB.name,
            "project": PROJECT,
            "member_project": MEMBER_PROJECT,
            "users": [
                {"name": account.name, "domain": account.domain, "secret": account.secret}
                for account in _accounts(topology)
            ],
            "region": openstack.REGION,
            "domain": topology.domain,
            "names": {kind: api.user for api, kind, _ in kinds},
            "endpoints": {
                kind: openstack.interfaces(topology, api, path) if topology.running(api.service) else {}
                for api, kind, path in kinds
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


def _share(node: Node) -> Step:
    """The step after which a node answers its peers' requests for its keys."""
    return Step(
        name=on(RECIPE, "share", node.name),
        node=node.name,
        recipe=RECIPE,
        action="share",
        secrets=frozenset({KEYSTONE_SSH, KEYSTONE_HOSTS}),
        after=frozenset({f"machine.secrets@{node.name}"}),
    )


def _with_keys(step: Step, nodes: tuple[Node, ...]) -> Step:
    peers = " ".join(f"{node.name}={node.ip}" for node in nodes if node.name != step.node)
    return replace(step, env={**step.env, "PEERS": peers}, secrets=step.secrets | frozenset(FERNET))


def steps(topology: Topology) -> tuple[Step, ...]:
    nodes = topology.running(Service.KEYSTONE)
    # Not the first: the cluster's own steps are done there, and each has one CPU.
    chosen = nodes[1 % len(nodes)]
    shares = tuple(_share(node) for node in nodes if len(nodes) > 1)
    common = openstack.steps(
        topology,
        KEYSTONE,
        RECIPE,
        {node.name: _files(topology, node) for node in nodes},
        configure_after=[step.name for step in shares],
        # It loads without a database, and loading is most of its start.
        start_after=(),
        ready_after=(f"keystone.bootstrap@{chosen.name}", "database.ready"),
        probe="/v3/auth/tokens",
        ready_env={"LOGIN": f"{HALAB.name} {PROJECT} {HALAB.secret}"},
        ready_secrets=frozenset({HALAB.secret}),
        ready_node=chosen,
        more_env={"IF_EMULATED": openstack.overrides(_cache(memcached.EMULATED))},
    )
    keyed = tuple(_with_keys(step, nodes) if step.action == "configure" else step for step in common)
    passwords = {account.secret for account in _accounts(topology) if topology.running(account.service)}
    schema = openstack.schema(topology, KEYSTONE, RECIPE, chosen)
    bootstrap = replace(
        schema,
        name=on(RECIPE, "bootstrap", chosen.name),
        action="bootstrap",
        env={
            **schema.env,
            "NAMES": " ".join(sorted(passwords)),
            "QUERY": keystone_catalog.QUERY,
            "LOCKS": " ".join(memcached.places(topology.running(Service.MEMCACHED))),
        },
        files=(
            *(File(f"/usr/local/lib/halab/{script.name}", script.read_text()) for script in _SCRIPTS),
            File("/etc/halab/keystone-catalog.json", catalog(topology)),
        ),
        secrets=frozenset(passwords),
    )
    return (*shares, *keyed, bootstrap)


def resource(topology: Topology) -> Resource:
    """After all that the others of the cluster need, as the reference implementation has it (keystone.scenario)."""
    after = (Service.GALERA, Service.RABBITMQ, Service.MEMCACHED, Service.HAPROXY)
    local = topology.stack.cache is CacheScope.LOCAL
    return openstack.resource(topology, KEYSTONE, after, together=(Service.MEMCACHED,) if local else ())


PART = ServicePart(Service.KEYSTONE, steps, resource, lambda topology: openstack.listener(topology, KEYSTONE))

LOGINS = Bookkeeping(Service.KEYSTONE, "keystone.user", ("last_active_at",))

UPGRADE = Procedure(
    Service.KEYSTONE,
    checks=("keystone-status upgrade check",),
    expand=("keystone-manage db_sync --expand",),
    contract=("keystone-manage db_sync --contract",),
)
