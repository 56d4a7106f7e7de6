"""Turns the nodes' facts into a list of differences, one for each edit. Pure."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping
from dataclasses import replace
from xml.etree import ElementTree as ET

from halab.components.cluster.files import cib_merge
from halab.components.model.topology import Cluster, Node, Topology
from halab.components.recipes.steps import StepGraph
from halab.components.variant import Service
from halab.status.drift import Difference, Drift, Fix, Kind, Unknown, facts
from halab.status.drift.facts import Facts

UNIT_FILES = "/etc/systemd/system/"
#: Redis and Sentinel rewrite the files that halab gives them.
_REWRITTEN = ("/etc/redis/redis.conf", "/etc/redis/sentinel.conf")
#: Drop-ins of halab's images and of its earlier releases, and the one that Pacemaker writes for a systemd resource.
_OWN_DROP_INS = ("halab.conf", "pacemaker.conf", "emulated.conf", "50-pacemaker.conf")
_DATABASE = "mariadb.service"


def drift(topology: Topology, plan: StepGraph, answers: Mapping[str, Facts | str]) -> Drift:
    """`answers`: by node, its facts or why there are none."""
    differences: list[Difference] = []
    unknown: list[Unknown] = []
    for node in topology.nodes:
        answer = answers[node.name]
        if isinstance(answer, str):
            unknown.append(Unknown(node.name, answer, silent=True))
            continue
        if lacking := [step for step in facts.steps(plan, node) if step not in answer.finished]:
            unknown.append(Unknown(node.name, f"nothing shows that step {lacking[0]} finished", silent=False))
        differences += of_node(topology, node, answer)
    for cluster in topology.clusters:
        found = _cluster(cluster, answers)
        differences += found.differences
        unknown += found.unknown
    return Drift(_with_recovery(topology, differences), tuple(unknown))


def of_node(topology: Topology, node: Node, said: Facts) -> list[Difference]:
    """The differences of its files, units and packages; none for a node without a record."""
    if not said.finished:
        return []
    units = _units(node.name, said, facts.resources(topology, node))
    return [*_files(node.name, said), *units, *_packages(node.name, said)]


def unit_of(path: str) -> str:
    """The unit that a file defines or extends; "" for any other file."""
    return path.removeprefix(UNIT_FILES).partition(".d/")[0] if path.startswith(UNIT_FILES) else ""


def _masked(said: Facts, unit: str) -> bool:
    return unit in said.units and said.units[unit].installed.startswith("masked")


def _files(node: str, said: Facts) -> Iterator[Difference]:
    for path, wanted in sorted(said.placed.items()):
        # A mask takes the place of a unit's file, and has its own line.
        if path in _REWRITTEN or _masked(said, path.removeprefix(UNIT_FILES)):
            continue
        if (found := said.found.get(path)) is None:
            yield Difference(node, Kind.FILE, path, "is missing", (Fix.CONTENT,))
            continue
        problems = ["has other content"] if path in said.changed else []
        if (found.owner, found.group) != (wanted.owner, wanted.group):
            problems.append(f"has owner {found.owner}:{found.group}, should be {wanted.owner}:{wanted.group}")
        if found.mode != wanted.mode:
            problems.append(f"has mode {found.mode}, should be {wanted.mode}")
        if problems:
            fix = Fix.CONTENT if path in said.changed else Fix.PERMISSIONS
            yield Difference(node, Kind.FILE, path, "; ".join(problems), (fix,))


def _stopped(said: Facts, managed: Collection[str]) -> set[str]:
    """The units that should run and do not: those that steps started, and the workers of a unit that runs.

    A unit that stopped with another unit which it needs is left out.
    """
    workers = {name for unit in said.units.values() if unit.running for name in unit.wants}
    expected = {
        name for name in said.units if name in said.started or (name in workers and UNIT_FILES + name in said.placed)
    }
    idle = {name for name in expected - {*managed} if not said.units[name].running and not said.units[name].on_demand}
    return {name for name in idle if not said.units[name].needs & idle}


def _units(node: str, said: Facts, managed: Collection[str]) -> Iterator[Difference]:
    stopped = _stopped(said, managed)
    for name, unit in sorted(said.units.items()):
        states = {
            Fix.UNMASK: "masked" * _masked(said, name),
            Fix.START: "stopped" * (name in stopped),
            Fix.ENABLE: "disabled" * (name in said.started and unit.installed == "disabled"),
            Fix.DISABLE: "enabled, although Pacemaker starts it" * (name in managed and unit.installed == "enabled"),
        }
        if fixes := tuple(fix for fix, word in states.items() if word):
            yield Difference(node, Kind.UNIT, name, "is " + " and ".join(states[fix] for fix in fixes), fixes)
    for name, path in sorted(said.overrides):
        if path.rpartition("/")[2] not in _OWN_DROP_INS:
            yield Difference(node, Kind.UNIT, name, f"is overridden by {path}", (Fix.OVERRIDE,), path)
    for name in sorted(said.stale):
        yield Difference(node, Kind.UNIT, name, "has not read its repaired files yet", (Fix.RESTART,))


def _packages(node: str, said: Facts) -> Iterator[Difference]:
    for name in sorted({*said.image, *said.packages}):
        old, new = said.image.get(name), said.packages.get(name)
        if old != new:
            problem = f"is {new or 'not installed'}, the image has {old or 'none'}"
            yield Difference(node, Kind.PACKAGE, name, problem, (Fix.REPLACE,))


def _cluster(cluster: Cluster, answers: Mapping[str, Facts | str]) -> Drift:
    member = answering(cluster, answers)
    if member is None:
        return Drift(unknown=(Unknown(f"cluster {cluster.name}", "no member returned its CIB", silent=True),))
    live = ET.fromstring(member[1])
    paused = tuple(
        Difference(
            cluster.name, Kind.CIB, node or "the cluster", "is in maintenance mode", (Fix.END_MAINTENANCE,), node
        )
        for node in cib_merge.maintenance(live)
    )
    if (base := cib_merge.pushed(live)) is None:
        return Drift(
            paused,
            (Unknown(f"cluster {cluster.name}", "its CIB lacks halab's copy of the last configuration", silent=False),),
        )
    edits = (Difference(cluster.name, Kind.CIB, *edit, (Fix.PUSH,)) for edit in cib_merge.repair(live, base))
    return Drift((*paused, *edits))


def answering(cluster: Cluster, answers: Mapping[str, Facts | str]) -> tuple[str, str] | None:
    """The first member that returned the CIB's configuration, and that configuration."""
    said = ((node.name, answers[node.name]) for node in cluster.members)
    return next(((name, one.cib) for name, one in said if isinstance(one, Facts) and one.cib), None)


def _with_recovery(topology: Topology, differences: list[Difference]) -> tuple[Difference, ...]:
    """A database that is stopped on every member does not come back by being started."""
    down = [one for one in differences if one.subject == _DATABASE and Fix.START in one.fixes]
    if len(down) < len(topology.running(Service.GALERA)):
        return tuple(differences)
    return tuple(
        replace(one, fixes=tuple(Fix.RECOVER if fix is Fix.START else fix for fix in one.fixes)) if one in down else one
        for one in differences
    )
