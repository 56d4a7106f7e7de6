"""For `preview`: what the user's edited settings, code and files will change on the nodes."""

from __future__ import annotations

import difflib
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from typing import Any

from halab.components.model.topology import role_of
from halab.components.own.node.merge import merge
from halab.components.own.programs import as_read
from halab.components.own.steps import RECIPE, wanted_in
from halab.components.recipes.steps import StepGraph
from halab.components.variant.code import Code
from halab.components.variant.own import Bundle
from halab.labels import name_of
from halab.up.views.diff import Steps

_NONE = "(none)"


@dataclass(frozen=True, slots=True)
class Difference:
    """The diff of one generated file or one key of the stack file, on the nodes of one role.

    `lines` is the diff on the first of `nodes`. On the others it differs only in addresses.
    """

    subject: str
    nodes: tuple[str, ...]
    lines: tuple[str, ...]


def differences(plan: StepGraph, planned: Steps, bundles: Iterable[Bundle] = ()) -> list[Difference]:
    """The differences that the `planned` operations cause, with the nodes of a role taken together.

    `bundles` are the deployed and the wanted ones. They tell the commit and the libraries that a digest stands for.
    """
    known_bundles = {(bundle.key, bundle.digest): bundle for bundle in bundles}
    script_changes = {name_of(urn): diff.get("stdin") for op, urn, diff in planned if op == "create" or "stdin" in diff}
    by_subject_and_role: dict[tuple[str, str], Difference] = {}
    for step in plan.steps:
        if step.recipe is not RECIPE or step.action != "prepare" or step.name not in script_changes:
            continue
        change = script_changes[step.name]
        old = wanted_in(str(change.old) if change else "")
        new = wanted_in(step.script())
        of_files = _of_files(_generated_files(plan, step.node), old, new)
        of_bundles = _of_bundles(_bundles(old, known_bundles), _bundles(new, known_bundles))
        for subject, lines in (*of_files, *of_bundles):
            key = (subject, role_of(step.node))
            known = by_subject_and_role.get(key, Difference(subject, (), lines))
            by_subject_and_role[key] = Difference(subject, (*known.nodes, step.node), known.lines)
    return list(by_subject_and_role.values())


def _generated_files(plan: StepGraph, node: str) -> dict[str, str]:
    """The content of each file that halab writes on the node, without the user's settings."""
    files = [file for step in plan.steps if step.node == node for file in step.files]
    return {file.path: file.content for file in as_read(files)}


def _of_files(files: dict[str, str], old: dict[str, Any], new: dict[str, Any]) -> Iterator[tuple[str, tuple[str, ...]]]:
    """Yields each path that differs between the `old` and the `new` changes of a node, with its diff."""
    for path, entry in {**old["settings"], **new["settings"]}.items():
        if path not in files:
            continue
        before = _with_settings(old, path, files[path], entry["syntax"])
        after = _with_settings(new, path, files[path], entry["syntax"])
        lines = tuple(difflib.unified_diff(before, after, lineterm="", n=1))
        if lines:
            yield path, lines[2:]  # The first two lines would name the files.


def _bundles(changes: dict[str, Any], known: dict[tuple[str, str], Bundle]) -> dict[str, Bundle]:
    """The bundles in a node's changes, by key."""
    return {key: known.get((key, digest), Bundle(key, digest)) for key, digest in changes["bundles"].items()}


def _of_bundles(old: dict[str, Bundle], new: dict[str, Bundle]) -> Iterator[tuple[str, tuple[str, ...]]]:
    """Yields each key whose bundle differs, with the libraries that move."""
    for key in sorted({*old, *new}):
        before = old.get(key)
        after = new.get(key)
        if before and after and before.digest == after.digest:
            continue
        yield key, (f"{_label(before)} → {_label(after)}", *_moves(before, after))


def _label(bundle: Bundle | None) -> str:
    if bundle is None:
        return _NONE
    if isinstance(bundle, Code) and bundle.commit:
        return f"commit {bundle.commit[:12]}"
    return bundle.digest[:12]


def _moves(before: Bundle | None, after: Bundle | None) -> Iterator[str]:
    """A line for each library that the code gets in another version."""
    old = before.libraries if isinstance(before, Code) else ()
    new = after.libraries if isinstance(after, Code) else ()
    stock = {library.name: library.replaces or _NONE for library in (*old, *new)}
    old_versions = stock | {library.name: library.version for library in old}
    new_versions = stock | {library.name: library.version for library in new}
    for name in sorted(stock):
        if old_versions[name] != new_versions[name]:
            yield f"{name} {old_versions[name]} → {new_versions[name]}"


def _with_settings(changes: dict[str, Any], path: str, content: str, syntax: str) -> list[str]:
    options = changes["settings"].get(path, {}).get("options", ())
    return merge(syntax, content, options).splitlines()
