"""For `preview`: what the user's edited settings, code and files will change on the nodes."""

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
    """The diff of one generated file or one key of the stack file, on the nodes of one role.

    `lines` is the diff on the first of `nodes`. On the others it differs only in addresses.
    """

    subject: str
    nodes: tuple[str, ...]
    lines: tuple[str, ...]


def differences(plan: StepGraph, planned: Steps) -> list[Difference]:
    """The differences that the `planned` operations cause, with the nodes of a role taken together."""
    script_changes = {name_of(urn): diff.get("stdin") for op, urn, diff in planned if op == "create" or "stdin" in diff}
    by_subject_and_role: dict[tuple[str, str], Difference] = {}
    for step in plan.steps:
        if step.recipe is not RECIPE or step.action != "prepare" or step.name not in script_changes:
            continue
        change = script_changes[step.name]
        old = wanted_in(str(change.old) if change else "")
        new = wanted_in(step.script())
        for subject, lines in _of_node(_generated_files(plan, step.node), old, new):
            key = (subject, role_of(step.node))
            known = by_subject_and_role.get(key, Difference(subject, (), lines))
            by_subject_and_role[key] = Difference(subject, (*known.nodes, step.node), known.lines)
    return list(by_subject_and_role.values())


def _generated_files(plan: StepGraph, node: str) -> dict[str, str]:
    """The content of each file that halab writes on the node, without the user's settings."""
    files = [file for step in plan.steps if step.node == node for file in step.files]
    return {file.path: file.content for file in as_read(files)}


def _of_node(files: dict[str, str], old: dict[str, Any], new: dict[str, Any]) -> Iterator[tuple[str, tuple[str, ...]]]:
    """Yields each path or key that differs between the `old` and the `new` changes of a node, with its diff."""
    for path, entry in {**old["settings"], **new["settings"]}.items():
        if path not in files:
            continue
        before = _with_settings(old, path, files[path], entry["syntax"])
        after = _with_settings(new, path, files[path], entry["syntax"])
        lines = tuple(difflib.unified_diff(before, after, lineterm="", n=1))
        if lines:
            yield path, lines[2:]  # The first two lines would name the files.
    for key in sorted({*old["bundles"], *new["bundles"]}):
        old_digest = old["bundles"].get(key, "(none)")[:12]
        new_digest = new["bundles"].get(key, "(none)")[:12]
        if old_digest != new_digest:
            yield key, (f"{old_digest} → {new_digest}",)


def _with_settings(changes: dict[str, Any], path: str, content: str, syntax: str) -> list[str]:
    options = changes["settings"].get(path, {}).get("options", ())
    return merge(syntax, content, options).splitlines()
