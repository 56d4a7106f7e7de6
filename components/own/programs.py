"""For each service of a node: the files that take settings, the units that read them, and how to check them.

All of it is taken from the service's own steps.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, replace

from halab.components.model.topology import Node, Topology
from halab.components.recipes.recipe import File
from halab.components.recipes.steps import Step
from halab.components.services import galera, haproxy, keepalived, memcached, openstack, rabbitmq, rbd
from halab.components.variant import Service, Stack
from halab.components.variant.own import FLAT, OPENSTACK, SECTIONED, Setting

#: In the order of their restarts: syntax, units, and a pattern for the paths that the service reads.
_PLATFORM: Mapping[str, tuple[str, str, str]] = {
    "corosync": ("corosync", "corosync", "^/etc/corosync/."),
    "galera": ("mariadb", "mariadb", "^/etc/mysql/.|/mariadbd$|^/usr/lib/galera/."),
    "rabbitmq": ("rabbitmq", "rabbitmq-server", "^/etc/rabbitmq/.|^/usr/lib/(rabbitmq|erlang)/."),
    "memcached": ("memcached", "memcached", "^/usr/bin/memcached$"),
    "haproxy": ("haproxy", "haproxy", "^/etc/haproxy/.|^/usr/sbin/haproxy$"),
    "keepalived": ("keepalived", "keepalived", "^/etc/keepalived/.|^/usr/sbin/keepalived$"),
    "ceph": ("ceph", "ceph-mon ceph-mgr ceph-osd", "^/etc/ceph/.|^/usr/bin/ceph-(mon|mgr|osd)$"),
}
_OPENSTACK = tuple(name for name in (*SECTIONED, *FLAT) if name not in (*_PLATFORM, OPENSTACK, "pacemaker"))
#: The names of the Python distributions that are services. Any other is a library, which every service may use.
PROJECTS = frozenset(name.partition("-")[0] for name in _OPENSTACK)
#: The programs that read ceph.conf as clients. cinder's units include its backup service.
_CEPH_CLIENTS = ("glance", "cinder", "cinder-volume", "nova-compute")
_SYNTAXES = {service.project: service.facts.syntax for service in Service if service.facts.settings}
_PYTHON_NAMES = {service.project: service.facts.python_names for service in Service if service.facts.python_names}
_FIXED_FILES = "|".join(re.escape(name) for service in Service for name in service.facts.fixed_files)
_CONFIGURATION = re.compile(
    rf"/etc/(?!systemd/|sysctl|libvirt/|modules)(?!.*/({_FIXED_FILES}))"
    r".*(\.conf|\.cfg|99-halab\.cnf|_conf\.ini|local_settings\.py)"
)
_UNIT = re.compile(r"/etc/systemd/system/([^/]+\.service)")


@dataclass(frozen=True, slots=True)
class Program:
    """`checks`: URLs on this node that answer while it is healthy; `peers`: the same for the other members.

    `request`: for an API, the user and the path of its gate's request; for memcached no user and its address, and for
    Ceph the number of members. `overrides`: a file whose variables outrank its files. A program without units is only
    a file that others read.
    """

    name: str
    files: tuple[File, ...]
    units: tuple[str, ...]
    managed: bool = False
    checks: tuple[str, ...] = ()
    peers: tuple[str, ...] = ()
    request: tuple[str, str] = ("", "")
    overrides: str = ""
    #: The projects of the stack's services. A change of any other Python package restarts it.
    projects: frozenset[str] = PROJECTS

    @property
    def project(self) -> str:
        return self.name.partition("-")[0]

    @property
    def syntax(self) -> str:
        if self.name in _PLATFORM:
            return _PLATFORM[self.name][0]
        return _SYNTAXES.get(self.project, "oslo")

    @property
    def reads(self) -> str:
        """A pattern for the changed paths after which it restarts."""
        own = rf"^settings\.{self.name}$|^/etc/systemd/system/({'|'.join(self.units)})"
        if self.name in _PLATFORM:
            return f"{own}|{_PLATFORM[self.name][2]}"
        if self.name in _CEPH_CLIENTS:
            own += r"|^settings\.ceph$"
        names = {project: _PYTHON_NAMES.get(project, project) for project in sorted(self.projects)}
        mine = names.pop(self.project)
        return rf"{own}|^/etc/({mine})/.|/dist-packages/(?!({'|'.join(names.values())})\b)."

    @property
    def line(self) -> str:
        """The fields that restart.sh reads."""
        lists = map(" ".join, (self.units, self.checks, self.peers))
        return "|".join((self.name, "yes" if self.managed else "", *lists, *self.request))

    def settings(self, given: tuple[Setting, ...]) -> Iterator[tuple[File, Setting]]:
        """The most general first. An option goes into each file that has its section, or else into the first file."""
        names = dict.fromkeys((OPENSTACK if self.syntax == "oslo" else "", self.project, self.name))
        for setting in (setting for name in names for setting in given if setting.service == name):
            if self.name == Service.CEPH and not self.units and not re.match("global|client", setting.section):
                continue
            headings = {setting.section, f"[{setting.section}]"}
            having = [file for file in self.files if headings & set(file.content.splitlines())]
            if self.name == Service.HAPROXY and setting.section == "defaults":
                having = list(self.files)
            yield from ((file, setting) for file in having or self.files[:1])


def projects_of(stack: Stack) -> frozenset[str]:
    """`PROJECTS`, and the names of the services that the stack's extensions bring."""
    return PROJECTS | set(map(str, stack.brought))


