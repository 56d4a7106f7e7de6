"""Records a cloud's extensions in a comment of its deployed stack file (format 1)."""

from __future__ import annotations

import json
import re
from collections.abc import Sequence

from halab.components.variant.extension import Extension
from halab.components.variant.extension.manifest import faults, service_of
from halab.debug import ignoring

#: In a deployed stack file, the line that records the extensions begins so.
NOTE = "# The extensions, format 1: "
_NOTE_LINE = re.compile(rf"^{NOTE}(.*)\n", re.MULTILINE)


def noting(text: str, extensions: Sequence[Extension]) -> str:
    """A deployed stack file's text with a comment that records the extensions, in place of an older one.

    With that record, `status` and `down` work even when an extension is broken or gone.
    """
    plain = _NOTE_LINE.sub("", text)
    if not extensions:
        return plain
    entries = [{"source": one.source, "folder": one.folder, "service": one.manifest} for one in extensions]
    return f"{plain.removesuffix('\n')}\n{NOTE}{json.dumps(entries)}\n"


def noted(text: str) -> tuple[Extension, ...]:
    """The extensions that a deployed stack file records. A damaged record counts as none."""
    comment = _NOTE_LINE.search(text)
    if comment is None:
        return ()
    with ignoring(ValueError, KeyError, TypeError, IndexError):
        found: list[Extension] = []
        for entry in json.loads(comment[1]):
            others = [other.service for other in found if other.service]
            service = None
            if entry["service"]:
                manifest = json.loads(entry["service"])
                if any(faults(manifest, others)):
                    raise ValueError(manifest)
                service = service_of(manifest, len(others))
            found.append(Extension(str(entry["source"]), str(entry["folder"]), service, entry["service"]))
        return tuple(found)
    return ()


def without_code(text: str) -> str:
    """A deployed stack file whose record describes the extensions' services, but no longer says where any code is."""
    services = [Extension("", "", one.service, one.manifest) for one in noted(text) if one.service]
    # Also what is no line of its own yet: the text's line ends may be rewritten later.
    return noting(_NOTE_LINE.sub("", text).replace(NOTE, "# (no record) "), services)
