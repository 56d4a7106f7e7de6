"""The statements of a file with nested braces. Pure."""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import dataclass

from halab.admission.native.source import LONGEST_HEADING, Line, Source, without_comment

_PIECE = re.compile(r"""[{}]|(?:"[^"]*"|[^{}])+""")
_DEEPEST = 10


@dataclass(frozen=True, slots=True)
class Block:
    heading: str
    line: Line

    @property
    def keyword(self) -> str:
        return self.heading.partition(" ")[0]

    @property
    def name(self) -> str:
        return self.heading.partition(" ")[2].strip('"')


@dataclass(frozen=True, slots=True)
class Statement:
    """`blocks`: those that enclose it, the outermost first. `text` is "" for a brace that belongs to no block."""

    line: Line
    blocks: tuple[Block, ...]
    text: str


def statements(source: Source, comments: str, top: str) -> Iterator[Statement]:
    """A block's opening brace may stand on the next line.

    `top`: a pattern for the headings that no block encloses. One of them ends every block that lacks its brace.
    """
    pieces = [
        (line, " ".join(piece.split()))
        for line in source.statements(comments)
        for piece in _PIECE.findall(without_comment(line.text, comments))
        if piece.strip()
    ]
    blocks: list[Block] = []
    heading: Block | None = None
    for (line, piece), following in zip(pieces, [*(piece for _, piece in pieces[1:]), ""], strict=False):
        if piece == "{" and heading and re.match(top, f"{heading.heading} {{"):
            yield from _unclosed(blocks)
            blocks = [heading]
        elif piece == "{" and heading and len(blocks) < _DEEPEST:
            blocks.append(heading)
        elif piece == "}" and blocks:
            blocks.pop()
        elif piece in ("{", "}"):
            yield Statement(line, (), "")
        elif following != "{":
            yield Statement(line, tuple(blocks), piece)
        heading = None if piece in ("{", "}") else Block(piece[:LONGEST_HEADING], line)
    yield from _unclosed(blocks)


def _unclosed(blocks: list[Block]) -> Iterator[Statement]:
    return (Statement(block.line, (), "") for block in blocks[-1:])
