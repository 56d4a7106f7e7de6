"""Runs keepalived on the nodes with HAProxy. VRRP moves a VIP away from a node whose HAProxy has failed."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

from halab.components.model.topology import Node, Topology, Vip
from halab.components.recipes.parts import ServicePart
from halab.components.recipes.recipe import File, Recipe
from halab.components.recipes.steps import Step, configured, on, starts
from halab.components.services import haproxy
from halab.components.variant import Service
from halab.components.variant.timers import Vrrp

RECIPE = Recipe(Path(__file__).with_name("keepalived.sh"))
#: keepalived reads the first file, which the recipe makes from the second.
CONFIG = "/etc/keepalived/keepalived.conf"
TEMPLATE = "/etc/keepalived/halab.conf.in"
PASSWORD = "VRRP_AUTH"
_PASSWORD = f"    authentication {{\n        auth_type PASS\n        auth_pass @{{{PASSWORD}}}\n    }}\n"
#: Debian's unit does not restart keepalived, so a VIP would stay on a node that no longer advertises it. The order
#: after HAProxy makes the VIPs leave a node that shuts down before its HAProxy stops.
_SUPERVISED = "[Unit]\nAfter=haproxy.service\nStartLimitIntervalSec=0\n\n[Service]\nRestart=always\nRestartSec=1\n"
#: keepalived tracks HAProxy's process to notice an exit at once, and runs a script to notice a hang.
#:
#: `vrrp_rlimit_rttime` limits the microseconds that keepalived may run without a pause. A busy emulated guest exceeds
#: the default of 10 ms, which kills the process that holds the VIPs.
#:
#: A master that returns from a freeze may announce the VIP before it gives way. Its last advert makes the other master
#: announce the VIP again, at once and a second later.
_HEAD = """global_defs {{
    router_id {name}
    vrrp_version {version}
    vrrp_garp_master_refresh 30
    vrrp_garp_master_refresh_repeat 1
    vrrp_higher_prio_send_advert true
    vrrp_garp_lower_prio_delay 1
    max_auto_priority 50
    vrrp_rlimit_rttime 1000000
    script_user nobody nogroup
    enable_script_security
}}

vrrp_track_process haproxy {{
    process haproxy
    quorum 1
    delay 1
    weight 0
}}

vrrp_script haproxy_answers {{
    script "{check}"
    interval {interval}
    timeout 10
    fall 2
    rise 1
    weight 0
}}
"""


def _version(vrrp: Vrrp) -> int:
    """The VRRP version to use. Only version 3 can send adverts less than a second apart."""
    return 3 if vrrp.advert < 1 else 2


def _instance(topology: Topology, node: Node, vip: Vip) -> str:
    """The `vrrp_instance` block of one VIP on one node.

    Each node has a different priority, because two nodes with the same one both answer for the VIP after a partition
    heals.
    """
    peers = [topology.node(name) for name in vip.nodes if name != node.name]
    rank = vip.nodes.index(node.name)
    preferred = vip.prefers == node.name
    listed = "".join(f"        {peer.ip}\n" for peer in peers)
    # A single node has no peers, and keepalived refuses an empty list of them.
    unicast = f"    unicast_src_ip {node.ip}\n    unicast_peer {{\n{listed}    }}\n" if peers else ""
    vrrp = topology.timing.vrrp
    if _version(vrrp) == 2:
        by_version = _PASSWORD
    else:
        by_version = f"    down_timer_adverts {vrrp.missed}\n"
        if peers:
            # Version 3 has no password, so keepalived checks the sender of each advert instead.
            by_version += "    check_unicast_src\n"
    return f"""
vrrp_instance {vip.name} {{
    state BACKUP
    nopreempt
    interface eth0
    virtual_router_id {vip.vrid}
    priority {(200 if preferred else 150) - rank}
    advert_int {vrrp.advert:g}
{unicast}{by_version}    virtual_ipaddress {{
        {vip.ip}/{topology.cloud.cidr.prefixlen}
    }}
    track_process {{
        haproxy
    }}
    track_script {{
        haproxy_answers
    }}
}}
"""


def config(topology: Topology, node: Node) -> str:
    """The text of a node's keepalived.conf."""
    instances = [_instance(topology, node, vip) for vip in topology.vips if node.name in vip.nodes]
    vrrp = topology.timing.vrrp
    head = _HEAD.format(name=node.name, check=haproxy.CHECK, version=_version(vrrp), interval=vrrp.check)
    return head + "".join(instances)


def steps(topology: Topology) -> tuple[Step, ...]:
    nodes = topology.running(Service.KEEPALIVED)
    configure = tuple(
        configured(
            RECIPE,
            node.name,
            files=(
                File(TEMPLATE, config(topology, node), mode=0o600),
                File("/etc/systemd/system/keepalived.service.d/halab.conf", _SUPERVISED),
            ),
            secrets=frozenset({PASSWORD}),
            after={on(haproxy.RECIPE, "configure", node.name)},
        )
        for node in nodes
    )
    # Nodes with different versions of VRRP ignore each other, so all of them reload at the same moment.
    all_configured = frozenset(step.name for step in configure)
    start = tuple(replace(step, after=all_configured) for step in starts(RECIPE, configure))
    ready = Step(
        name="keepalived.ready",
        node=nodes[0].name,
        recipe=RECIPE,
        action="ready",
        env={"VIPS": " ".join(str(vip.ip) for vip in topology.vips)},
        after=frozenset(step.name for step in start),
    )
    return (*configure, *start, ready)


PART = ServicePart(Service.KEEPALIVED, steps)
