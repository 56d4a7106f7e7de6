"""The steps that give an extension's service what the images have for halab's own: packages and a keystone user."""

from __future__ import annotations

import json
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

from halab.components.model.topology import Node, Topology
from halab.components.recipes.recipe import File, Recipe
from halab.components.recipes.steps import Step, on
from halab.components.services import cloud, keystone, openstack
from halab.components.services.openstack import KEYSTONE, Api

_FILES = Path(__file__).parent / "files"
#: The shell files with the actions of these steps.
SHARED = (cloud.BOOTSTRAP, _FILES / "brought.sh")
_INSTALLER = "/usr/local/lib/halab/python/place_packages.py"


def completed(topology: Topology, api: Api, steps: Sequence[Step]) -> tuple[Step, ...]:
    """The service's own steps, preceded by those that install it on each node and create its user in keystone."""
    (gate,) = (step for step in steps if step.is_gate)
    recipe = gate.recipe
    account = _account(topology, api, recipe, gate.node)
    result: list[Step] = []
    for node in topology.running(api.service):
        result += (_install(topology, api, recipe, node), _keep(api, recipe, node))
    for step in steps:
        if step.action == "configure":
            step = replace(step, after=step.after | {on(recipe, "install", step.node)})
        elif step is gate:
            step = replace(step, after=step.after | {account.name})
        result.append(step)
    return (*result, account)


def _install(topology: Topology, api: Api, recipe: Recipe, node: Node) -> Step:
    """The step that installs the service's packages on a node, and creates its system user.

    The host sends those packages together with the role's own, so the step runs again when either change.
    """
    env = {"OWNER": api.user, "INSTALLER": ""}
    files: tuple[File, ...] = ()
    bundles = topology.stack.contents.bundles if topology.stack.contents else ()
    for bundle in bundles:
        if bundle.key == f"roles.{node.role}.packages":
            env |= {"INSTALLER": _INSTALLER, "PACKAGES": bundle.digest}
            files = (File(_INSTALLER, (_FILES / "place_packages.py").read_text()),)
    after = frozenset({f"machine.secrets@{node.name}"})
    return Step(
        on(recipe, "install", node.name), node.name, recipe, "install_service", env, files, after=after, timeout=3600
    )


def _keep(api: Api, recipe: Recipe, node: Node) -> Step:
    """A step that does nothing until the service leaves the stack file, and then removes its units from the node."""
    return Step(
        name=on(recipe, "keep", node.name),
        node=node.name,
        recipe=recipe,
        action="keep_units",
        env={"UNITS": " ".join(api.service.units)},
        after=frozenset({on(recipe, "install", node.name)}),
        undone=True,
    )


def _account(topology: Topology, api: Api, recipe: Recipe, node: str) -> Step:
    path = f"/etc/halab/{api.user}-account.json"
    wanted = {
        "keystone": openstack.endpoint(topology, KEYSTONE),
        "login": {"user": keystone.HALAB.name, "project": keystone.PROJECT},
        "users": [api.user],
        # The first lets it check other users' tokens. With the second, its gate can list what its own project has.
        "roles": {api.user: ["service", "reader"]},
    }
    return cloud.account_step(recipe, node, api, File(path, json.dumps(wanted, indent=2)))
