"""Three steps for each node of a role with changes. The services' own steps do not run again for such a change.

`own.upload` copies the bundles. `own.prepare` precedes every service's steps, and changes only a new node. `own.apply`
follows all gates, one node after the other: it changes the node, restarts what is affected, and checks it.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterable, Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any

from halab.components.model.topology import Node, Topology
from halab.components.own import FOLDER
from halab.components.own.code import startup_files
from halab.components.own.programs import Program, programs, projects_of
from halab.components.recipes.recipe import File, Recipe
from halab.components.recipes.steps import Step, StepGraph, contents, on
from halab.components.services import haproxy, keystone, openstack, virtualization
from halab.components.variant import SINGLETONS, Membership, Service
from halab.components.variant.own import Contents, Setting
from halab.components.variant.releases import CORE

_HERE = Path(__file__).parent
RECIPE = Recipe(_HERE / "own.sh", (*openstack.SHARED, _HERE / "restart.sh"))
_WANTED = f"{FOLDER}/wanted.json"
#: Stands for a path among a node's settings: Pacemaker's properties are only checked there.
_CIB = "CIB"


def wanted(topology: Topology, node: Node, running: Iterable[Program]) -> dict[str, Any]:
    """The node's changes, as the programs in node/ read them."""
    stack, running = topology.stack, tuple(running)
    settings: dict[str, Any] = {}

    def add(path: str, program: Program, syntax: str, setting: Setting) -> None:
        entry = {"service": program.name, "project": program.project, "syntax": syntax, "options": []}
        settings.setdefault(path, entry)["options"].append(
            (setting.key, setting.section, setting.option, setting.value)
        )

    for program in running:
        for file, setting in program.settings(stack.settings):
            add(file.path, program, program.syntax, setting)
            if program.overrides and program.syntax == "oslo":
                add(program.overrides, program, "overrides", setting)
            if program.name == Service.COMPUTE and setting.section == "libvirt":  # nova reads that file last.
                add(virtualization.CONFIG, program, program.syntax, setting)
    for setting in stack.settings:
        if setting.service == "pacemaker" and node.membership is Membership.FULL:
            add(_CIB, Program("pacemaker", (), ()), "pacemaker", setting)
    known = projects_of(stack)
    projects = {program.project for program in running} & known

    def needed(key: str) -> bool:
        kind, name, *_ = key.split(".")
        return name == node.role if kind == "roles" else name in projects if name in known else bool(projects)

    release = {
        "folder": str(stack.build.folder),
        "name": stack.release,
        "core": list(CORE),
        "services": sorted(known),
    }
    return {
        **({"release": release} if stack.build.lock and projects & CORE.keys() else {}),
        "settings": settings,
        "bundles": {bundle.key: bundle.digest for bundle in _contents(topology).bundles if needed(bundle.key)},
        "services": [{"reads": program.reads, "line": program.line} for program in running if program.units],
    }


def wanted_in(script: str) -> dict[str, Any]:
    """The changes in the script of an `own.prepare` step."""
    found = re.search(rf"^put_file {_WANTED} .*? '(.*)$", script, re.MULTILINE)
    return dict(json.loads(found[1])) if found else {"settings": {}, "bundles": {}}


def _contents(topology: Topology) -> Contents:
    return topology.stack.contents or Contents()


def extend(topology: Topology, plan: StepGraph) -> StepGraph:
    """The plan with the user's changes; the same plan for a stack that never had any."""
    if not topology.stack.settings and _contents(topology) == Contents():
        return plan
    after = plan.last
    own: list[Step] = []
    for node in topology.nodes:
        running = tuple(programs(topology, plan.by_name, node))
        changes = wanted(topology, node, running)
        if changes["settings"] or changes["bundles"] or node.role in _contents(topology).roles:
            build_uploads = {step.name for step in plan.steps if step.build and step.node == node.name}
            own += _prepare(node, changes, build_uploads, startup_files(topology.stack, changes))
            own.append(_apply(topology, own[-1], running, after))
            after = {own[-1].name}
    nodes = {step.node for step in own}
    others = (_prepared(topology, step) if step.node in nodes and not step.build else step for step in plan.steps)
    return StepGraph((*others, *own))


def with_services_after(preparation: str, step: Step) -> Step:
    """The step, which also waits for that step of its node if it is a service's first."""
    if f"machine.secrets@{step.node}" not in step.after:
        return step
    return replace(step, after=step.after | {preparation})


def _prepared(topology: Topology, step: Step) -> Step:
    """A service's step waits for the node's changes. A schema step runs again when the code's migrations change."""
    step = with_services_after(on(RECIPE, "prepare", step.node), step)
    for bundle in _contents(topology).bundles:
        if bundle.key == f"code.{step.stage}" and step.action in ("schema", "bootstrap"):
            step = replace(step, env={**step.env, "MIGRATIONS": bundle.migrations})
            if topology.stack.build.lock and step.stage in CORE:
                step = replace(step, env={**step.env, "CODE_FOR": str(topology.stack.build.folder)})
    return step


def _prepare(
    node: Node, changes: dict[str, Any], build_uploads: Iterable[str], startup: Iterable[File]
) -> Iterator[Step]:
    """The changes are checked against the stack's build of OpenStack, so the node must have got that first."""
    after = frozenset({f"machine.secrets@{node.name}", *build_uploads})
    if digests := tuple(sorted(changes["bundles"].values())):
        yield Step(name := on(RECIPE, "upload", node.name), node.name, RECIPE, "upload", after=after, uploads=digests)
        after = frozenset({name})
    # `put_file` would replace @{NAME} by a secret.
    text = json.dumps(changes).replace("@", r"\u0040").replace("'", r"\u0027")
    sources = sorted((_HERE / "node").glob("*.py"))
    modules = (File(f"/usr/local/lib/halab/python/own/{source.name}", source.read_text()) for source in sources)
    env, files = {"CHECK": "yes" if node.ordinal == 1 else ""}, (*modules, *startup, File(_WANTED, text, mode=0o600))
    yield Step(on(RECIPE, "prepare", node.name), node.name, RECIPE, "prepare", env, files, after=after, timeout=3600)


def restart_variables(topology: Topology) -> dict[str, str]:
    """What restart.sh needs to drain an API and to check it. A step that logs in needs the secret of keystone.HALAB."""
    account = keystone.HALAB
    return {
        "CA_FILE": openstack.CA_FILE,
        "KEYSTONE": openstack.endpoint(topology, openstack.KEYSTONE),
        "LOGIN": f"{account.name} {keystone.PROJECT} {account.secret}",
        "DRAINING": openstack.DRAINING,
        "EXCLUSION": f"{haproxy.exclusion(topology.timing):g}",
        "ADMISSION": str(2 * topology.timing.haproxy_check),
    }


def _apply(topology: Topology, prepare: Step, running: Iterable[Program], after: Iterable[str]) -> Step:
    node = topology.node(prepare.node)
    env = {
        **contents(prepare.files),
        "UNITS": " ".join(unit for program in running if program.name not in SINGLETONS for unit in program.units),
        "SCRIPT": "yes" if any(spec.script for spec in topology.stack.roles if spec.role is node.role) else "",
        "ENTERED": haproxy.ENTERED,
        **restart_variables(topology),
    }
    return Step(
        name=on(RECIPE, "apply", node.name),
        node=node.name,
        recipe=RECIPE,
        action="apply",
        env=env,
        secrets=frozenset({keystone.HALAB.secret} if Service.KEYSTONE in node.services else ()),
        after=frozenset({prepare.name, *after}),
        timeout=14_400,
    )
