"""How an `up` changes the user's own changes: the difference in each generated file, and the keys of other files."""

from __future__ import annotations

import difflib
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

from halab.components.model.topology import role_of
from halab.components.own.node.merge import merge
from halab.components.own.programs import as_read
from halab.components.own.steps import RECIPE, wanted_in
from halab.components.recipes.steps import StepGraph
from halab.labels import name_of
from halab.up.views.diff import Steps


@dataclass(frozen=True, slots=True)
class Difference:
    """`subject` is a path or a key. `lines` are those of the first of `nodes`; the others differ in addresses only."""

    subject: str
    nodes: tuple[str, ...]
    lines: tuple[str, ...]


def differences(plan: StepGraph, planned: Steps) -> list[Difference]:
    found: dict[tuple[str, str], Difference] = {}
    changes = {name_of(urn): diff.get("stdin") for op, urn, diff in planned if op == "create" or "stdin" in diff}
    for step in plan.steps:
        if step.recipe is RECIPE and step.action == "prepare" and step.name in changes:
            old = str(change.old) if (change := changes[step.name]) else ""
            placed = (file for other in plan.steps if other.node == step.node for file in other.files)
            files = {file.path: file.content for file in as_read(placed)}
            for subject, lines in _of_node(files, wanted_in(old), wanted_in(step.script())):
                key = (subject, role_of(step.node))
                first = found.get(key, Difference(subject, (), lines))
                found[key] = Difference(subject, (*first.nodes, step.node), first.lines)
    return list(found.values())


def _of_node(files: dict[str, str], old: dict[str, Any], new: dict[str, Any]) -> Iterator[tuple[str, tuple[str, ...]]]:
    for path, entry in {**old["settings"], **new["settings"]}.items():
        if path in files:
            before, after = (
                merge(entry["syntax"], files[path], side["settings"].get(path, {}).get("options", ())).splitlines()
                for side in (old, new)
            )
            if lines := tuple(difflib.unified_diff(before, after, lineterm="", n=1))[2:]:
                yield path, lines
    for key in sorted({*old["bundles"], *new["bundles"]}):
        was, becomes = (side["bundles"].get(key, "(none)")[:12] for side in (old, new))
        if was != becomes:
            yield key, (f"{was} → {becomes}",)
