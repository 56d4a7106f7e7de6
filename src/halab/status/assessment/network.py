"""The health of OVN: its databases and northd, each chassis, and the paths between the chassis."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from itertools import permutations
from typing import Any

from halab.components.model.topology import Node, Topology
from halab.components.services import ovn, provider
from halab.components.variant import Service
from halab.debug import ignoring
from halab.screen.text import listed
from halab.status.answers import NodeAnswer
from halab.status.assessment.daemons import failed, restart
from halab.status.model import Advice, Health, Member, Reason, Trouble

_DATABASES, _NORTHD, _CONTROLLER = "ovn-databases", "ovn-northd", "ovn-controller"
#: Where nova plugs instances in.
_MANAGER = "ptcp:6640:127.0.0.1"
_Answers = Mapping[str, NodeAnswer]


@dataclass(frozen=True, slots=True)
class _Switch:
    """What Open vSwitch's database has: the chassis' settings, the managers' targets, and the interfaces by name."""

    settings: Mapping[str, str]
    managers: tuple[str, ...]
    interfaces: Mapping[str, Mapping[str, Any]]

    @property
    def tunnels(self) -> dict[str, Mapping[str, Any]]:
        """By the address of their other end."""
        return {row["options"].get("remote_ip"): row for row in self.interfaces.values() if row["type"] == "geneve"}


def _switch(answer: NodeAnswer) -> _Switch | None:
    with ignoring(ValueError, IndexError):
        switches, managers, interfaces = (
            _rows(json.loads(line)) for line in answer.said.get("switch", "").splitlines()
        )
        targets = tuple(manager["target"] for manager in managers)
        return _Switch(switches[0]["external_ids"], targets, {row["name"]: row for row in interfaces})
    return None


def _rows(table: Mapping[str, Any]) -> list[dict[str, Any]]:
    """The JSON of ovs-vsctl(8), with its maps as dictionaries and its empty sets as None."""

    def plain(value: Any) -> Any:
        if not isinstance(value, list):
            return value
        return dict(value[1]) if value[0] == "map" else value[1] or None

    return [dict(zip(table["headings"], map(plain, row), strict=True)) for row in table["data"]]


def findings(topology: Topology, service: Service, node: Node, answers: _Answers) -> Iterator[Member | None]:
    """Causes come before their effects. The service's units run."""
    if service is Service.OVN:
        yield from _databases(topology, node, answers[node.name])
        yield _northd(topology, node, answers)
    if service in (Service.OVN, Service.COMPUTE) and "chassis" in answers[node.name].said:
        yield from _chassis(topology, node, answers)


def _databases(topology: Topology, node: Node, answer: NodeAnswer) -> Iterator[Member | None]:
    """A finding without a unit is one that takes the member's vote."""
    for database in ovn.RAFT_PORTS:
        if (status := answer.said.get(f"raft {database}")) is None:
            continue
        command = f"ssh {node.name} -- ovn-appctl -t /run/ovn/{_DATABASES}.ctl cluster/status {database}"
        advice = Advice(command, "shows the members, and when each was last heard")
        absent = [peer.name for peer in topology.running(Service.OVN) if f"ssl:{peer.ip}:" not in status]
        if "Status: cluster member" not in status:
            state = status.partition("\n")[0].removeprefix("Status: ") or "no answer"
            yield Member(node.name, f"{database}: {state}", Health.FAILED, Reason.NOT_SYNCED, "", advice)
        elif "Leader: unknown" in status:
            yield Member(node.name, f"{database} has no leader", Health.FAILED, Reason.NOT_SYNCED, "", advice)
        elif absent:
            state = f"the cluster of {database} lacks {listed(absent)}"
            yield Member(node.name, state, Health.DEGRADED, Reason.MEMBERS_MISSING, "", advice)
    said = answer.pairs("ovn")
    for side in ("northbound", "southbound"):
        yield failed(
            node, "", f"the {side} database", said.get(side), restart(node, _DATABASES, "opens its ports again")
        )


def _northd(topology: Topology, node: Node, answers: _Answers) -> Member | None:
    """One northd is active, and the others wait for its lock."""
    states = [answers[member.name].pairs("ovn").get("northd") for member in topology.running(Service.OVN)]
    own = answers[node.name].pairs("ovn").get("northd")
    if own == "Status: paused":
        advice = Advice(f"ssh {node.name} -- ovn-appctl -t /run/ovn/{_NORTHD}.ctl resume", "lets it work again")
        return Member(node.name, f"{_NORTHD} is paused", Health.FAILED, Reason.WORKER_DISABLED, _NORTHD, advice)
    if own == "Status: standby" and None not in states and "Status: active" not in states:
        state = f"no {_NORTHD} is active, so no new port gets its flows"
        return Member(node.name, state, Health.FAILED, Reason.NOT_BUILDING, _NORTHD, restart(node, _NORTHD))
    return failed(node, _NORTHD, _NORTHD, own)


