"""The lines of a file with nested braces. Pure."""

from __future__ import annotations

import re
from collections.abc import Iterator

from halab.admission.native.option import Source, without_comment

_PIECE = re.compile(r"""[{}]|(?:"[^"]*"|[^{}])+""")
_DEEPEST = 10


def block_lines(source: Source, comments: str) -> Iterator[tuple[int, tuple[str, ...], str]]:
    """Number, enclosing headings and text of each statement. A block's opening brace may stand on the next line."""
    pieces = [
        (number, piece.strip())
        for number, line in source.lines(comments)
        for piece in _PIECE.findall(without_comment(line, comments))
        if piece.strip()
    ]
    headings: list[tuple[int, str]] = []
    previous = ""
    for (number, piece), (_, following) in zip(pieces, [*pieces[1:], (0, "")], strict=False):
        if piece == "{" and previous not in ("", "{", "}") and len(headings) < _DEEPEST:
            headings.append((number, " ".join(previous.split())))
        elif piece == "}" and headings:
            headings.pop()
        elif piece in ("{", "}"):
            raise source.refusal(number, "this brace belongs to no block")
        elif following != "{":
            yield number, tuple(heading for _, heading in headings), piece
        previous = piece
    if headings:
        raise source.refusal(headings[-1][0], "this block has no closing brace")
