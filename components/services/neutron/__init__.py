"""Neutron over OVN: the API, and what repairs the northbound database where it differs from neutron's own."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

from halab.components.model.secrets import OVN_PEM
from halab.components.model.topology import Node, Topology
from halab.components.recipes.observing import WorkerList
from halab.components.recipes.parts import Resource, ServicePart
from halab.components.recipes.recipe import File, Recipe
from halab.components.recipes.resetting import Bookkeeping, Reaction
from halab.components.recipes.steps import Step
from halab.components.recipes.upgrading import Procedure
from halab.components.services import lost_work, messaging, openstack, ovn
from halab.components.services.openstack import NEUTRON
from halab.components.variant import Service

RECIPE = Recipe(Path(__file__).with_name("neutron.sh"), (*openstack.SHARED, ovn.SHARED))
CONFIG, PLUGIN = "/etc/neutron/neutron.conf", "/etc/neutron/plugins/ml2/ml2_conf.ini"

POLICY = "/etc/neutron/policy.d/halab.yaml"
#: nova gives a port its device as a service; neutron has no rule for that, and its default knows admins only.
_RULES = '"default": "rule:admin_or_owner or rule:service_api"\n'
_STACKS = File("/usr/local/lib/halab/thread_stacks.py", (Path(__file__).parent / "files/thread_stacks.py").read_text())
_API = replace(NEUTRON, workers=(*NEUTRON.workers, lost_work.RING))


def config(topology: Topology, node: Node) -> str:
    """neutron.conf. There are no agents that it speaks with through RabbitMQ: it only announces there what it did."""
    events = topology.timing.port_events
    login = {**openstack.credentials(topology, NEUTRON), "endpoint_type": "internal"}
    return openstack.ini(
        {
            "DEFAULT": {
                "use_stderr": "true",
                "host": node.name,
                # With more than the one process that it has, neutron reads its hash ring anew for each event. Otherwise
                # it would leave events to a lost member for a minute after that has left the ring.
                "api_workers": "2",
                "core_plugin": "ml2",
                # With its default, neutron ignores the DNS names of ports.
                "dns_domain": f"tenants.{topology.domain}.",
                **({"global_physnet_mtu": str(topology.mtu)} if topology.stack.hosts else {}),
                "service_plugins": "ovn-router,qos,trunk,port_forwarding",
                "transport_url": messaging.url(topology, messaging.NEUTRON),
                "dhcp_agent_notification": "false",
                "notify_nova_on_port_status_changes": "true",
                "notify_nova_on_port_data_changes": "true",
                **({} if events is None else {"send_events_interval": str(events)}),
            },
            "database": openstack.database(topology, NEUTRON.user, threads=True),
            "keystone_authtoken": openstack.authtoken(topology, NEUTRON, node),
            "nova": login,
            # Neutron looks for a segment's resource provider whenever a subnet is deleted.
            "placement": login,
            "oslo_concurrency": {"lock_path": "/var/lib/neutron/tmp"},
            "oslo_messaging_notifications": messaging.notifications(topology),
            "oslo_messaging_rabbit": messaging.options(topology),
            "oslo_middleware": {
                "enable_proxy_headers_parsing": "true",
                "max_request_body_size": str(openstack.BODY_LIMIT),
            },
        }
    )


def plugin(topology: Topology) -> str:
    """ml2_conf.ini: projects' networks are Geneve tunnels, floating IPs are on the provider network."""
    return openstack.ini(
        {
            "ml2": {
                "type_drivers": "geneve,flat",
                "tenant_network_types": "geneve",
                "mechanism_drivers": "ovn",
                "extension_drivers": "port_security,qos,dns_domain_ports,port_trusted",
                "overlay_ip_version": "4",
            },
            "ml2_type_flat": {"flat_networks": ovn.PHYSICAL_NETWORK},
            # Each network that there could be is a row of the database, written by the first start.
            "ml2_type_geneve": {"vni_ranges": "1:1000", "max_header_size": "38"},
            "ovn": {
                **ovn.client(topology),
                "ovn_metadata_enabled": "true",
                "ovn_l3_scheduler": "leastloaded",
            },
            "securitygroup": {"enable_security_group": "true"},
        }
    )


def _files(topology: Topology, node: Node) -> tuple[File, ...]:
    group = NEUTRON.user
    wait = openstack.wait(topology, NEUTRON, Service.NEUTRON)
    # Which of its processes is whose is told by when they were started.
    uwsgi = openstack.uwsgi(NEUTRON, node, {"set-placeholder": "start-time=%t", "import": _STACKS.path})
    return (
        File(CONFIG, config(topology, node), "root", group, 0o640),
        File(PLUGIN, plugin(topology), "root", group, 0o640),
        File(POLICY, _RULES, "root", group, 0o640),
        openstack.program(NEUTRON),
        _STACKS,
        File(openstack.uwsgi_path(NEUTRON), uwsgi, "root", group, 0o640),
        *wait.files,
        openstack.unit(_API, before=wait.command, environment=(messaging.process(NEUTRON.unit),)),
        *(openstack.worker(NEUTRON, name) for name in NEUTRON.workers),
        *lost_work.ring(topology, CONFIG),
    )


def steps(topology: Topology) -> tuple[Step, ...]:
    nodes = topology.running(Service.NEUTRON)
    chosen = nodes[0]
    schema = openstack.schema(topology, NEUTRON, RECIPE, chosen)
    common = openstack.steps(
        topology,
        _API,
        RECIPE,
        {node.name: _files(topology, node) for node in nodes},
        configure_after=(),
        # It reads both databases, its own and OVN's, while it loads.
        start_after=(schema.name, "ovn.ready", "messaging.ready"),
        ready_after=(schema.name, "keystone.ready"),
        ready_node=chosen,
        more_env={"PEM": ovn.PEM, "CA": ovn.CA},
        more_secrets=frozenset({messaging.NEUTRON.secret, OVN_PEM}) | messaging.notifier(topology),
    )
    return (*common, schema)


def resource(topology: Topology) -> Resource:
    return openstack.resource(topology, NEUTRON, after=(Service.KEYSTONE,))


PART = ServicePart(Service.NEUTRON, steps, resource, lambda topology: openstack.listener(topology, NEUTRON))

RING = Bookkeeping(Service.NEUTRON, "neutron.ovn_hash_ring")
EVENTS = Reaction(Service.NEUTRON, "neutron_events")

UPGRADE = Procedure(
    Service.NEUTRON,
    # A pending contraction would need all servers to stop at once.
    checks=("neutron-status upgrade check", "neutron-db-manage has_offline_migrations"),
    expand=("neutron-db-manage upgrade --expand",),
    groups={"api": (), "agent": (ovn.METADATA_AGENT,)},
)

WORKER_LIST = WorkerList(
    Service.NEUTRON, ("ovn-controller", ovn.METADATA_AGENT), "/v2.0/agents", key="agents", field="alive", alive=True
)
