"""Runs keystone, and creates the stack's accounts and catalog. A new node copies the fernet keys from its peers."""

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
#: The cost of a password's bcrypt hash, as a power of two. This value is OWASP's minimum and a quarter of the
#: default's cost. A login takes an emulated CPU a second.
ROUNDS = 10
_SCRIPTS = tuple(Path(__file__).parent / "files" / f"keystone_{name}.py" for name in ("accounts", "catalog"))
#: These sections of keystone.conf have their own default for `cache_time`, so each needs the lifetime set.
_CACHED_LONGER = ("domain_config", "identity", "receipt", "revoke")


@dataclass(frozen=True, slots=True)
class Account:
    """A user in keystone. A service that needs more than its API's user declares each further one as a constant.

    The image already has all users but `HALAB` (images/controller/fill_keystone.py).
    """

    name: str
    #: The user is for stacks that have this service.
    service: Service
    #: The name of the secret that holds the password.
    secret: str
    #: The id of the user's domain.
    domain: str = "default"


ADMINISTRATOR = Account("admin", Service.KEYSTONE, ADMIN)
#: The account of halab's own checks and steps, with the admin role in `PROJECT`.
HALAB = Account("halab", Service.KEYSTONE, "KEYSTONE_HALAB")
PROJECT = "admin"
#: The id of the project halab-checks, in which `HALAB` has only the role member, like an ordinary user.
MEMBER_PROJECT = "68616c61622d68616c61622d68616c61"


def _accounts(topology: Topology) -> tuple[Account, ...]:
    accounts = [ADMINISTRATOR, HALAB]
    for api in openstack.apis(topology.stack.services):
        if api is not KEYSTONE:
            accounts.append(Account(name=api.user, service=api.service, secret=api.user_secret))
    accounts += [account for account in declared(Account) if account.service is not Service.KEYSTONE]
    return tuple(accounts)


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
    """The text of a node's keystone.conf. It is the same on all nodes if they share their memcached servers."""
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
    """The JSON document from which a node creates keystone's accounts and catalog (files/keystone_accounts.py).

    A service type that the stack does not run is listed without endpoints.
    """
    unlisted = [service.api for service in Service if service.api and not service.api.listed]
    apis = [api for api in (*openstack.apis(topology.stack.services), *unlisted) if api.catalog_type]
    names: dict[str, str] = {}
    endpoints: dict[str, dict[str, str]] = {}
    for api in apis:
        for service_type, path in api.paths.items():
            names[service_type] = api.user
            endpoints[service_type] = openstack.interfaces(topology, api, path) if topology.running(api.service) else {}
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
            "names": names,
            "endpoints": endpoints,
        },
        indent=2,
    )


def _files(topology: Topology, node: Node) -> tuple[File, ...]:
    group = KEYSTONE.user
    return (
        File("/etc/keystone/keystone.conf", config(topology, node), group=group, mode=0o640),
        openstack.program(KEYSTONE),
        File(openstack.uwsgi_path(KEYSTONE), openstack.uwsgi(KEYSTONE, node), group=group, mode=0o640),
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
    # The second node does the work, because the cluster's own steps run on the first, and a node may have only one CPU.
    chosen = nodes[1 % len(nodes)]
    shares = tuple(_share(node) for node in nodes if len(nodes) > 1)
    common = openstack.steps(
        topology,
        KEYSTONE,
        RECIPE,
        {node.name: _files(topology, node) for node in nodes},
        configure_after=[step.name for step in shares],
        # Keystone can load without a database, and loading takes most of its start.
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
    """Keystone's Pacemaker clone, which starts after the infrastructure that the other APIs need too.

    The reference implementation has the same order (keystone.scenario).
    """
    after = (Service.GALERA, Service.RABBITMQ, Service.MEMCACHED, Service.HAPROXY)
    local = topology.stack.cache is CacheScope.LOCAL
    return openstack.resource(topology, KEYSTONE, after, together=(Service.MEMCACHED,) if local else ())


PART = ServicePart(Service.KEYSTONE, steps, resource, lambda topology: openstack.listener(topology, KEYSTONE))

LOGINS = Bookkeeping(Service.KEYSTONE, table="keystone.user", columns=("last_active_at",))

UPGRADE = Procedure(
    Service.KEYSTONE,
    checks=("keystone-status upgrade check",),
    expand=("keystone-manage db_sync --expand",),
    contract=("keystone-manage db_sync --contract",),
)
