"""Records the digests of the user's code and files in comments of the deployed stack file (format 1).

So commands that change nothing keep working after the user has edited or deleted those files.
"""

from __future__ import annotations

import json
import re
from dataclasses import asdict, astuple
from pathlib import Path
from typing import Any

from halab.components.variant.code import Code, Library
from halab.components.variant.own import Bundle, Contents
from halab.debug import ignoring

_CHANGES = "# The changes in effect, format 1: "
#: A second comment, which older releases do not read. It has the commits and the libraries of code.
_ORIGINS = "# The origins of that code, format 1: "
_COMMENTS = re.compile(rf"^(?:{_CHANGES}|{_ORIGINS}).*\n", re.MULTILINE)


def noting(text: str, contents: Contents) -> str:
    """The stack file's `text` with the comments for these `contents`, in place of older ones."""
    text = _COMMENTS.sub("", text).removesuffix("\n") + "\n"
    if contents != Contents():
        rows = [(bundle.key, bundle.digest, bundle.migrations) for bundle in contents.bundles]
        text += f"{_CHANGES}{json.dumps([rows, contents.roles])}\n"
    if origins := [asdict(bundle) for bundle in contents.bundles if isinstance(bundle, Code)]:
        text += f"{_ORIGINS}{json.dumps(origins)}\n"
    return text


def noted(description: Path) -> Contents | None:
    """What the comments in that stack file record; None if it has none."""
    with ignoring(OSError, ValueError, TypeError):
        text = description.read_text()
        if changes := _comment(_CHANGES, text):
            rows, roles = changes
            detailed = _origins(text)
            plain = [Bundle(*row) for row in rows]
            return Contents(tuple(detailed.get((one.key, one.digest), one) for one in plain), tuple(roles))
    return None


def _comment(start: str, text: str) -> Any:
    match = re.search(rf"^{start}(.*)\n", text, re.MULTILINE)
    return json.loads(match[1]) if match else None


def _origins(text: str) -> dict[tuple[str, str], Bundle]:
    """By key and digest. An import may have brought the text, so nothing odd from it may reach git or pip."""
    origins: dict[tuple[str, str], Bundle] = {}
    with ignoring(ValueError, TypeError, KeyError):
        for fields in _comment(_ORIGINS, text) or ():
            code = Code(**fields | {"libraries": tuple(Library(**library) for library in fields["libraries"])})
            if _is_plain(code):
                origins[code.key, code.digest] = code
    return origins


def _is_plain(code: Code) -> bool:
    if not (re.fullmatch(r"([0-9a-f]{40})?", code.commit) and str.isprintable(code.source)):
        return False
    return all(re.fullmatch(r"\w[\w-]* [\w.!+]+ [\w.!+]*", " ".join(astuple(library))) for library in code.libraries)
