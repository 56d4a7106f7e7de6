"""For each wait of a failover, the key of the stack file that governs it. Pure."""

from __future__ import annotations

import re

from halab.components.cluster import fencing
from halab.components.model.topology import Topology
from halab.components.variant import effective
from halab.components.variant.own import Setting
from halab.components.variant.timers import Bfd
from halab.fault.history import Timer

_PROFILE = "timers.profile"
#: By timer, the user's settings that take its place, as patterns of `KEY=VALUE`.
_OVERRIDES = {
    "transition": r"pacemaker\.transition-delay=",
    "galera": r"galera\..*evs\.suspect_timeout",
    "haproxy": r"haproxy\..*(default-server|timeout check|timeout connect|httpchk|http-check)",
    "vrrp": r"keepalived\..*(advert_int|down_timer_adverts)=",
    "raft": r"rabbitmq\.(raft|aten)",
    "tick": r"rabbitmq\.net_ticktime=",
    "heartbeat": r"(openstack|nova)\.oslo_messaging_rabbit\.heartbeat_(timeout_threshold|rate)=",
    "reconnect": r"(openstack|nova)\.oslo_messaging_rabbit\.kombu_reconnect_delay=",
}


def in_force(topology: Topology) -> dict[str, Timer]:
    """A cloud's timers, by the names that rules.py uses. A setting of the user's takes the place of halab's value."""
    timers = _generated(topology)
    for name, pattern in _OVERRIDES.items():
        for setting in topology.stack.settings:
            if re.match(rf"settings\.{pattern}", f"{setting.key}={setting.value}"):
                timers[name] = _overridden(name, setting)
                break
    return timers


def _overridden(name: str, setting: Setting) -> Timer:
    """The timer as a setting of the user's governs it. Only of the reconnect delay does the value tell the wait."""
    value = setting.value if isinstance(setting.value, str) else setting.encoded
    if name == "reconnect" and re.fullmatch(r"\d+(\.\d+)?", value):
        return Timer(setting.key, value, at_most=float(value))
    return Timer(setting.key, value)


def _generated(topology: Topology) -> dict[str, Timer]:
    """The timers of the configuration that halab writes. Where it sets none, the program's default is used."""
    timing = effective.timing(topology.stack)
    silence = fencing.silence(topology)
    members = max((len(cluster.members) for cluster in topology.clusters), default=0)
    token = effective.token(topology.stack, members)
    consensus = effective.consensus(topology.stack, members)
    consensus_value = f"{timing.token} ms, times 1.2" if consensus.key == token.key else f"{timing.consensus} ms"
    proxy = timing.proxy
    vrrp = timing.vrrp
    between_checks = (proxy.retry or 1000 * timing.haproxy_check) / 1000
    one_check = (proxy.connect + proxy.answer) / 1000
    exclusion = timing.haproxy_check + proxy.fall * (between_checks + one_check)
    checks = f"{timing.haproxy_check} s, then {proxy.fall} failed checks of up to {proxy.answer / 1000:g} s"
    heartbeat = silence.heartbeat or 60
    reconnect = timing.reconnect_delay or 1
    bfd = timing.bfd or Bfd(interval=1000, missed=3)

    def of_profile(value: str, at_most: float | None = None) -> Timer:
        return Timer(_PROFILE, f"{timing.profile}: {value}", at_most)

    return {
        "token": Timer(token.key, f"{timing.token} ms", token.milliseconds / 1000),
        "consensus": Timer(consensus.key, consensus_value),
        "transition": of_profile(f"transition-delay {timing.transition_delay or 0} ms"),
        "monitor": of_profile(f"a monitor every {timing.monitors.haproxy} to {timing.monitors.others} s"),
        "galera": Timer("timers.galera_suspect", f"{timing.galera_suspect} s", timing.galera_suspect),
        "haproxy": Timer("timers.haproxy_check", checks, exclusion),
        "vrrp": of_profile(f"{vrrp.missed} adverts of {vrrp.advert:g} s", (vrrp.missed + 1) * vrrp.advert),
        "raft": of_profile(f"raft heartbeat {timing.raft_heartbeat} ms", 15),
        "tick": of_profile(f"net_ticktime {silence.tick} s", 1.25 * silence.tick),
        "heartbeat": of_profile(f"heartbeat_timeout_threshold {heartbeat} s", 2 * heartbeat),
        "bfd": of_profile(f"BFD, {bfd.missed} packets {bfd.interval} ms apart", bfd.missed * bfd.interval / 1000),
        "reconnect": of_profile(f"kombu_reconnect_delay {reconnect:g} s", reconnect),
    }
