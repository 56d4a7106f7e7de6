"""Warnings about the user's settings and files that do not do what they seem to."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping

from halab.components.model.topology import Node, Topology
from halab.components.own import review
from halab.components.own.node.ini import SERVER_GROUPS, mariadb_name
from halab.components.services import galera
from halab.components.variant import Service
from halab.components.variant.own import Contents
from halab.overlay import bundles

_MARIADB_FILE = re.compile(r"/etc/mysql/.*\.cnf")


def warnings(topology: Topology) -> list[str]:
    """A line for each setting or file that has no effect, or another than it seems to have.

    Files are checked only if the topology comes from `Workspace.with_contents`.
    """
    lines = review.warnings(topology)
    nodes = {f"roles.{node.role}.files": node for node in topology.nodes}
    for bundle in (topology.stack.contents or Contents()).bundles:
        if bundle.key in nodes and bundles.cached(bundle.digest):
            files = bundles.texts(bundle.digest, "etc/")
            lines += [f"{bundle.key}: {line}" for line in _of_files(topology, nodes[bundle.key], files)]
    return lines


def _of_files(topology: Topology, node: Node, files: Mapping[str, str]) -> Iterator[str]:
    for name, text in files.items():
        path = f"/{name}"
        if re.fullmatch(r"/etc/haproxy/(?!entered/).*\.cfg", path) and not _haproxy_reads(path, files):
            yield f"HAProxy does not read {path}; use settings.haproxy"
        elif unread := re.fullmatch(r"/etc/(keepalived|memcached|ceph)\b.*\.d/.*\.conf", path):
            yield f"{unread[1]} does not read {path}; use settings.{unread[1]}"
        elif path.startswith("/etc/sysctl.d/") and not _has_script(topology, node):
            yield f"{path} counts from the next boot; to apply it now, run sysctl --system in the role's script"
        elif _MARIADB_FILE.fullmatch(path) and Service.GALERA in node.services and not _is_read_last(path):
            lost = sorted(_server_options(text) & _server_options(galera.config(topology, node)))
            if lost:
                yield f"{galera.CONFIG} outranks {', '.join(lost)} of {path}; use settings.galera"


def _haproxy_reads(path: str, files: Mapping[str, str]) -> bool:
    """Whether one of the user's `files` adds the folder of `path` to HAProxy's command line."""
    starting = [text for name, text in files.items() if re.match(r"etc/(default|systemd/system)/haproxy", name)]
    folder = path.rpartition("/")[0]
    return any(folder in text for text in starting)


def _has_script(topology: Topology, node: Node) -> bool:
    return any(spec.script for spec in topology.stack.roles if spec.role is node.role)


def _is_read_last(path: str) -> bool:
    folder = galera.CONFIG.rpartition("/")[0]
    return path.startswith(f"{folder}/") and path > galera.CONFIG


def _server_options(text: str) -> set[str]:
    group = ""
    names = set()
    for line in map(str.strip, text.splitlines()):
        if line.startswith("["):
            group = line.strip("[]")
        elif group in SERVER_GROUPS and (name := re.match(r"[\w-]+", line)):
            names.add(mariadb_name(name[0]))
    return names
