"""The options in a file of Erlang's terms, like `[{rabbit, [{heartbeat, 30}]}].` Pure."""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import dataclass

from halab.admission.native.source import Line, Source, without_comment

_TOKEN = re.compile(r"""[\[\]{}]|"[^"]*"|'[^']*'|[^\s\[\]{},]+""")
_OF_APPLICATIONS, _OF_OPTIONS = ["[", "{"], ["[", "{", "[", "{"]


@dataclass(frozen=True, slots=True)
class Term:
    """`value`: a single word, or for a tuple or a list its first word after an opening bracket."""

    line: Line
    application: str
    name: str
    value: str


def terms(source: Source) -> Iterator[Term]:
    tokens = [
        (line, token.strip("'"))
        for line in source.statements(comments="%")
        for token in _TOKEN.findall(without_comment(line.text, "%"))
    ]
    brackets: list[str] = []
    application = ""
    for index, (line, token) in enumerate(tokens):
        following = [text for _, text in tokens[index + 1 : index + 4]] if token == "{" else []
        if token in ("[", "{"):
            brackets.append(token)
        elif token in ("]", "}"):
            del brackets[-1:]
        if following and brackets == _OF_APPLICATIONS:
            application = following[0]
        elif len(following) == 3 and brackets == _OF_OPTIONS:
            name, first, second = following
            yield Term(line, application, name, first if second == "}" else f"{first}{second}")
