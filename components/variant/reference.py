"""The stack file's keys as tables: `python -m tests.manual` writes them into docs/reference/stack-file.md."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from pathlib import Path

from halab.components.variant.keys import SECTIONS, TOP, Key, role_keys
from halab.components.variant.model import Role
from halab.components.variant.timers import PROFILES
from halab.components.variant.values import Choices

PAGE = Path(__file__).resolve().parents[2] / "docs" / "reference" / "stack-file.md"
BEGIN, END = "<!-- keys -->", "<!-- keys end -->"


def _default(key: Key) -> str:
    if key.required:
        return "required"
    if key.name == "vcpus":
        return "[by the host](nodes.md#processors)"
    if isinstance(key.default, bool):
        return str(key.default).lower()
    if key.default is None or key.name in ("settings", "hosts"):
        return "auto" if str(key.rule).startswith("auto") else "none"
    if isinstance(key.default, tuple | frozenset):
        return f"[{', '.join(key.default)}]"
    return str(key.default)


def _rule(key: Key) -> str:
    """Describe the values that the key allows, more briefly than an error message does."""
    rule = str(key.rule).rstrip(",").removeprefix("a whole number from ").removeprefix("one of ")
    if isinstance(key.rule, Choices):
        return "a list of [services](services.md)"
    return re.sub(r" \(RFC 1918\)| without host bits| \(there is no other\)", "", rule)


def _line(*cells: str) -> str:
    return f"|{'|'.join(cells)}|"


def _table(path: str, rows: Iterable[tuple[Key, str, str]]) -> Iterator[str]:
    """A Markdown table of the keys below `path`. `rows` has each key with the words for its rule and its default."""
    return (_line(f"`{path}{key.name}`", key.meaning, rule, default) for key, rule, default in rows)


def _plain(keys: Iterable[Key]) -> Iterator[tuple[Key, str, str]]:
    return ((key, _rule(key), _default(key)) for key in keys)


def _of_profiles(keys: Iterable[Key]) -> Iterator[tuple[Key, str, str]]:
    """The rows of the timers' keys. As the default, each shows its value in every profile."""
    for key in keys:
        values = "/".join(str(getattr(timing, key.name)) for timing in PROFILES.values())
        yield key, _rule(key), _default(key) if key.default else values


def tables() -> str:
    """One table of all keys, and one of the values that differ between roles."""
    keys = {role: {key.name: key for key in role_keys(role)} for role in Role}
    first = keys[Role.CONTROLLER]
    differing = [name for name in first if len({str(keys[role][name].default) for role in Role}) > 1]
    of_roles = (
        (key, "see below" if name == "count" else _rule(key), "see below" if name in differing else _default(key))
        for name, key in first.items()
    )
    lines = [_line("key", "meaning", "values", "default"), _line(*["---"] * 4)]
    lines += [*_table("", _plain(TOP)), *_table("roles.ROLE.", of_roles)]
    for section, section_keys in SECTIONS.items():
        lines += _table(f"{section}.", _of_profiles(section_keys) if section == "timers" else _plain(section_keys))
    alike: dict[tuple[str, ...], list[str]] = {}
    for role in Role:
        most = _rule(keys[role]["count"]).split()[2]
        alike.setdefault((most, *(_default(keys[role][name]) for name in differing)), []).append(f"`{role}`")
    lines += ["", _line("role", "most nodes", *(f"default {name}" for name in differing))]
    lines += [_line(*["---"] * (2 + len(differing))), *(_line(", ".join(alike[row]), *row) for row in alike)]
    return "\n".join([*lines, ""])


def renewed(page: str) -> str:
    """The page with today's tables between its two marks. Raises ValueError for a page without them."""
    before, _, rest = page.partition(BEGIN)
    _, found, after = rest.partition(END)
    if not found:
        raise ValueError(f"{PAGE}: the marks around the tables are missing")
    return f"{before}{BEGIN}\n\n{tables()}\n{END}{after}"
