"""swift-proxy: the API of object storage. It keeps nothing, and finds each copy by the rings."""

from __future__ import annotations

import json
from dataclasses import replace
from pathlib import Path

from halab.components.model.secrets import CA_PEM
from halab.components.model.topology import Node, Topology
from halab.components.recipes.parts import Resource, ServicePart
from halab.components.recipes.recipe import File, Recipe
from halab.components.recipes.steps import Step, on
from halab.components.services import cloud, keystone, memcached, openstack, swift
from halab.components.services.ceilometer import CEILOMETER
from halab.components.services.openstack import KEYSTONE
from halab.components.services.swift import SWIFT
from halab.components.variant import Service

RECIPE = Recipe(Path(__file__).with_name("swift-proxy.sh"), (*openstack.SHARED, swift.RINGS, cloud.BOOTSTRAP))
CONFIG = f"{swift.FOLDER}/proxy-server.conf"
_WANTED = "/etc/halab/swift.json"
#: The role that may use every account and set its quota (keystoneauth's `reseller_admin_role`).
RESELLER = "ResellerAdmin"
#: Between a request and its answer, in this order; named as in Swift's package.
_FILTERS = (
    *("catch_errors", "gatekeeper", "healthcheck", "memcache", "listing_formats", "bulk", "tempurl", "formpost"),
    *("crossdomain", "authtoken", "keystoneauth", "staticweb", "copy", "container_quotas", "account_quotas", "slo"),
    *("dlo", "versioned_writes", "symlink"),
)


def config(topology: Topology, node: Node) -> str:
    """proxy-server.conf. A copy on a node that does not answer costs `conn_timeout`: then another is asked as well."""
    # Also with `cache: local`: a proxy invalidates its record of an account or container only in its own memcached.
    servers = memcached.places(topology.running(Service.MEMCACHED))
    filters = [name for name in _FILTERS if servers or name != "memcache"]
    sections = {f"filter:{name}": {"use": f"egg:swift#{name}"} for name in filters}
    sections["filter:authtoken"] = {
        "paste.filter_factory": "keystonemiddleware.auth_token:filter_factory",
        **openstack.authtoken(topology, SWIFT, node),
        # Some objects are for everyone.
        "delay_auth_decision": "true",
    }
    sections["filter:keystoneauth"] |= {"operator_roles": "admin, member", "project_reader_roles": "reader"}
    # Behind HAProxy, a redirect would name http and the port of TLS.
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
                # Seconds in memcached, where a member that was silent has missed the deletions.
                "recheck_account_existence": str(memcached.LIFETIME),
                "recheck_container_existence": str(memcached.LIFETIME),
                **swift.TIMEOUTS,
            },
            **sections,
        }
    )


def account(topology: Topology) -> str:
    """What cloud_bootstrap.py makes in keystone, as JSON."""
    # Ceilometer asks for what every project has.
    measures = {CEILOMETER.user: [RESELLER]} if topology.running(Service.CEILOMETER) else {}
    return json.dumps(
        {
            "keystone": openstack.endpoint(topology, KEYSTONE),
            "login": {"user": keystone.HALAB.name, "project": keystone.PROJECT},
            "users": [SWIFT.user],
            # To check others' tokens, and to list what its own project has, as the gate does.
            "roles": {SWIFT.user: ["service", "reader"], **measures},
            "unassigned roles": [RESELLER],
        },
        indent=2,
    )


def _files(topology: Topology, node: Node) -> tuple[File, ...]:
    return (
        *swift.files(),
        File(CONFIG, config(topology, node), "root", SWIFT.user, 0o640),
        openstack.unit(SWIFT, command=f"/usr/bin/swift-proxy-server {CONFIG}"),
    )


def steps(topology: Topology) -> tuple[Step, ...]:
    nodes = topology.running(Service.SWIFT_PROXY)
    chosen = nodes[1 % len(nodes)]
    made = Step(
        name=on(RECIPE, "account", chosen.name),
        node=chosen.name,
        recipe=RECIPE,
        action="account",
        env={
            "CA_FILE": openstack.CA_FILE,
            "WANTED": _WANTED,
            "PASSWORDS": f"{keystone.HALAB.secret} {SWIFT.user_secret}",
        },
        files=(cloud.PROGRAM, File(_WANTED, account(topology))),
        secrets=frozenset({CA_PEM, keystone.HALAB.secret, SWIFT.user_secret}),
        after=frozenset({on(RECIPE, "configure", chosen.name), "keystone.ready"}),
        timeout=900,
    )
    common = openstack.steps(
        topology,
        SWIFT,
        RECIPE,
        {node.name: _files(topology, node) for node in nodes},
        configure_after=(),
        start_after=(),
        ready_after=(made.name, f"{Service.SWIFT_STORAGE}.ready"),
        # As text an empty list is answered 204.
        ready_node=chosen,
        more_env={"STORAGE": swift.storage(topology)},
        more_secrets=frozenset(swift.HASH),
    )
    # It has no database.
    return (made, *(replace(step, secrets=step.secrets - set(SWIFT.schemas.values())) for step in common))


def resource(topology: Topology) -> Resource:
    return openstack.resource(topology, SWIFT, after=(Service.KEYSTONE,))


PART = ServicePart(Service.SWIFT_PROXY, steps, resource, lambda topology: openstack.listener(topology, SWIFT))