def _chassis(topology: Topology, node: Node, answers: _Answers) -> Iterator[Member | None]:
    answer = answers[node.name]
    said = answer.pairs("chassis")

    def wrong(state: str, command: str, why: str) -> Member:
        advice = Advice(f"ssh {node.name} -- {command}", why)
        return Member(node.name, state, Health.FAILED, Reason.SWITCH_WRONG, _CONTROLLER, advice)

    reload = restart(node, "openvswitch-switch", "restarts Open vSwitch; traffic pauses meanwhile")
    if (switch := _switch(answer)) is None:
        line = "timeout" if answer.timed_out("switch") else "error: no connection to its database"
        yield failed(node, "ovsdb-server", "Open vSwitch", line, reload)
        return
    yield failed(node, "ovs-vswitchd", "Open vSwitch", said.get("flows"), reload)
    for key, wanted in _wanted_settings(topology, node, switch).items():
        if not set(wanted.split(",")) <= set(switch.settings.get(key, "").split(",")):
            state = f"Open vSwitch has {key}={switch.settings.get(key, '')[:80]!r}, which should be {wanted}"
            yield wrong(state, f"ovs-vsctl set Open_vSwitch . external-ids:{key}={wanted}", "sets it right")
    yield failed(node, _CONTROLLER, _CONTROLLER, said.get("connection"))
    if said.get("controller") == "paused":
        yield wrong(f"{_CONTROLLER} is paused", f"ovn-appctl -t /run/ovn/{_CONTROLLER}.ctl debug/resume", "resumes it")
    if said.get("connection") == "not connected":
        state = f"{_CONTROLLER} has no connection to the southbound database"
        yield Member(node.name, state, Health.FAILED, Reason.NOT_REPORTING, _CONTROLLER)
    if (registered := registered_chassis(topology, answers)) and node.name not in registered:
        yield wrong(
            "the southbound database lacks its chassis", f"systemctl restart {_CONTROLLER}", "registers it again"
        )
    if re.search(r"flow_count=[01]$", said.get("flows", "")):
        yield wrong("br-int has no flows", f"systemctl restart {_CONTROLLER}", "installs them again")
    if Service.COMPUTE in node.services and _MANAGER not in switch.managers:
        yield wrong("nova cannot reach Open vSwitch", f"ovs-vsctl set-manager {_MANAGER}", "opens its port again")
    if Service.OVN in node.services and said.get("provider") != ovn.BRIDGE:
        state = f"{ovn.BRIDGE} lacks its port to the floating IPs' network"
        yield wrong(state, f"ovs-vsctl --may-exist add-port {ovn.BRIDGE} {provider.INTERFACE}", "adds it again")
    elif Service.OVN in node.services and switch.interfaces[provider.INTERFACE]["link_state"] != "up":
        state = "its link to the floating IPs' network is down"
        yield wrong(state, "systemctl restart provider", "sets the interface up again")


def _wanted_settings(topology: Topology, node: Node, switch: _Switch) -> dict[str, str]:
    """Those without which the chassis does not work. A list may have further items of the operator's."""
    settings = {**ovn.settings(topology, node), "system-id": node.name, "ovn-encap-ip": _tunnel_end(node, switch)}
    del settings["ovn-remote-probe-interval"]
    return settings


def _tunnel_end(node: Node, switch: _Switch) -> str:
    in_user_space = switch.settings.get("ovn-bridge-datapath-type") == "netdev"
    return str(ovn.tunnel_end(node) if in_user_space else node.ip)


def registered_chassis(topology: Topology, answers: _Answers) -> set[str]:
    """The chassis that any member of the southbound database knows."""
    return {
        name for node in topology.running(Service.OVN) for name in answers[node.name].said.get("registered", "").split()
    }


def paths(topology: Topology, answers: _Answers) -> Iterator[Trouble]:
    """The tunnels that carry nothing, among the chassis that answer. A chassis with many of them is named first."""
    switches = {node: switch for node in ovn.all_chassis(topology) if (switch := _switch(answers[node.name]))}
    broken: dict[frozenset[str], str] = {}
    tunnels = {node.name: switch.tunnels for node, switch in switches.items()}
    ends = {node.name: _tunnel_end(node, switch) for node, switch in switches.items()}
    for node, peer in permutations(switches, 2):
        tunnel, way_back = tunnels[node.name].get(ends[peer.name]), tunnels[peer.name].get(ends[node.name])
        if why := _path_problem(answers[node.name], peer, tunnel, way_back):
            broken.setdefault(frozenset((node.name, peer.name)), why)
    while broken:
        names = sorted({name for pair in broken for name in pair})
        worst = max(names, key=lambda name: sum(name in pair for pair in broken))
        own = {pair: broken.pop(pair) for pair in list(broken) if worst in pair}
        peers = sorted(name for pair in own for name in pair - {worst})
        shown = listed(peers if len(peers) < 6 else [*peers[:4], f"{len(peers) - 4} more"])
        text = f"no traffic of instances passes between {worst} and {shown}: {next(iter(own.values()))}"
        advice = Advice(
            f"ssh {worst} -- 'ip -brief link; ovs-vsctl show'", "shows its links, and its tunnels with their BFD"
        )
        yield Trouble(text, Reason.TUNNEL_DOWN, worst, _CONTROLLER, advice)


def _path_problem(
    answer: NodeAnswer, peer: Node, tunnel: Mapping[str, Any] | None, way_back: Mapping[str, Any] | None
) -> str:
    if tunnel is None:
        return "there is no tunnel"
    if tunnel["error"]:
        return f"the tunnel has failed ({tunnel['error']})"
    if answer.said.get(f"path {peer.name}", "answers").strip() != "answers":
        return "a ping of the full size to the tunnel's end gets no answer"
    # BFD runs only where a router needs it, and is also down while only one end has enabled it.
    ends = (tunnel["bfd_status"], way_back["bfd_status"] if way_back else {})
    is_silent = all(end.get("state") in ("down", "init") for end in ends)
    has_expired = any(end.get("diagnostic") == "Control Detection Time Expired" for end in ends)
    return "BFD in the tunnel is down" if is_silent and has_expired else ""
