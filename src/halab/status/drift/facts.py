"""A node's files, units and packages, and what halab's steps recorded about them (components/recipes/lib.sh)."""

from __future__ import annotations

import shlex
from collections.abc import Mapping, Set
from dataclasses import dataclass
from pathlib import Path

from halab.components.model.topology import Node, Topology
from halab.components.plan import managed
from halab.components.recipes.parts import Resource
from halab.components.recipes.steps import StepGraph
from halab.components.variant import Membership, Service
from halab.status.polling.script import sections

_SCRIPT = Path(__file__).with_name("gather.sh")
#: The units of the resources whose agent has no parameter `unit`.
_OWN_AGENTS = {Service.GALERA: "mariadb.service", Service.RABBITMQ: "rabbitmq-server.service"}


@dataclass(frozen=True, slots=True)
class Permissions:
    owner: str
    group: str
    mode: str


@dataclass(frozen=True, slots=True)
class Reader:
    """A unit that picks up changed files; `how` is restart or reload."""

    unit: str
    how: str
    files: frozenset[str]


@dataclass(frozen=True, slots=True)
class Unit:
    """`installed`: as `systemctl is-enabled` says it. `on_demand`: it may be inactive without anybody stopping it."""

    installed: str
    running: bool
    on_demand: bool
    wants: frozenset[str]
    needs: frozenset[str]


@dataclass(frozen=True, slots=True)
class Facts:
    """From the record: the `finished` steps, the `placed` files, the units that steps `started`, and the `readers`.

    `found`: the placed files that exist; `changed`: those with other content; `overrides`: unit and file, of the files
    that no step placed; `stale`: units that have not taken a repaired file yet, and how they take it. `image` and
    `packages` have the versions by package. `cib` is "" without an answer of Pacemaker.
    """

    finished: frozenset[str]
    placed: Mapping[str, Permissions]
    started: frozenset[str]
    readers: tuple[Reader, ...]
    found: Mapping[str, Permissions]
    changed: frozenset[str]
    units: Mapping[str, Unit]
    overrides: tuple[tuple[str, str], ...]
    stale: Mapping[str, str]
    image: Mapping[str, str]
    packages: Mapping[str, str]
    cib: str


def steps(plan: StepGraph, node: Node) -> tuple[str, ...]:
    """The node's steps in their order: of two that place one file, the later counts."""
    placing = (step for step in plan.topological() if not step.uploads and not step.patient)
    return tuple(step.name for step in placing if step.node == node.name)


def resources(topology: Topology, node: Node) -> dict[str, Resource]:
    """The units that Pacemaker starts and stops on the node, each with its resource."""
    here = (one for one in managed(topology) if one.service in node.services and node.membership is Membership.FULL)
    return {unit: one for one in here if (unit := one.parameters.get("unit") or _OWN_AGENTS.get(one.service))}


def script(topology: Topology, plan: StepGraph, node: Node, *, with_cib: bool = True) -> str:
    values = {
        "STEPS": " ".join(steps(plan, node)),
        "UNITS": " ".join(resources(topology, node)),
        "MEMBER": "yes" if with_cib and node.membership is Membership.FULL else "",
    }
    return "".join(f"{name}={shlex.quote(value)}\n" for name, value in values.items()) + _SCRIPT.read_text()


def read(answer: str) -> Facts | None:
    """None for an answer that was cut short."""
    text = sections(answer)
    if "end" not in text:
        return None

    def rows(section: str, first: str = "") -> list[list[str]]:
        found = [line.split() for line in text.get(section, "").splitlines() if line]
        return [row[1:] for row in found if row[0] == first] if first else found

    installed = {row[0]: row[1] for row in rows("installed")}
    triggers = {row[0] for row in rows("triggers")}
    blocks = filter(None, text.get("units", "").split("\n\n"))
    shown = [dict(line.partition("=")[::2] for line in block.splitlines()) for block in blocks]
    return Facts(
        finished=frozenset(row[0] for row in rows("record", "finished")),
        placed={path: Permissions(*rest) for path, *rest in rows("record", "file")},
        started=frozenset(_full(row[0]) for row in rows("record", "unit")),
        readers=tuple(Reader(_full(unit), how, frozenset(files)) for unit, how, *files in rows("record", "reader")),
        found={path: Permissions(*rest) for path, *rest in rows("permissions")},
        changed=frozenset(row[0] for row in rows("changed")),
        units={one["Id"]: _unit(one, installed.get(one["Id"], "not-found"), triggers) for one in shown},
        overrides=tuple((line.partition(" ")[::2]) for line in text.get("overrides", "").splitlines()),
        stale={row[0]: row[1] for row in rows("stale") if row[1:]},
        image={row[0]: row[1] for row in rows("image") if row[1:]},
        packages={row[1]: row[2] for row in rows("packages") if row[0] not in ("config-files", "not-installed")},
        cib=text.get("cib", "").strip(),
    )


def _full(unit: str) -> str:
    return unit if "." in unit else f"{unit}.service"


def _unit(shown: Mapping[str, str], installed: str, triggers: Set[str]) -> Unit:
    """`triggers`: the sockets, timers and paths that are active."""
    once = shown.get("Type") == "oneshot" and shown.get("RemainAfterExit") == "no"
    skipped = shown.get("ConditionResult") == "no" and shown.get("ConditionTimestampMonotonic") != "0"
    return Unit(
        installed,
        running=shown["ActiveState"] not in ("inactive", "failed") or bool(shown.get("Job")),
        on_demand=once or skipped or not triggers.isdisjoint(shown.get("TriggeredBy", "").split()),
        wants=frozenset(shown.get("Wants", "").split()),
        needs=frozenset(name for key in ("Requires", "BindsTo", "PartOf") for name in shown.get(key, "").split()),
    )
