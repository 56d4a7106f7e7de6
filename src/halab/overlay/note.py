"""The line of a deployed stack's description that records the contents of the user's files, in format 1.

With it, commands that change nothing work after those files have changed or are gone.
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
    plain = _LINE.sub("", text).removesuffix("\n") + "\n"
    return f"{plain}{_START}{json.dumps(astuple(contents))}\n" if contents != Contents() else plain


def noted(description: Path) -> Contents | None:
    with ignoring(OSError, ValueError, TypeError):
        if found := _LINE.search(description.read_text()):
            bundles, roles = json.loads(found[1])
            return Contents(tuple(Bundle(*bundle) for bundle in bundles), tuple(roles))
    return None
