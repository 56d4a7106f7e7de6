"""The keys of JSON documents, as paths: `nodes.[].name` is in each entry of a list, `probes.*.outage` in each value."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence

EACH_ENTRY = "[]"
EACH_VALUE = "*"
#: Objects whose keys vary from run to run, such as the names of nodes. Typed examples have `*` as their key already.
_KEYED_BY_NAME = {"vips", "changes", "goals", "probes", "files"}


def paths(document: object) -> list[str]:
    """The path of every key, at any depth."""
    return sorted({".".join(path) for path in _walk(document, ()) if path[-1] not in (EACH_ENTRY, EACH_VALUE)})


def _walk(value: object, path: tuple[str, ...]) -> Iterator[tuple[str, ...]]:
    if path:
        yield path
    if isinstance(value, list):
        for entry in value:
            yield from _walk(entry, (*path, EACH_ENTRY))
    elif isinstance(value, Mapping):
        keyed_by_name = bool(path) and path[-1] in _KEYED_BY_NAME
        for key, child in value.items():
            yield from _walk(child, (*path, EACH_VALUE if keyed_by_name else key))


def lacks(value: object, path: Sequence[str]) -> bool:
    """Whether an object on the path lacks its key. Nothing is missing from null, or from an empty collection."""
    if not path or value in (None, [], {}):
        return False
    step, *rest = path
    if step == EACH_ENTRY:
        return not isinstance(value, list) or any(lacks(entry, rest) for entry in value)
    if not isinstance(value, Mapping):
        return True
    if step == EACH_VALUE:
        return any(lacks(child, rest) for child in value.values())
    return step not in value or lacks(value[step], rest)
