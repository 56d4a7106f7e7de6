"""swift-proxy serves the API of object storage. It stores nothing, and finds an object's copies through the rings."""

from __future__ import annotations

import json
from dataclasses import replace
from pathlib import Path

from halab.components.model.topology import Node, Topology
from halab.components.recipes.parts import Listener, Resource, ServicePart
from halab.components.recipes.recipe import File, Recipe
from halab.components.recipes.steps import Step
from halab.components.services import cloud, keystone, memcached, openstack, swift
from halab.components.services.ceilometer import CEILOMETER
from halab.components.services.interface import service_beside
from halab.components.services.openstack import KEYSTONE
from halab.components.services.swift import SWIFT
from halab.components.variant import Service

SERVICE = service_beside(__file__)
RECIPE = Recipe(Path(__file__).with_name("swift-proxy.sh"), (*openstack.SHARED, swift.RINGS, cloud.BOOTSTRAP))
CONFIG = f"{swift.FOLDER}/proxy-server.conf"
_WANTED = "/etc/halab/swift.json"
#: The role that may use every account and set its quota (keystoneauth's `reseller_admin_role`).
RESELLER = "ResellerAdmin"
#: The middleware in the order of the pipeline, by its names in Swift's package.
_FILTERS = (
    *("catch_errors", "gatekeeper", "healthcheck", "memcache", "listing_formats", "bulk", "tempurl", "formpost"),
    *("crossdomain", "authtoken", "keystoneauth", "staticweb", "copy", "container_quotas", "account_quotas", "slo"),
    *("dlo", "versioned_writes", "symlink"),
)


def config(topology: Topology, node: Node) -> str:
    """The text of proxy-server.conf. If a storage node is silent for `conn_timeout`, the proxy also asks the next."""
    # All proxies share all memcached servers, even in a stack with `cache: local`. With a memcached of its own, a proxy
    # would invalidate the record of an account or container only there.
    servers = memcached.places(topology.running(Service.MEMCACHED))
    filters = [name for name in _FILTERS if servers or name != "memcache"]
    sections = {f"filter:{name}": {"use": f"egg:swift#{name}"} for name in filters}
    sections["filter:authtoken"] = {
        "paste.filter_factory": "keystonemiddleware.auth_token:filter_factory",
        **openstack.authtoken(topology, SWIFT, node),
        # Public objects are served without a token.
        "delay_auth_decision": "true",
    }
    sections["filter:keystoneauth"] |= {"operator_roles": "admin, member", "project_reader_roles": "reader"}
    # Without this, a redirect from behind HAProxy would combine the scheme http with the TLS port.
    sections["filter:staticweb"] |= {"url_base": "https://"}
    sections["filter:versioned_writes"] |= {"allow_versioned_writes": "true", "allow_object_versioning": "true"}
    if servers:
        sections["filter:memcache"] |= {
            "memcache_servers": ",".join(servers),
            "io_timeout": str(memcached.native(topology).timeout),
        }
    return openstack.ini(
        {
            "DEFAULT": {"bind_ip": str(node.ip), "bind_port": str(SWIFT.port), "workers": "0", "log_level": "WARNING"},
            "pipeline:main": {"pipeline": " ".join((*filters, "proxy-server"))},
            "app:proxy-server": {
                "use": "egg:swift#proxy",
                "account_autocreate": "true",
                "concurrent_gets": "true",
                # These records stay in memcached only for a few seconds, because a memcached that was unreachable has
                # missed invalidations.
                "recheck_account_existence": str(memcached.LIFETIME),
                "recheck_container_existence": str(memcached.LIFETIME),
                **swift.TIMEOUTS,
            },
            **sections,
        }
    )


def account(topology: Topology) -> str:
    """The user and roles that Swift needs in keystone, as JSON for cloud_bootstrap.py."""
    # With `service`, Swift may check other users' tokens. With `reader`, the step that waits for the proxy can list the
    # containers of Swift's own project.
    roles = {SWIFT.user: ["service", "reader"]}
    if topology.running(CEILOMETER.service):
        # Ceilometer polls the accounts of all projects.
        roles[CEILOMETER.user] = [RESELLER]
    return json.dumps(
        {
            "keystone": openstack.endpoint(topology, KEYSTONE),
            "login": {"user": keystone.HALAB.name, "project": keystone.PROJECT},
            "users": [SWIFT.user],
            "roles": roles,
            "unassigned roles": [RESELLER],
        },
        indent=2,
    )


def _files(topology: Topology, node: Node) -> tuple[File, ...]:
    return (
        *swift.files(),
        File(CONFIG, config(topology, node), group=SWIFT.user, mode=0o640),
        openstack.unit(SWIFT, command=f"/usr/bin/swift-proxy-server {CONFIG}"),
    )


def steps(topology: Topology) -> tuple[Step, ...]:
    """The steps that create Swift's user in keystone, configure and start the proxies, and wait until they answer."""
    nodes = topology.running(SERVICE)
    account_node = nodes[1 % len(nodes)]
    account_step = cloud.account_step(RECIPE, account_node.name, SWIFT, File(_WANTED, account(topology)))
    api_steps = openstack.steps(
        topology,
        SWIFT,
        RECIPE,
        files={node.name: _files(topology, node) for node in nodes},
        configure_after=(),
        start_after=(),
        ready_after=(account_step.name, f"{swift.STORAGE}.ready"),
        ready_node=account_node,
        more_env={"STORAGE": swift.storage(topology)},
        more_secrets=frozenset(swift.HASH),
    )
    # The shared steps ask for a database's password, but Swift has no database.
    unused = set(SWIFT.schemas.values())
    return (account_step, *(replace(step, secrets=step.secrets - unused) for step in api_steps))


def resource(topology: Topology) -> Resource:
    return openstack.resource(topology, SWIFT, after=(Service.KEYSTONE,))


def _listener(topology: Topology) -> Listener:
    return openstack.listener(topology, SWIFT)


PART = ServicePart(SERVICE, steps, resource=resource, listener=_listener)