def as_read(files: Iterable[File]) -> Iterator[File]:
    """The files under the paths that their services read. keepalived's recipe makes its file from a template."""
    return (replace(file, path=keepalived.CONFIG) if file.path == keepalived.TEMPLATE else file for file in files)


def of_each_role(topology: Topology, steps: Mapping[str, Step]) -> Iterator[Program]:
    """The programs of each role's first node."""
    for node in topology.nodes:
        if node.ordinal == 1:
            yield from programs(topology, steps, node)


def programs(topology: Topology, steps: Mapping[str, Step], node: Node) -> Iterator[Program]:
    if client := steps.get(f"rbd.configure@{node.name}"):
        yield Program(str(Service.CEPH), tuple(file for file in client.files if file.path == rbd.CONFIG), ())
    for name in (*_PLATFORM, *_OPENSTACK, *map(str, topology.stack.brought)):
        if (configure := steps.get(f"{name}.configure@{node.name}")) is None:
            continue
        entered = (steps.get(f"{name}.{action}@{node.name}") for action in ("enter", "enter-later"))
        placed = [file for step in (configure, *entered) if step for file in as_read(step.files)]
        files = tuple(file for file in placed if _CONFIGURATION.fullmatch(file.path))
        units = tuple(found[1] for file in placed if (found := _UNIT.fullmatch(file.path)))
        if name in topology.stack.brought:  # Its other files may have any syntax.
            files = files[:1]
        if name == Service.COMPUTE:  # its step also configures neutron's agent
            yield Program("neutron-metadata", files[1:], units[1:], projects=projects_of(topology.stack))
            files, units = files[:1], units[:1]
        yield Program(
            name,
            files,
            tuple(f"{unit}.service" for unit in _PLATFORM[name][1].split()) if name in _PLATFORM else units,
            name in node.services and topology.managed(topology.stack.service(name)),
            *_checks(topology, steps, node, name),
            request=_request(topology, steps, node, name),
            overrides=configure.env.get("OVERRIDES", ""),
            projects=projects_of(topology.stack),
        )


def _request(topology: Topology, steps: Mapping[str, Step], node: Node, name: str) -> tuple[str, str]:
    if name == Service.MEMCACHED:
        return "", f"{node.ip}/{memcached.PORT}"
    if name == Service.CEPH:
        return "", str(len(topology.running(Service.CEPH)))
    users = {str(api.service): api.user for api in openstack.apis(topology.stack.services)}
    return (users[name], steps[f"{name}.ready"].env["PROBE"]) if name in users else ("", "")


def _checks(
    topology: Topology, steps: Mapping[str, Step], node: Node, name: str
) -> tuple[tuple[str, ...], tuple[str, ...]]:
    if name == Service.RABBITMQ:
        return (), tuple(f"{peer.ip}/{rabbitmq.PORT}" for peer in topology.voters(Service.RABBITMQ) if peer != node)
    if name == Service.HAPROXY:
        return (f"http://{haproxy.HEALTH_ADDRESS}:{haproxy.HEALTH_PORT}/",), ()
    if name == Service.GALERA:
        urls = [f"http://{member.ip}:{galera.CHECK_PORT}/" for member in topology.running(Service.GALERA)]
    else:
        urls = gate.env.get("BACKENDS", "").split() if (gate := steps.get(f"{name}.ready")) else []
    own = tuple(url for url in urls if f"//{node.ip}:" in url)
    return own, tuple(url for url in urls if url not in own)
