"""What a stack has before the import, with upstream's timers. Pure."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, replace

from halab.components.model.topology import Topology, derive
from halab.components.own.node import haproxy
from halab.components.own.programs import Program, of_each_role
from halab.components.plan import plan
from halab.components.variant import Service
from halab.components.variant.own import OPENSTACK
from halab.components.variant.timers import Profile, Timers


@dataclass(frozen=True, slots=True)
class Lab:
    """`assigned`: by service, section and name, the values in the files of the form `name = value`.

    `proxies`: the lines of HAProxy's sections, by their headings.
    """

    topology: Topology
    programs: Mapping[str, Program]
    assigned: Mapping[tuple[str, str, str], str]
    proxies: Mapping[str, list[str]]

    @classmethod
    def of(cls, given: Topology) -> Lab:
        topology = derive(replace(given.stack, timers=Timers(Profile.UPSTREAM)))
        programs = {program.name: program for program in of_each_role(topology, plan(topology).by_name)}
        assigned = dict(pair for program in programs.values() for pair in _assigned(program))
        files = programs[Service.HAPROXY].files if Service.HAPROXY in programs else ()
        proxies = haproxy.sections([line for file in files for line in file.content.splitlines()])
        return cls(topology, programs, assigned, proxies)

    def runs(self, service: str) -> bool:
        return service == OPENSTACK or service in self.programs

    def absence(self, service: str) -> str:
        way = "--variant" if service in ("corosync", "keepalived") else "--services"
        return f"this stack runs no {service}; see {way}"

    def members(self, service: str) -> list[str]:
        return [node.name for node in self.topology.nodes if service in node.services]

    def reading(self, service: str) -> list[Program]:
        """The programs that a setting for this service reaches."""
        return [
            program
            for program in self.programs.values()
            if service in (program.name, program.project) or (service, program.syntax) == (OPENSTACK, "oslo")
        ]

    def values(self, service: str, section: str, name: str) -> set[str]:
        """halab's values for an option, in all the files that its setting reaches."""
        paths = ((program.name, section, name) for program in self.reading(service))
        return {self.assigned[path] for path in paths if path in self.assigned}


def _assigned(program: Program) -> Iterator[tuple[tuple[str, str, str], str]]:
    for file in program.files:
        section = ""
        for line in file.content.splitlines():
            name, equals, value = line.partition(" = ")
            if line.startswith("["):
                section = line.strip("[]")
            elif equals:
                yield (program.name, section, name), value
