"""Neutron with the OVN driver.

Each node runs the API, and the workers that repair OVN's northbound database where it differs from neutron's own.
"""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

from halab.components.model.secrets import OVN_PEM
from halab.components.model.topology import Node, Topology
from halab.components.recipes.observing import WorkerList
from halab.components.recipes.parts import Listener, Resource, ServicePart
from halab.components.recipes.recipe import File, Recipe
from halab.components.recipes.resetting import Bookkeeping, Reaction
from halab.components.recipes.steps import Step
from halab.components.recipes.upgrading import Procedure
from halab.components.services import lost_work, messaging, openstack, ovn
from halab.components.services.openstack import NEUTRON
from halab.components.variant import Service

RECIPE = Recipe(Path(__file__).with_name("neutron.sh"), (*openstack.SHARED, ovn.SHARED))
CONFIG = "/etc/neutron/neutron.conf"
PLUGIN = "/etc/neutron/plugins/ml2/ml2_conf.ini"

POLICY = "/etc/neutron/policy.d/halab.yaml"
#: Nova sets a port's device with the role `service`. Neutron has no rule for that, and its default admits only admins.
_RULES = '"default": "rule:admin_or_owner or rule:service_api"\n'
#: uwsgi loads this module beside the API. Through it, a reset sees whether neutron is still handling OVN's events.
_THREAD_STACKS = File(
    "/usr/local/lib/halab/thread_stacks.py", (Path(__file__).parent / "files/thread_stacks.py").read_text()
)
_API = replace(NEUTRON, workers=(*NEUTRON.workers, lost_work.RING))


def _default_section(topology: Topology, node: Node) -> dict[str, str]:
    """The section DEFAULT of neutron.conf."""
    options = {
        "use_stderr": "true",
        "host": node.name,
        # There is only one process, but with a higher number here neutron rereads its hash ring for each event.
        # Otherwise it would leave events to a lost member for a minute after that member has left the ring.
        "api_workers": "2",
        "core_plugin": "ml2",
        # With the default domain, neutron ignores the DNS names of ports.
        "dns_domain": f"tenants.{topology.domain}.",
    }
    if topology.stack.hosts:
        options["global_physnet_mtu"] = str(topology.mtu)
    options |= {
        "service_plugins": "ovn-router,qos,trunk,port_forwarding",
        "transport_url": messaging.url(topology, messaging.NEUTRON),
        "dhcp_agent_notification": "false",
        "notify_nova_on_port_status_changes": "true",
        "notify_nova_on_port_data_changes": "true",
    }
    if topology.timing.port_events is not None:
        options["send_events_interval"] = str(topology.timing.port_events)
    return options


def config(topology: Topology, node: Node) -> str:
    """The text of neutron.conf. No agent talks to neutron through RabbitMQ, so it only sends notifications there."""
    login = {**openstack.credentials(topology, NEUTRON), "endpoint_type": "internal"}
    return openstack.ini(
        {
            "DEFAULT": _default_section(topology, node),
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
    """The text of ml2_conf.ini. Projects' networks are Geneve tunnels, and floating IPs are on a flat network."""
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
            # The range is small, because neutron's first start writes a database row for every VNI in it.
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
    """The configuration files, programs and systemd units of neutron on one node."""
    wait = openstack.wait(topology, NEUTRON, Service.NEUTRON)
    # Neutron tells by uwsgi's start time which of its processes belong together.
    uwsgi = openstack.uwsgi(NEUTRON, node, extra={"set-placeholder": "start-time=%t", "import": _THREAD_STACKS.path})
    return (
        File(CONFIG, config(topology, node), group=NEUTRON.user, mode=0o640),
        File(PLUGIN, plugin(topology), group=NEUTRON.user, mode=0o640),
        File(POLICY, _RULES, group=NEUTRON.user, mode=0o640),
        openstack.program(NEUTRON),
        _THREAD_STACKS,
        File(openstack.uwsgi_path(NEUTRON), uwsgi, group=NEUTRON.user, mode=0o640),
        *wait.files,
        openstack.unit(_API, before=wait.command, environment=(messaging.process(NEUTRON.unit),)),
        *(openstack.worker(NEUTRON, name) for name in NEUTRON.workers),
        *lost_work.ring(topology, CONFIG),
    )


def steps(topology: Topology) -> tuple[Step, ...]:
    """The steps that configure and start neutron on its nodes, set up its database, and wait until it answers."""
    nodes = topology.running(Service.NEUTRON)
    schema_node = nodes[0]
    schema = openstack.schema(topology, NEUTRON, RECIPE, schema_node)
    api_steps = openstack.steps(
        topology,
        _API,
        RECIPE,
        files={node.name: _files(topology, node) for node in nodes},
        configure_after=(),
        # Neutron reads both its own database and OVN's while it loads.
        start_after=(schema.name, "ovn.ready", "messaging.ready"),
        ready_after=(schema.name, "keystone.ready"),
        ready_node=schema_node,
        more_env={"PEM": ovn.PEM, "CA": ovn.CA},
        more_secrets=frozenset({messaging.NEUTRON.secret, OVN_PEM}) | messaging.notifier(topology),
    )
    return (*api_steps, schema)


def resource(topology: Topology) -> Resource:
    return openstack.resource(topology, NEUTRON, after=(Service.KEYSTONE,))


def _listener(topology: Topology) -> Listener:
    return openstack.listener(topology, NEUTRON)


PART = ServicePart(Service.NEUTRON, steps, resource=resource, listener=_listener)

RING = Bookkeeping(Service.NEUTRON, table="neutron.ovn_hash_ring")
EVENTS = Reaction(Service.NEUTRON, program="neutron_events")

UPGRADE = Procedure(
    Service.NEUTRON,
    # The second check fails if a contract migration is pending, for which all neutron servers would have to stop.
    checks=("neutron-status upgrade check", "neutron-db-manage has_offline_migrations"),
    expand=("neutron-db-manage upgrade --expand",),
    groups={"api": (), "agent": (ovn.METADATA_AGENT,)},
)

WORKER_LIST = WorkerList(
    Service.NEUTRON,
    units=("ovn-controller", ovn.METADATA_AGENT),
    path="/v2.0/agents",
    key="agents",
    field="alive",
    alive=True,
)
