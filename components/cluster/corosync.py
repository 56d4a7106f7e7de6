"""corosync: the ring of a cluster's full members, encrypted with the stack's key (corosync.conf(5))."""

from __future__ import annotations

from collections.abc import Iterable
from pathlib import Path

from halab.components.cluster import cib, fencing
from halab.components.model.topology import Cluster, Node, Topology
from halab.components.recipes.parts import UNIT_AGENT, Resource
from halab.components.recipes.recipe import File, Recipe
from halab.components.recipes.steps import Step, configured, contents, on
from halab.components.variant import Role
from halab.components.variant.timers import DEFAULT_COEFFICIENT, Timing

RECIPE = Recipe(Path(__file__).with_suffix(".sh"))
_NODE = "    node {{\n        name: {name}\n        nodeid: {nodeid}\n        ring0_addr: {address}\n    }}\n"
#: What a member that never ran has for a CIB.
INITIAL_CIB = "/etc/halab/cib-initial.xml"
_PATIENT = "/usr/local/lib/halab/patient.sh"
_PATIENCE = "pacemaker-patience.service"
_PATIENCE_UNIT = f"""[Unit]
Description=Pacemaker's patience with its daemons
BindsTo=pacemaker.service
After=pacemaker.service
ConditionPathExists=/etc/halab/emulated

[Service]
ExecStart={_PATIENT}
"""
_DROP_INS = dict.fromkeys(("corosync.service", "pacemaker.service"), "[Service]\nCPUWeight=1000\n")
#: When a node goes down, Pacemaker is to stop what it started, before systemd does; nobody else restarts it.
MANAGED_DROP_IN = "[Unit]\nBefore=pacemaker.service\n[Service]\nRestart=no\n"
_HERE = Path(__file__).parent / "files"
AUTHKEY, PACEMAKER_AUTHKEY = "COROSYNC_AUTHKEY", "PACEMAKER_AUTHKEY"


def nodeid(node: Node) -> int:
    """Stable whatever other nodes come and go."""
    return 1000 * (1 + list(Role).index(node.role)) + node.ordinal


def _timers(timing: Timing) -> str:
    """After each message the token goes round `seqno_unchanged_const` times before it rests. Thirty, the default, are
    half of corosync's processor time on an emulated member. By itself knet takes half of `token` to call a link up, and
    calls it down after two lost pings.
    """
    token, knet = timing.token, timing.knet
    given = timing.token_coefficient != DEFAULT_COEFFICIENT
    coefficient = f"    token_coefficient: {timing.token_coefficient}\n" if given else ""
    if knet is None:
        return f"    token: {token}\n{coefficient}"
    interval, timeout = token // knet.pings, int(token * knet.timeout)
    retransmits = f"    token_retransmits_before_loss_const: {knet.retransmits}\n" if knet.retransmits else ""
    return f"""    token: {token}
{coefficient}{retransmits}    seqno_unchanged_const: 3
    interface {{
        linknumber: 0
        knet_ping_interval: {min(500, interval)}
        knet_ping_timeout: {timeout}
        knet_pong_count: 1
    }}
"""


def config(topology: Topology, cluster: Cluster) -> str:
    """corosync.conf, the same on every member. `wait_for_all`: no member fences others before it once saw them.

    The fallback is for containers, which may not enlarge a socket's buffers beyond the host's limit.
    """
    nodes = "".join(_NODE.format(name=node.name, nodeid=nodeid(node), address=node.ip) for node in cluster.members)
    return f"""totem {{
    version: 2
    cluster_name: {topology.stack.cloud}-{cluster.name}
    transport: knet
    crypto_cipher: aes256
    crypto_hash: sha256
{_timers(topology.timing)}}}
nodelist {{
{nodes}}}
quorum {{
    provider: corosync_votequorum
    wait_for_all: 1
}}
system {{
    allow_knet_handle_fallback: yes
}}
logging {{
    to_logfile: yes
    logfile: /var/log/corosync/corosync.log
    to_syslog: no
    timestamp: on
}}
"""


def _units(node: Node, managed: Iterable[Resource]) -> tuple[str, ...]:
    """The systemd units that Pacemaker starts and stops on the node."""
    return tuple(r.parameters["unit"] for r in managed if r.agent == UNIT_AGENT and r.service in node.services)


def _files(topology: Topology, cluster: Cluster, units: Iterable[str]) -> tuple[File, ...]:
    drop_ins = {**_DROP_INS, **dict.fromkeys(units, MANAGED_DROP_IN)}
    return (
        File("/etc/corosync/corosync.conf", config(topology, cluster)),
        File(INITIAL_CIB, cib.initial(topology, cluster), "root", "haclient", 0o640),
        File("/usr/lib/ocf/resource.d/halab/unit", (_HERE / "unit.ocf").read_text(), mode=0o755),
        File(cib.UNANSWERED, (_HERE / "unanswered.sh").read_text(), mode=0o755),
        # Only an emulated member puts these three to use (corosync.sh).
        File("/usr/local/lib/halab/vip.ocf", (_HERE / "vip.ocf").read_text(), mode=0o755),
        File(_PATIENT, (_HERE / "patient.sh").read_text(), mode=0o755),
        File(f"/etc/systemd/system/{_PATIENCE}", _PATIENCE_UNIT),
        *(File(f"/etc/systemd/system/{unit}.d/pacemaker.conf", text) for unit, text in drop_ins.items()),
    )


def _before(cluster: Cluster, node: Node) -> tuple[Node, ...]:
    """The members that start before the node: the first two form a ring, which the others join.

    Where three rings merge at once, a member can commit to a ring that its peer has already abandoned. All then wait
    for a whole token timeout.
    """
    first = cluster.members[:2]
    return () if node in first else first


def steps(topology: Topology, managed: Iterable[Resource]) -> tuple[Step, ...]:
    """On every full member `corosync.configure@N` for keys and files; `corosync.start@N` also starts Pacemaker.

    `managed`: the resources of the services that Pacemaker manages.
    """
    resources = tuple(managed)
    return tuple(
        step
        for cluster in topology.clusters
        for node in cluster.members
        for step in _steps(cluster, node, _files(topology, cluster, _units(node, resources)))
    )


def _steps(cluster: Cluster, node: Node, files: tuple[File, ...]) -> tuple[Step, Step]:
    keys = frozenset({AUTHKEY, PACEMAKER_AUTHKEY, fencing.KEY})
    configure = configured(RECIPE, node.name, {"FENCE_KEY_FILE": fencing.KEY_FILE}, files, keys)
    start = Step(
        name=on(RECIPE, "start", node.name),
        node=node.name,
        recipe=RECIPE,
        action="start",
        env={"INITIAL_CIB": INITIAL_CIB, **contents(files)},
        secrets=keys,
        after=frozenset({configure.name, *(on(RECIPE, "start", one.name) for one in _before(cluster, node))}),
    )
    return configure, start
