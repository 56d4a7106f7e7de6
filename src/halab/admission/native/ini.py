"""The lines of a file with [sections]. Pure."""

from __future__ import annotations

import re
from collections.abc import Iterator

from halab.admission.native.option import Source

_HEADING = re.compile(r"\s*\[\s*([^\]]*?)\s*\]\s*([#;].*)?")


def section_lines(source: Source) -> Iterator[tuple[int, str, str]]:
    """Number, section and text of each line with an option. The section is "" above the first heading."""
    section = ""
    for number, line in source.lines(comments="#;"):
        if heading := _HEADING.fullmatch(line[:1000]):
            section = heading[1]
        elif line.startswith("["):
            raise source.refusal(number, "a heading like [section] is needed")
        else:
            yield number, section, line
