"""What an import took, and what it left out and why. Pure. It shows no value that was left out."""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator, Mapping, Sequence

from halab.admission.native.option import Option
from halab.screen.text import counted

#: Of the files that are not read, so many are named.
_MOST_FILES = 20


def lines(options: Sequence[Option], files: Iterable[str], unread: Mapping[str, str]) -> Iterator[str]:
    """`files`: those that were read."""
    for file in dict.fromkeys((*files, *(option.file for option in options))):
        own = [option for option in options if option.file == file]
        yield _printable(file) + ("" if own else ": it has no options")
        yield from (f"  taken: {_taken(option)}" for option in own if not option.why)
        yield from (f"  left out ({why}): {', '.join(names)}" for why, names in _by_reason(own).items())
    for why in dict.fromkeys(unread.values()):
        names = sorted(name for name, reason in unread.items() if reason == why)
        more = f" and {len(names) - _MOST_FILES} more" if len(names) > _MOST_FILES else ""
        yield f"not read ({why}): {', '.join(map(_printable, names[:_MOST_FILES]))}{more}"
    taken = sum(not option.why for option in options)
    yield f"{counted(taken, 'option')} taken, {len(options) - taken} left out"


def _taken(option: Option) -> str:
    key = ".".join(option.path).removeprefix("settings.")
    if option.value == []:
        return f"{key}: halab's value is removed"
    if option.value is False and not option.line:
        return f"{key}: removed, since the file lacks it"
    return key if option.value is None else f"{key} = {json.dumps(option.value).strip(chr(34))}"


def _by_reason(options: Iterable[Option]) -> dict[str, dict[str, None]]:
    names: dict[str, dict[str, None]] = {}
    for option in options:
        if option.why:
            is_obvious = option.section in ("", "mariadbd", "DEFAULT")
            name = option.name if is_obvious else f"{option.section}.{option.name}"
            names.setdefault(_printable(option.why), {})[_printable(name)] = None
    return names


def _printable(text: str) -> str:
    return text[:200] if text.isprintable() else ascii(text[:200])
