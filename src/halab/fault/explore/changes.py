"""The user's settings and timers, and the parts of the cloud that each concerns. Pure.

This says where a change acts, and never whether its value is good.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from dataclasses import dataclass, fields
from typing import Any

from halab.components.variant import Stack
from halab.components.variant.own import Setting
from halab.components.variant.timers import Profile
from halab.fault.explore.schedule import NODE

#: By a pattern of `SERVICE.SECTION.OPTION`, the parts whose faults put it to the test. The first that matches counts.
_CONCERNS = (
    (r"galera\.|haproxy\.listen galera", ("database",)),
    (r"rabbitmq\.", ("queue",)),
    (r"memcached\.", ("cache",)),
    (r"(corosync|pacemaker)\.", (NODE, "corosync")),
    (r"keepalived\.", (NODE, "proxy")),
    (r"haproxy\.(global|defaults)", ("api", "database", "proxy")),
    (r"haproxy\.", ("api", "proxy")),
    (r"[^.]+\.(cache|keystone_authtoken)\.|.*\.cach(e_time|ing)$", ("cache",)),
    (r"[^.]+\.\w*database\.", ("database",)),
    (r"[^.]+\.(oslo_messaging_|DEFAULT\.rpc_)", ("queue",)),
    (r"[^.]+\.coordination\.", ("redis",)),
    (r"neutron\.ovn\.", ("ovn",)),
    (r"", ("api",)),
)
_OF_TIMERS = {"galera_suspect": ("database",), "haproxy_check": ("api", "database")}


@dataclass(frozen=True, slots=True)
class Change:
    """One key of the stack file, at `path`."""

    path: tuple[str, ...]
    value: Any
    parts: tuple[str, ...]

    @property
    def key(self) -> str:
        return ".".join(self.path)


def of(stack: Stack) -> tuple[Change, ...]:
    timers = {key.name: getattr(stack.timers, key.name) for key in fields(stack.timers) if key.name != "auto"}
    timers["profile"] = None if stack.timers.profile is Profile.AUTO else str(stack.timers.profile)
    given = ((name, value) for name, value in timers.items() if value is not None)
    of_timers = (Change(("timers", name), value, _OF_TIMERS.get(name, (NODE,))) for name, value in given)
    return (*map(_of_setting, stack.settings), *of_timers)


def _of_setting(setting: Setting) -> Change:
    path = tuple(filter(None, ("settings", setting.service, setting.section, setting.option)))
    name = f"{setting.service}.{setting.section}.{setting.option}"
    return Change(path, setting.value, next(parts for pattern, parts in _CONCERNS if re.match(pattern, name)))


def stack_keys(kept: Iterable[Change]) -> dict[str, Any]:
    """The keys `settings` and `timers` of a stack that has only these changes."""
    tree: dict[str, Any] = {"settings": {}, "timers": {}}
    for change in kept:
        branch = tree
        for name in change.path[:-1]:
            branch = branch.setdefault(name, {})
        branch[change.path[-1]] = change.value
    return tree
