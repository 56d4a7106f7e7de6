"""Gnocchi stores the cloud's measures and serves them through an API.

The index is in the database. The values are in Redis, which every node reaches and which survives the loss of a node.
"""

from __future__ import annotations

from pathlib import Path

from halab.components.model.topology import Node, Topology
from halab.components.recipes.recipe import Recipe
from halab.components.recipes.resetting import Store
from halab.components.services import openstack, redis
from halab.components.services.interface import service_beside
from halab.components.variant.service import api_of

SERVICE = service_beside(__file__)
GNOCCHI = api_of(SERVICE)
RECIPE = Recipe(Path(__file__).with_name("gnocchi.sh"), openstack.SHARED)
CONFIG = "/etc/gnocchi/gnocchi.conf"


def config(topology: Topology, node: Node) -> str:
    """The text of gnocchi.conf. New measures wait in Redis, and are processed every `metric_processing_delay` s."""
    # Gnocchi takes the database's URL from its section `indexer`.
    database = dict(openstack.database(topology, GNOCCHI.user))
    del database["connection"]
    return openstack.ini(
        {
            "api": {"auth_mode": "keystone", "enable_proxy_headers_parsing": "true", "operation_timeout": "60"},
            "database": database,
            "indexer": {"url": openstack.connection(topology, GNOCCHI.user)},
            "keystone_authtoken": openstack.authtoken(topology, GNOCCHI, node),
            "metricd": {"greedy": "false", "metric_processing_delay": "15", "processing_replicas": "1"},
            "storage": {"driver": "redis", "redis_url": redis.url(topology)},
        }
    )


PART = openstack.part(
    GNOCCHI,
    RECIPE,
    CONFIG,
    config,
    start_after=("redis.ready",),
    ready_after=("keystone.ready", "redis.ready"),
    secrets=frozenset({redis.PASSWORD}),
)

MEASURES = Store(SERVICE, name="measures", program="measures", options={"config": CONFIG}, is_shared=True)
