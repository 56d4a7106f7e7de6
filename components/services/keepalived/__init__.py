"""keepalived: VRRP between the nodes that run HAProxy; an address leaves a node whose HAProxy is gone."""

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
#: The recipe makes the file that keepalived reads from the template.
CONFIG, TEMPLATE = "/etc/keepalived/keepalived.conf", "/etc/keepalived/halab.conf.in"
PASSWORD = "VRRP_AUTH"
_PASSWORD = f"    authentication {{\n        auth_type PASS\n        auth_pass @{{{PASSWORD}}}\n    }}\n"
#: Debian's unit stays down; an address would stay on a node that no longer says it has it. At a shutdown the addresses
#: leave before HAProxy stops.
_SUPERVISED = "[Unit]\nAfter=haproxy.service\nStartLimitIntervalSec=0\n\n[Service]\nRestart=always\nRestartSec=1\n"
#: A HAProxy that ends is noticed at once by its process, one that hangs by its silence. The limit is of microseconds at
#: work without a pause: of the default, 10 ms, a busy emulated guest makes an end of the process that holds addresses.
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
    """Only version 3 has adverts less than a second apart. It has no password, so their senders are checked instead."""
    return 3 if vrrp.advert < 1 else 2


def _instance(topology: Topology, node: Node, vip: Vip) -> str:
    """Distinct priorities: two nodes with the same one answer to each other's address after a partition heals."""
    peers = [topology.node(name) for name in vip.nodes if name != node.name]
    rank = vip.nodes.index(node.name)
    preferred = vip.prefers == node.name
    listed = "".join(f"        {peer.ip}\n" for peer in peers)
    # A trial's only node has nobody to tell; keepalived refuses a list of none.
    unicast = f"    unicast_src_ip {node.ip}\n    unicast_peer {{\n{listed}    }}\n" if peers else ""
    vrrp = topology.timing.vrrp
    checked = "    check_unicast_src\n" if peers else ""
    own = _PASSWORD if _version(vrrp) == 2 else f"    down_timer_adverts {vrrp.missed}\n{checked}"
    return f"""
vrrp_instance {vip.name} {{
    state BACKUP
    nopreempt
    interface eth0
    virtual_router_id {vip.vrid}
    priority {(200 if preferred else 150) - rank}
    advert_int {vrrp.advert:g}
{unicast}{own}    virtual_ipaddress {{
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
    """keepalived.conf of a node."""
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
    start = tuple(replace(step, after=frozenset(one.name for one in configure)) for step in starts(RECIPE, configure))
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
