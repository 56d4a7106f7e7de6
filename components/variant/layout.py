"""Handles a stack file's white space: it replaces harmless tabs, and explains mistakes of indentation."""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import dataclass

import yaml

from halab.components.variant.problems import Problem, shown

_QUOTED_OR_COMMENT = re.compile(r"\"[^\"]*\"|'[^']*'|(?<!\S)#.*")
#: What is wrong, by what PyYAML was doing. It begins where that began.
_UNFINISHED = {
    "while parsing a flow sequence": "this [ needs its ], and commas between its values",
    "while parsing a flow mapping": "this { needs its }, and commas between its keys",
    "while scanning a quoted scalar": "this quote is never closed",
    "while scanning a simple key": "a key needs a colon and a space after it",
}


@dataclass(frozen=True, slots=True)
class _Line:
    """A line of the file. `words` is its text without indentation, comment and quotes, or "" within brackets."""

    number: int
    text: str
    words: str

    @property
    def indent(self) -> int:
        return len(self.text) - len(self.text.lstrip(" \t"))

    @property
    def name(self) -> str:
        return shown(re.split(r":(?:\s|$)", self.text.strip())[0])

    def __str__(self) -> str:
        return f"{self.name} in line {self.number} has {self.indent}"


def _lines(text: str) -> Iterator[_Line]:
    depth = 0
    for number, line in enumerate(text.split("\n"), start=1):
        words = _QUOTED_OR_COMMENT.sub(lambda found: "" if found[0][0] == "#" else "x", line).strip()
        yield _Line(number, line, "" if depth > 0 else words)
        depth += sum(map(words.count, "[{")) - sum(map(words.count, "]}"))


def spaced(text: str) -> str:
    """Replace each tab that is no indentation by a space. YAML allows those tabs, but PyYAML does not."""
    kept = ((line.text, line.indent if line.words else 0) for line in _lines(text))
    return "\n".join(line[:indent] + line[indent:].replace("\t", " ") for line, indent in kept)


def explained(text: str, error: yaml.MarkedYAMLError) -> Problem:
    """Describe a parser's error by the line at fault, which may come before the one where the parser stopped."""
    mark = error.problem_mark or error.context_mark
    assert mark is not None, "the parser marks what it stops at"
    for line in _lines(text):
        if line.number <= mark.line + 1 and "\xa0" in line.text.partition("#")[0]:
            return Problem((), "character 0x00a0", "not YAML: a no-break space: type a plain one", line.number)
    if "'\\t'" in (error.problem or ""):
        reason = "a tab: indent with spaces"
    elif error.context in _UNFINISHED and error.context_mark:
        mark, reason = error.context_mark, _UNFINISHED[error.context]
    elif found := _misplaced([line for line in _lines(text) if line.words and line.number <= mark.line + 1]):
        return found
    else:
        told = "; ".join(part for part in (error.context, error.problem) if part)
        reason = "".join(one if one.isprintable() else " " for one in told)
    return Problem((), f"column {mark.column + 1}", f"not YAML: {reason}", mark.line + 1)


def _misplaced(lines: list[_Line]) -> Problem | None:
    """Say what is wrong with the indentation of the last of these lines, or with the key above it."""
    if len(lines) < 2:
        return None
    *above, line = lines
    last = above[-1]
    if not re.search(r":(\s|$)|^-", last.words):
        return Problem((), last.name, _UNFINISHED["while scanning a simple key"], last.number)
    open_: list[_Line] = []
    for one in above:
        open_ = [*(outer for outer in open_ if outer.indent < one.indent), one]
    if line.indent in (one.indent for one in open_) or (line.indent > last.indent and last.words.endswith(":")):
        return None
    left, right = ([one for one in open_ if (one.indent < line.indent) is side] for side in (True, False))
    near = " and ".join(map(str, (*left[-1:], *right[:1])))
    rule = f"is indented by {line.indent} spaces, but {near}: keys of one section begin in the same column"
    return Problem((), line.name, rule, line.number)
