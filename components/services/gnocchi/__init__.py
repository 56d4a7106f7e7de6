"""Gnocchi: the measures of what the cloud does, and their API. Which there are is in the database, their values are in
Redis: every node reaches both, no storage node can take them along, and Redis is there for coordination anyhow."""

from __future__ import annotations

from pathlib import Path

from halab.components.model.topology import Node, Topology
from halab.components.recipes.recipe import Recipe
from halab.components.recipes.resetting import Store
from halab.components.services import openstack, redis
from halab.components.services.openstack import GNOCCHI
from halab.components.variant import Service

RECIPE = Recipe(Path(__file__).with_name("gnocchi.sh"), openstack.SHARED)
CONFIG = "/etc/gnocchi/gnocchi.conf"


def config(topology: Topology, node: Node) -> str:
    """gnocchi.conf. New measures wait in Redis, too, and all nodes look for theirs every `metric_processing_delay`."""
    return openstack.ini(
        {
            "api": {"auth_mode": "keystone", "enable_proxy_headers_parsing": "true", "operation_timeout": "60"},
            "database": {
                key: value for key, value in openstack.database(topology, GNOCCHI.user).items() if key != "connection"
            },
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

MEASURES = Store(Service.GNOCCHI, "measures", "measures", {"config": CONFIG}, is_shared=True)
