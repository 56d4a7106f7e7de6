"""A preview's steps in words, property by property; long texts (scripts, the CIB) as unified diffs."""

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
#: The halves of a replacement, which the line "replace" already tells.
_HALVES = frozenset({"create-replacement", "delete-replaced", "remove-pending-replace"})
#: In a replacement's diff: why it is one, where its properties are not the reason.
_CAUSES = frozenset({"replace", "replacementTrigger", "replaceWith", "deletedWith"})


def counts(steps: Steps) -> Counter[str]:
    """Operations by name, a replacement counted once; stack and components left out."""
    return Counter(op for op, urn, _ in steps if op not in _HALVES and is_work(urn))


def changed(steps: Steps) -> Iterator[Text]:
    """One line per changed resource, then its changed properties; a creation is one line.

    One that is replaced with others, and has no changed property of its own, names them.
    """
    steps = [step for step in steps if step[0] in _SIGN and is_work(step[1])]
    others = _together({urn: diff for op, urn, diff in steps if op == "replace"})
    for op, urn, diff in steps:
        sign, style = _SIGN[op]
        own = _own(diff) if op in ("update", "replace") else {}
        reason = f", with {_some(others[urn])}" if op == "replace" and not own and others[urn] else ""
        yield Text.assemble((f"{sign} {op:<8}", style), label(urn), reason)
        for path, change in () if stage(urn) == "own" else own.items():  # own_diff.py shows those
            yield from _property(path, change)


def _own(diff: Mapping[str, Change]) -> Mapping[str, Change]:
    return {path: change for path, change in diff.items() if path not in _CAUSES}


def _together(replaced: Mapping[str, Mapping[str, Change]]) -> dict[str, list[str]]:
    """For each replaced resource those that it is replaced with, by URN; of several those that have changed themselves.

    A disk names nobody: it has a trigger, which changes with whatever defines its VM, and that one names the disk.
    """
    named = {urn: _named(diff) for urn, diff in replaced.items()}
    naming: dict[str, list[str]] = {}
    for urn, others in named.items():
        for other in others:
            naming.setdefault(other, []).append(urn)
    found: dict[str, list[str]] = {}
    for urn, diff in replaced.items():
        others = named[urn]
        if "replacementTrigger" in diff:
            users = naming.get(urn, [])
            others = [*users, *(one for user in users for one in named[user] if one != urn)]
        found[urn] = [one for one in others if _own(replaced.get(one, {}))] or others
    return found


def _named(diff: Mapping[str, Change]) -> list[str]:
    found = [diff[path].new for path in ("replaceWith", "deletedWith") if path in diff]
    return [urn for urns in found for urn in ([urns] if isinstance(urns, str) else urns)]


def _some(urns: list[str]) -> str:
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
    """A line of a unified diff."""
    return Text(f"      {line}", style={"+": "green", "-": "red", "@": "cyan"}.get(line[:1], "dim"))


def _text(value: Any) -> str:
    if value == UNKNOWN:
        return "(known after up)"
    if value is None:
        return "(none)"
    return value if isinstance(value, str) else json.dumps(value, sort_keys=True)


def _short(text: str) -> str:
    return text if len(text) <= 80 else f"{text[:77]}…"
