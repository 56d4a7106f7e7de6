"""Settings that take the place of a key of `timers`, from which halab derives further values."""

from __future__ import annotations

from collections.abc import Iterator

from halab.components.own.node import ini
from halab.components.own.node.haproxy import DEFAULT_SERVER, Edit
from halab.components.own.node.haproxy_words import keyword, server_words
from halab.components.own.node.lines import texts
from halab.components.variant import Stack
from halab.components.variant.own import Setting

#: By key of `timers`: what else follows from it.
_DERIVED = {
    "token": "knet's ping interval and timeout",
    "stonith": "halab's check that a fencing outlasts corosync's detection",
    "recheck": "",
    "galera_suspect": "Galera's inactive, install and peer timeouts",
    "haproxy_check": "the time for which halab drains a backend before it restarts",
}
_PROPERTIES = {"stonith-timeout": "stonith", "cluster-recheck-interval": "recheck"}


def warnings(stack: Stack) -> Iterator[str]:
    for setting in stack.settings:
        if timer := _shadowed(setting):
            generated = getattr(stack.timers.timing, timer)
            derived = _DERIVED[timer]
            if timer == "token" and stack.timers.timing.knet is None:
                derived = ""
            rest = f", which still governs {derived}" if derived else ""
            yield f"{setting.key}: takes the place of timers.{timer} ({generated}){rest}; prefer timers.{timer}"


def _shadowed(setting: Setting) -> str:
    if setting.key == "settings.corosync.totem.token":
        return "token"
    if setting.service == "pacemaker":
        return _PROPERTIES.get(setting.option, "")
    if setting.service == "galera" and ini.mariadb_name(setting.option) == ini.PROVIDER:
        return "galera_suspect" if "evs.suspect_timeout" in ini.provider_options(texts(setting.value)) else ""
    if setting.service == "haproxy":
        lines = Edit.of(setting.section, setting.option, setting.value).lines
        if any(keyword(line) == DEFAULT_SERVER and "inter" in server_words(line) for line in lines):
            return "haproxy_check"
    return ""
