"""A configuration file as its lines, with the tags of a template taken out. Pure."""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import dataclass
from itertools import accumulate

#: Stands in a line for what a template would put there.
TEMPLATE = "\ue000"
#: No program's option needs more characters, and a longer line could stall a pattern.
LONGEST_LINE = 4096
#: The same for a heading, which is matched with each option below it.
LONGEST_HEADING = 200
#: Jinja's and ERB's. Two braces before a digit or a bracket begin one of Erlang's tuples.
_OPENER = re.compile(r"\{\{(?![0-9{\[<])|\{%|\{#|<%[=#]?")
_CLOSERS = {"{{": "}}", "{%": "%}", "{#": "#}", "<%": "%>", "<%=": "%>", "<%#": "%>"}
_EXPRESSIONS = ("{{", "<%=")
_BEGINS = re.compile(r"[-+\s]*+(?:(if|unless|macro|case)\b|for\b|[^\n]{0,200}\bdo\b)")
_ENDS = re.compile(r"[-+\s]*+end(if|for|macro)?\b")
_QUOTES = ("''", '""', "\u2018\u2019", "\u201c\u201d")


@dataclass(frozen=True, slots=True)
class Line:
    """`is_conditional`: it counts only if a condition holds that halab cannot judge."""

    file: str
    number: int
    text: str
    is_conditional: bool = False


@dataclass(frozen=True, slots=True)
class Source:
    """`name`: the file's path within the folder. `service`: its key below `settings`.

    `process`: the one process of that service which reads it, if its path names one.
    """

    name: str
    service: str
    lines: tuple[Line, ...]
    process: str = ""

    def statements(self, comments: str) -> Iterator[Line]:
        """The lines that are not empty, and begin with none of these characters."""
        return (line for line in self.lines if line.text.strip()[:1] not in ("", *comments))

    def has(self, pattern: str) -> bool:
        """Whether a line begins like that, after its indentation."""
        beginning = re.compile(rf"\s*+(?:{pattern})")
        return any(beginning.match(line.text) for line in self.lines)


@dataclass(frozen=True, slots=True)
class _Block:
    """A statement whose end has not come yet. `piece`: the index in its line's pieces at which it began."""

    number: int
    piece: int
    is_condition: bool
    begins_line: bool


def lines_of(file: str, text: str) -> tuple[Line, ...]:
    """A block that never ends makes no line conditional. The lines of a loop count once."""
    pieces: list[list[str]] = [[]]
    blocks: list[_Block] = []
    changes = [0] * (text.count("\n") + 2)
    is_line_empty = True
    for opener, inside in _pieces(text):
        first, *others = inside.split("\n")
        number = len(pieces) - 1
        if not opener or opener in _EXPRESSIONS:
            pieces[-1].append(TEMPLATE if opener else first)
            is_line_empty = is_line_empty and not pieces[-1][-1].strip()
        elif opener.endswith("#"):
            pass
        elif _ENDS.match(inside) and blocks:
            block = blocks.pop()
            if block.number == number and not block.begins_line:
                pieces[-1][block.piece :] = [TEMPLATE]
            elif block.is_condition:
                changes[block.number] += 1
                changes[number + 1] -= 1
        elif begins := _BEGINS.match(inside):
            blocks.append(_Block(number, len(pieces[-1]), bool(begins[1]), is_line_empty))
        pieces += ([] if opener else [other] for other in others)
        if others:
            is_line_empty = bool(opener) or not others[-1].strip()
    return tuple(
        Line(file, number, _shortened("".join(its_pieces).rstrip()), depth > 0)
        for number, (its_pieces, depth) in enumerate(zip(pieces, accumulate(changes), strict=False), start=1)
    )


def _pieces(text: str) -> Iterator[tuple[str, str]]:
    """Each tag as its opener and its inside, and the text between two tags with the opener ""."""
    position = 0
    while found := _OPENER.search(text, position):
        opener, start = found[0], found.end()
        yield "", text[position : found.start()]
        following = text.find(opener[:2], start)
        end = text.find(_CLOSERS[opener], start, len(text) if following < 0 else following)
        spans_lines = text.find("\n", start, max(start, end)) >= 0
        if end < 0 or (spans_lines and opener == "{{" and text[start] not in " -\n"):
            yield (opener, "") if opener in _EXPRESSIONS else ("", opener)
            position = start
        else:
            yield opener, text[start:end]
            position = end + len(_CLOSERS[opener])
    yield "", text[position:]


def _shortened(text: str) -> str:
    """What is cut off leaves a mark with which no value is valid."""
    return text if len(text) <= LONGEST_LINE else f"{text[:LONGEST_LINE]}…"


def unquoted(text: str) -> str:
    text = text.strip()
    return text[1:-1] if len(text) > 1 and text[0] + text[-1] in _QUOTES else text


def without_comment(text: str, marks: str = "#") -> str:
    """A mark within quotes begins no comment."""
    match = re.match(rf"""(?:"[^"]*"|'[^']*'|[^{marks}])*+""", text)
    return match[0].rstrip() if match else text
