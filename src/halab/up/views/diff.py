"""Describes a preview's operations, property by property. Scripts and the CIB are shown as unified diffs."""

from __future__ import annotations

import difflib
import json
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from typing import Any

from rich.text import Text

from halab.embedded.engine.events import Change
from halab.labels import is_work, label, stage
from halab.provider import UNKNOWN

Steps = Iterable[tuple[str, str, Mapping[str, Change]]]

_SIGN = {"create": ("+", "green"), "update": ("~", "yellow"), "replace": ("±", "magenta"), "delete": ("-", "red")}
#: The engine lists these parts of a replacement beside the operation "replace".
_HALVES = frozenset({"create-replacement", "delete-replaced", "remove-pending-replace"})
#: These entries of a diff are no properties. They are the other reasons for which the engine replaces a resource.
_CAUSES = frozenset({"replace", "replacementTrigger", "replaceWith", "deletedWith"})


def counts(steps: Steps) -> Counter[str]:
    """How many operations of each kind there are. A replacement counts once, and components do not count."""
    return Counter(op for op, urn, _ in steps if op not in _HALVES and is_work(urn))


def changed(steps: Steps) -> Iterator[Text]:
    """Yields a line for each resource that changes, followed by lines for its changed properties.

    A resource that is replaced only because others are names those instead.
    """
    operations = [(op, urn, diff) for op, urn, diff in steps if op in _SIGN and is_work(urn)]
    causes = _replaced_with({urn: diff for op, urn, diff in operations if op == "replace"})
    for op, urn, diff in operations:
        sign, style = _SIGN[op]
        properties = _properties(diff) if op in ("update", "replace") else {}
        reason = ""
        if op == "replace" and not properties and causes[urn]:
            reason = f", with {_abridged(causes[urn])}"
        yield Text.assemble((f"{sign} {op:<8}", style), label(urn), reason)
        if stage(urn) != "own":  # own_diff.py shows those.
            for path, change in properties.items():
                yield from _property(path, change)


def _properties(diff: Mapping[str, Change]) -> Mapping[str, Change]:
    return {path: change for path, change in diff.items() if path not in _CAUSES}


def _replaced_with(replaced: Mapping[str, Mapping[str, Change]]) -> dict[str, list[str]]:
    """Map each replaced resource to the resources that cause its replacement, all by URN.

    If some of the candidates have changed properties, only those are kept. A disk is replaced through a trigger, which
    names no resource. So its candidates are the domain that depends on it, and what else that domain depends on.
    """
    dependencies = {urn: _named_causes(diff) for urn, diff in replaced.items()}
    dependents: dict[str, list[str]] = {}
    for urn, others in dependencies.items():
        for other in others:
            dependents.setdefault(other, []).append(urn)
    causes: dict[str, list[str]] = {}
    for urn, diff in replaced.items():
        candidates = dependencies[urn]
        if "replacementTrigger" in diff:
            domains = dependents.get(urn, [])
            siblings = [other for domain in domains for other in dependencies[domain] if other != urn]
            candidates = domains + siblings
        edited = [candidate for candidate in candidates if _properties(replaced.get(candidate, {}))]
        causes[urn] = edited or candidates
    return causes


def _named_causes(diff: Mapping[str, Change]) -> list[str]:
    urns: list[str] = []
    for path in ("replaceWith", "deletedWith"):
        if path in diff:
            value = diff[path].new
            urns.extend([value] if isinstance(value, str) else value)
    return urns


def _abridged(urns: list[str]) -> str:
    names = list(dict.fromkeys(label(urn) for urn in urns))
    return ", ".join(names[:3]) + (f" and {len(names) - 3} more" if len(names) > 3 else "")


def _property(path: str, change: Change) -> Iterator[Text]:
    old, new = _text(change.old), _text(change.new)
    if "\n" not in old + new:
        yield Text(f"    {path}: {_short(old)} → {_short(new)}")
        return
    yield Text(f"    {path}:")
    for line in difflib.unified_diff(old.splitlines(), new.splitlines(), lineterm="", n=2):
        if line.startswith(("---", "+++")):
            continue
        yield coloured(line)


def coloured(line: str) -> Text:
    """Indent a line of a unified diff, and colour it by its first character."""
    return Text(f"      {line}", style={"+": "green", "-": "red", "@": "cyan"}.get(line[:1], "dim"))


def _text(value: Any) -> str:
    if value == UNKNOWN:
        return "(known after up)"
    if value is None:
        return "(none)"
    return value if isinstance(value, str) else json.dumps(value, sort_keys=True)


def _short(text: str) -> str:
    return text if len(text) <= 80 else f"{text[:77]}…"
