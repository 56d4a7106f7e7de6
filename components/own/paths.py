"""The paths that halab writes on a role's nodes, and what changes each of them instead of a file of the user's."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from fnmatch import fnmatchcase
from glob import escape
from pathlib import PurePosixPath

from halab.components.model.topology import Topology
from halab.components.own.programs import as_read, programs
from halab.components.plan import plan
from halab.components.recipes.steps import Step
from halab.components.variant import Role, Service
from halab.components.variant.own import FLAT, SECTIONED

#: By stage: patterns of the files that its recipe writes itself on every kind of node.
BY_RECIPES: Mapping[str, tuple[str, ...]] = {
    "machine": ("/etc/halab/*", "/var/lib/halab/*", "/usr/local/lib/halab/*", "/etc/sysctl.d/60-halab-keepalive.conf"),
    "release": ("/etc/systemd/system/*.d/halab-release.conf",),
    "corosync": ("/etc/corosync/authkey", "/etc/pacemaker/authkey", "/etc/cluster/fence_xvm*.key"),
    "hosts": ("/etc/cluster/bmc.*.password",),
    "remote": ("/etc/pacemaker/authkey",),
    "chassis": ("/etc/systemd/system/tunnel.service",),
    **{str(service): service.facts.writes for service in Service if service.facts.writes},
}
#: The variables by which a step names further files for its recipe to write.
_NAMING = ("CERTIFICATE", "PEM", "CA", "CONFIG")


@dataclass(frozen=True, slots=True)
class Written:
    """`services`: by path, the name in `settings` that changes the file."""

    patterns: frozenset[str]
    services: Mapping[str, str]

    @classmethod
    def on(cls, topology: Topology, role: Role) -> Written:
        graph = plan(topology)
        nodes = {node.name: node for node in topology.nodes if node.role is role}
        patterns = frozenset(pattern for step in graph.steps if step.node in nodes for pattern in _patterns(step))
        services = {
            file.path: program.name if program.name in (*SECTIONED, *FLAT) else program.project
            for node in nodes.values()
            for program in programs(topology, graph.by_name, node)
            for file in program.files
        }
        return cls(patterns, services)

    def __contains__(self, path: str) -> bool:
        return any(fnmatchcase(path, pattern) for pattern in self.patterns)

    def advice(self, path: str) -> str:
        if path in self.services:
            return f"use settings.{self.services[path]}"
        if unit := re.match(r"/etc/systemd/system/([^/]+?)(\.d/|$)", path):
            return f"use a drop-in such as etc/systemd/system/{unit[1]}.d/zz-mine.conf"
        if path.startswith("/etc/sysctl.d/"):
            return "use etc/sysctl.d/99-mine.conf, and run sysctl --system in the role's script"
        if path.endswith("-uwsgi.ini"):
            copy = PurePosixPath(path).with_name("my-uwsgi.ini")
            return f"name it {copy}, and point the API's ExecStart at it by a drop-in in etc/systemd/system/UNIT.d/"
        return "it has no settings, so only the role's script can change it"


def _patterns(step: Step) -> Iterator[str]:
    yield from (escape(file.path) for file in (*step.files, *as_read(step.files)))
    yield from (escape(step.env[name]) for name in _NAMING if name in step.env)
    yield from BY_RECIPES.get(step.stage, ())
