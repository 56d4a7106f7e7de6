"""The answers of a healthy cloud to a poll, for tests to damage."""

from __future__ import annotations

import json
import shutil
from dataclasses import replace
from pathlib import Path

from halab.components.cluster import fencing
from halab.components.model.topology import Topology, derive
from halab.components.variant import SINGLETONS, Membership, Service, load
from halab.status.answers import NodeAnswer, Reply
from halab.status.polling.script import mounts

ROOT = Path(__file__).parents[2]
GALERA = "wsrep_cluster_size\t3\nwsrep_cluster_status\tPrimary\nwsrep_local_state_comment\tSynced"
CEPH_STATUS = {
    "health": {"checks": {}},
    "mgrmap": {"available": True},
    "pgmap": {"num_pgs": 32, "pgs_by_state": [{"state_name": "active+clean", "count": 32}]},
}
_CEPH = {"ceph-mon": {"state": "peon"}, "ceph-osd": {"state": "active"}, "ceph-status": CEPH_STATUS}
OFF, SILENT = NodeAnswer("shut off", problem="shut off"), NodeAnswer("running", problem="no answer within 16 s")
_REQUESTED = {
    Service.GALERA,
    Service.RABBITMQ,
    Service.TIEBREAKER,
    Service.MEMCACHED,
    *(one for one in Service if one.api),
}


def shipped(name: str, folder: Path) -> Topology:
    """The topology of an architecture or an example; `folder` takes a copy of their files."""
    for source in (ROOT / "stacks", ROOT / "stacks" / "examples"):
        shutil.copytree(source, folder / "stacks", dirs_exist_ok=True)
    return derive(load(folder, name))


def crm_mon(topology: Topology, *, index: int = 0, offline: str = "", quorum: bool = True) -> str:
    """crm_mon 3.0's XML of a cluster of the cloud; one node may be offline."""
    cluster = topology.clusters[index]

    def node(name: str, kind: str) -> str:
        return f'<node name="{name}" online="{str(name != offline).lower()}" type="{kind}"/>'

    def resource(id_: str, agent: str, on: str) -> str:
        return (
            f'<resource id="{id_}" managed="true" resource_agent="{agent}" role="Started" active="true" '
            f'failed="false" blocked="false"><node name="{on}"/></resource>'
        )

    def instances(service: Service) -> str:
        names = [one.name for one in members if service in one.services]
        return "".join(
            resource(service, f"x:{service}", name) for name in names[: 1 if service in SINGLETONS else None]
        )

    members = [member for member in cluster.members if member.name != offline]
    managed = sorted({service for member in members for service in member.services if topology.managed(service)})
    clones = "".join(
        f'<clone id="{service}-clone" disabled="false">{instances(service)}</clone>' for service in managed
    )
    vips = [vip.resource for vip in topology.vips if set(vip.nodes) <= {one.name for one in cluster.members}]
    primitives = [resource(one.id, "stonith:fence_xvm", members[0].name) for one in fencing.devices(topology, cluster)]
    primitives += [resource(id_, "x:x", members[0].name) for id_ in (*vips, *(one.name for one in cluster.remotes))]
    return (
        f'<pacemaker-result><summary><current_dc name="{members[0].name}" with_quorum="{str(quorum).lower()}"/>'
        '<cluster_options stonith-enabled="true" maintenance-mode="false" stop-all-resources="false"/></summary><nodes>'
        + "".join(node(n.name, "member") for n in cluster.members)
        + "".join(node(n.name, "remote") for n in cluster.remotes)
        + f"</nodes><resources>{''.join(primitives)}{clones}</resources></pacemaker-result>"
    )


def haproxy(topology: Topology) -> str:
    rows = ["# pxname,svname,qcur,status"]
    for service in (service for vip in topology.vips for service in vip.services):
        rows += [f"{service},FRONTEND,,OPEN", *(f"{service},{node.name},0,UP" for node in topology.running(service))]
        rows += [f"{service},BACKEND,0,UP", f"{service}-transfers,BACKEND,0,UP"]
    return "\n".join(rows)


def healthy(topology: Topology) -> dict[str, NodeAnswer]:
    """All VIPs on the second node that may hold them; a service that runs alone runs on its first node."""
    answers = {}
    clusters = [cluster.name for cluster in topology.clusters]
    for node in topology.nodes:
        idle = {service for service in node.services if service in SINGLETONS and node != topology.running(service)[0]}
        units = "".join(f"{u} {'inactive' if s in idle else 'active'}\n" for s in node.services for u in s.units)
        held = [str(vip.ip) for vip in topology.vips if node.name == vip.nodes[:2][-1]]
        said = {"up": "100", "addresses": "\n".join((str(node.ip), *held)), "units": units, "failed": ""}
        if node.membership is Membership.FULL and node.cluster:
            said["crm"] = crm_mon(topology, index=clusters.index(node.cluster))
        if node in topology.voters(Service.RABBITMQ):
            said["rabbitmq"] = "\n".join(str(one.ip) for one in topology.voters(Service.RABBITMQ) if one != node)
        own = {Service.GALERA: GALERA, Service.HAPROXY: haproxy(topology)}
        said |= {str(service): text for service, text in own.items() if service in node.services}
        said |= {
            f"mount {folder}": "mounted" for service, folder in mounts(topology).items() if service in node.services
        }
        if Service.CEPH in node.services:
            said |= {section: json.dumps(document) for section, document in _CEPH.items()}
        replies = {str(service): Reply("answers") for service in node.services if service in _REQUESTED}
        answers[node.name] = NodeAnswer("running", said, replies=replies)
    return answers


def change(answers: dict[str, NodeAnswer], node: str, **sections: str) -> None:
    answers[node] = replace(answers[node], said={**answers[node].said, **sections})


def edit(answers: dict[str, NodeAnswer], section: str, old: str, new: str, *nodes: str) -> None:
    """Replaces text in a section, on the given nodes or on all that have it."""
    having = [name for name in nodes or answers if old in answers[name].said.get(section, "")]
    assert having, f"no node says {old!r}"
    for name in having:
        change(answers, name, **{section: answers[name].said[section].replace(old, new)})


def reply(answers: dict[str, NodeAnswer], node: str, service: str, outcome: Reply) -> None:
    answers[node] = replace(answers[node], replies={**answers[node].replies, service: outcome})
