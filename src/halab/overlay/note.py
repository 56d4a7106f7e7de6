"""Records the digests of the user's code and files in a comment of the deployed stack file (format 1).

So commands that change nothing keep working after the user has edited or deleted those files.
"""

from __future__ import annotations

import json
import re
from dataclasses import astuple
from pathlib import Path

from halab.components.variant.own import Bundle, Contents
from halab.debug import ignoring

_START = "# The changes in effect, format 1: "
_LINE = re.compile(rf"^{_START}(.*)\n", re.MULTILINE)


def noting(text: str, contents: Contents) -> str:
    """The stack file's `text` with the comment for these `contents`, in place of an older one."""
    plain = _LINE.sub("", text).removesuffix("\n") + "\n"
    return f"{plain}{_START}{json.dumps(astuple(contents))}\n" if contents != Contents() else plain


def noted(description: Path) -> Contents | None:
    """What the comment in that stack file records; None if it has none."""
    with ignoring(OSError, ValueError, TypeError):
        if comment := _LINE.search(description.read_text()):
            bundles, roles = json.loads(comment[1])
            return Contents(tuple(Bundle(*bundle) for bundle in bundles), tuple(roles))
    return None
