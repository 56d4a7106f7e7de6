"""The table of all services, with each one's image, packages, memory and needs."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from enum import StrEnum

_CORE, _FULL = "controller", "controller-full"


@dataclass(frozen=True, slots=True)
class Facts:
    """One service's row of the table. It refers to other services by their names in stack files."""

    name: str
    #: The smallest image that has it, and the Debian packages that it adds there, separated by spaces.
    image: str
    packages: str
    #: MiB that it has in use on an idle node (PSS; memcached's and Galera's buffers as they are configured).
    memory: int
    #: Pacemaker has a resource for it; a `singleton` is installed on each of its nodes and runs on one.
    managed: bool = False
    singleton: bool = False
    #: Clients reach it through HAProxy.
    proxied: bool = False
    #: Computes that serve APIs can run it.
    on_computes: bool = False
    #: Nodes that it needs to outlive one.
    least: int = 1
    #: The API on whose nodes it has to run: that brings it along, or has the certificate it needs.
    beside: str = ""
    #: The service whose place it can take in the `needs` of others.
    replaces: str = ""
    #: The services that it cannot do without, and why.
    needs: Mapping[str, str] = field(default_factory=dict)


class Service(StrEnum):
    """What a node can run. The order is the order of VIP addresses: a new row goes at the end."""

    facts: Facts

    def __new__(cls, row: Facts | str) -> Service:
        assert isinstance(row, Facts), "Service(name) finds a member, and makes none"
        member = str.__new__(cls, row.name)
        member._value_, member.facts = row.name, row
        return member

    GALERA = Facts("galera", _CORE, "mariadb-server galera-4 stunnel4", 185, managed=True, proxied=True)
    RABBITMQ = Facts("rabbitmq", _CORE, "rabbitmq-server", 80, managed=True)
    MEMCACHED = Facts("memcached", _CORE, "memcached", 70, managed=True)
    HAPROXY = Facts("haproxy", _CORE, "haproxy", 28, managed=True, least=2)
    KEYSTONE = Facts("keystone", _CORE, "keystone", 85, managed=True, proxied=True, on_computes=True)
    GLANCE = Facts(
        "glance",
        _CORE,
        "glance-api",
        85,
        managed=True,
        proxied=True,
        on_computes=True,
        needs={"nfs": "glance keeps its images there"},
    )
    PLACEMENT = Facts("placement", _CORE, "placement-api", 85, managed=True, proxied=True, on_computes=True)
    NFS = Facts("nfs", "storage", "nfs-kernel-server", 0)
    GATEWAY = Facts("gateway", "gateway", "dnsmasq nftables haproxy", 0)
    KEEPALIVED = Facts("keepalived", _CORE, "keepalived", 0)
    REDIS = Facts("redis", _CORE, "redis-server redis-sentinel", 10, least=3)
    GARBD = Facts("garbd", _CORE, "galera-arbitrator-4", 0)
    TIEBREAKER = Facts("rabbitmq-tiebreaker", _CORE, "", 80)
    NOVA = Facts(
        "nova",
        _FULL,
        "nova-api nova-conductor nova-scheduler",
        470,
        managed=True,
        proxied=True,
        on_computes=True,
        needs={
            "placement": "nova schedules instances with it",
            "glance": "instances boot its images",
            "neutron": "instances are on its networks",
            "nova-compute": "instances run there",
        },
    )
    NEUTRON = Facts(
        "neutron",
        _FULL,
        "neutron-api neutron-ovn-maintenance-worker",
        425,
        managed=True,
        proxied=True,
        on_computes=True,
        needs={"ovn": "OVN implements its networks"},
    )
    CINDER = Facts(
        "cinder",
        _FULL,
        "cinder-api cinder-scheduler",
        250,
        managed=True,
        proxied=True,
        on_computes=True,
        needs={"cinder-volume": "it creates the volumes"},
    )
    VOLUME = Facts(
        "cinder-volume",
        _FULL,
        "cinder-volume",
        145,
        managed=True,
        singleton=True,
        on_computes=True,
        needs={"cinder": "it serves cinder's requests", "nfs": "cinder keeps its volumes there"},
    )
    OVN = Facts(
        "ovn",
        _FULL,
        "ovn-central ovn-host",
        45,
        on_computes=True,
        least=3,
        needs={"neutron": "neutron defines its networks", "gateway": "floating IPs are routed through it"},
    )
    COMPUTE = Facts(
        "nova-compute",
        "compute-full",
        "nova-compute nova-compute-kvm neutron-ovn-metadata-agent",
        470,
        needs={"nova": "it runs nova's instances"},
    )
    EVACUATOR = Facts(
        "evacuator", _CORE, "", 15, managed=True, singleton=True, needs={"nova-compute": "it moves their instances"}
    )
    HORIZON = Facts("horizon", _FULL, "openstack-dashboard", 115, managed=True, proxied=True)
    CONSOLE = Facts(
        "nova-novncproxy",
        _FULL,
        "nova-consoleproxy",
        115,
        proxied=True,
        on_computes=True,
        beside="nova",
        needs={"nova": "it proxies the VNC consoles of nova's instances"},
    )
    HEAT = Facts("heat", _FULL, "heat-api heat-engine", 210, managed=True, proxied=True)
    SWIFT_PROXY = Facts(
        "swift-proxy",
        _FULL,
        "swift-proxy",
        55,
        managed=True,
        proxied=True,
        needs={"swift-storage": "objects are kept there"},
    )
    SWIFT_STORAGE = Facts(
        "swift-storage",
        _FULL,
        "swift-account swift-container swift-object",
        80,
        least=3,
        needs={"swift-proxy": "it stores the proxy's objects"},
    )
    BACKUP = Facts(
        "cinder-backup",
        _FULL,
        "cinder-backup python3-zstd",
        130,
        on_computes=True,
        beside="cinder",
        needs={"cinder": "it backs up cinder's volumes"},
    )
    GNOCCHI = Facts(
        "gnocchi", _FULL, "gnocchi-common", 135, managed=True, proxied=True, needs={"redis": "measures are kept there"}
    )
    CEILOMETER = Facts(
        "ceilometer",
        _FULL,
        "ceilometer-common",
        90,
        managed=True,
        needs={"gnocchi": "it stores ceilometer's measures", "glance": "it always measures images"},
    )
    CEILOMETER_COMPUTE = Facts(
        "ceilometer-compute",
        "compute-full",
        "ceilometer-agent-compute",
        90,
        needs={"ceilometer": "it forwards the measures", "nova-compute": "it measures the instances there"},
    )
    AODH = Facts(
        "aodh",
        _FULL,
        "aodh-common",
        110,
        managed=True,
        proxied=True,
        needs={"ceilometer": "alarms evaluate ceilometer's measures and events"},
    )
    OCTAVIA = Facts(
        "octavia",
        _FULL,
        "octavia-common python3-ovn-octavia-provider",
        130,
        managed=True,
        proxied=True,
        on_computes=True,
        beside="neutron",
        needs={"neutron": "load balancers use neutron's networks"},
    )
    TROVE = Facts(
        "trove",
        _FULL,
        "trove-common",
        225,
        managed=True,
        proxied=True,
        on_computes=True,
        needs={"nova": "databases run in instances", "cinder": "databases are stored on volumes"},
    )
    BARBICAN = Facts("barbican", _FULL, "barbican-common", 190, managed=True, proxied=True)
    CEPH = Facts("ceph", "ceph", "ceph-mon ceph-mgr ceph-osd", 700, least=3, replaces="nfs")
