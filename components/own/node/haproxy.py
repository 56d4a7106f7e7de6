"""Options in HAProxy's files.

halab generates further sections behind a proxy: a backend for transfers, or a relay for each member of the database.
They get the lines that concern them first, so that the user's own key for such a section has the last word.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from . import haproxy_words as words
from .lines import ADDS, Lines, arguments

DEFAULT_SERVER = "default-server"


@dataclass(frozen=True, slots=True)
class Edit:
    """`lines` replace the generated lines of the section that begin with `start`, unless the edit `adds`."""

    section: str
    start: str
    lines: tuple[str, ...]
    adds: bool = False

    @classmethod
    def of(cls, section: str, option: str, value: Any) -> Edit:
        start = option.removeprefix(ADDS)
        values = arguments(value)
        if values and start == "retry-on":  # A second line would replace the first.
            values = [" ".join(values)]
        return cls(section, start, tuple(f"{start} {text}".rstrip() for text in values), adds=option != start)


@dataclass(frozen=True, slots=True)
class _Line:
    """`typed`: the user has given it for this section, so no other key replaces it."""

    raw: str
    typed: bool = False

    @property
    def text(self) -> str:
        return self.raw.strip()


def _bodies(lines: Lines) -> dict[str, list[_Line]]:
    heading = ""
    bodies: dict[str, list[_Line]] = {heading: []}
    for line in lines:
        if re.match("[a-z]", line):
            heading = line
            bodies[heading] = []
        else:
            bodies[heading].append(_Line(line))
    return bodies


def sections(lines: Lines) -> dict[str, Lines]:
    """The lines below each heading, without indentation and comments."""
    return {
        heading: [line.text for line in body if re.match("[a-z]", line.text)]
        for heading, body in _bodies(lines).items()
        if heading
    }


def behind(generated: Mapping[str, Lines], heading: str) -> list[str]:
    """The headings of the sections to which a proxy passes its clients."""
    body = "\n".join(generated.get(heading, ()))
    backends = [f"backend {name}" for name in re.findall(r"^use_backend (\S+)", body, re.MULTILINE)]
    relays = [f"listen {name}" for name in re.findall(r"^server \S+ abns@(\S+)", body, re.MULTILINE)]
    return [*backends, *relays]


def merge(lines: Lines, edits: Sequence[Edit]) -> Lines:
    generated, bodies = sections(lines), _bodies(lines)
    for edit in sorted(edits, key=lambda edit: edit.section != "defaults"):
        for copy in _copies(generated, edit):
            bodies[copy.section] = _edited(bodies[copy.section], copy, typed=False)
    # A rule can use only an ACL that stands above it.
    for edit in sorted(edits, key=lambda edit: words.keyword(edit.start) != "acl"):
        if edit.section not in bodies:
            if edit.section == "defaults":  # They are in the first of HAProxy's files, and this is another.
                continue
            bodies[next(reversed(bodies))].append(_Line(""))
            bodies[edit.section] = []
        bodies[edit.section] = _edited(bodies[edit.section], edit, typed=True)
    merged: Lines = []
    for heading, body in bodies.items():
        merged += [heading] if heading else []
        merged += [line.raw for line in body]
    return merged


def _copies(generated: Mapping[str, Lines], edit: Edit) -> Iterator[Edit]:
    """What an edit means for other sections than its own."""
    checking = [heading for heading, body in generated.items() if "option httpchk" in body]
    others = checking if edit.section == "defaults" else behind(generated, edit.section)
    for heading in others:
        if words.keyword(edit.start) == DEFAULT_SERVER:
            choose = words.check_words if heading in checking else words.connection_words
            chosen = [f"{DEFAULT_SERVER} {text}" for text in map(choose, edit.lines) if text]
            yield Edit(heading, DEFAULT_SERVER, tuple(chosen), adds=True)
        elif extends_server(generated[edit.section], edit):
            roles = [role for line in edit.lines for role in re.findall(r" ((?:no-)?backup)(?!\S)", line)]
            if words.keyword(heading) == "backend":
                yield Edit(heading, edit.start, tuple(f"{edit.start} {role}" for role in roles), adds=True)
        elif edit.section != "defaults":
            yield from _concerning(heading, edit)


def extends_server(body: Lines, edit: Edit) -> bool:
    """Whether the edit adds words to one of these lines, as `+server controller-2` does."""
    return edit.adds and edit.start.startswith("server ") and any(words.begins(line, edit.start) for line in body)


def _concerning(heading: str, edit: Edit) -> Iterator[Edit]:
    if not edit.lines and words.concerns(heading, edit.start):
        yield Edit(heading, edit.start, (), edit.adds)
    lines = [line for line in edit.lines if words.concerns(heading, line)]
    for subject in dict.fromkeys(map(words.subject, lines)):
        yield Edit(heading, subject, tuple(line for line in lines if words.subject(line) == subject), edit.adds)


def _edited(body: list[_Line], edit: Edit, *, typed: bool) -> list[_Line]:
    alike = [index for index, line in enumerate(body) if words.begins(line.text, edit.start)]
    if (edit.adds and edit.start == DEFAULT_SERVER and alike) or extends_server([line.text for line in body], edit):
        place = alike[-1]
        raw = body[place].raw
        for line in edit.lines:
            raw = words.with_words(raw, line.removeprefix(edit.start).strip())
        return [*body[:place], _Line(raw, typed), *body[place + 1 :]]
    replaced = [] if edit.adds else [index for index in alike if not body[index].typed]
    place = _place(body, edit, replaced)
    before = [line for index, line in enumerate(body[:place]) if index not in replaced]
    after = [line for index, line in enumerate(body[place:], place) if index not in replaced]
    return [*before, *(_Line(f"    {line}", typed) for line in edit.lines), *after]


def _indexes(body: list[_Line], keywords: Iterable[str]) -> list[int]:
    return [index for index, line in enumerate(body) if words.keyword(line.text) in keywords]


def _place(body: list[_Line], edit: Edit, replaced: list[int]) -> int:
    """The user's rules of one kind stay in their order. `default-server` affects only the servers below it."""
    keyword = words.keyword(edit.start)
    of_kind = _indexes(body, (keyword,))
    after_typed = max((index + 1 for index in of_kind if body[index].typed), default=0)
    if replaced:
        return max(replaced[0], after_typed) if keyword in words.RULES else replaced[0]
    if of_kind and keyword == "tcp-request":  # halab's own rule accepts every connection, which ends the evaluation.
        return after_typed or of_kind[0]
    if of_kind and any(words.begins(line, "http-check connect") for line in edit.lines[:1]):
        return of_kind[0]
    if of_kind and keyword in (*words.RULES, "http-check", "server"):
        return of_kind[-1] + 1
    end = max((index + 1 for index, line in enumerate(body) if line.raw.startswith(" ")), default=0)
    following = ("server", *words.RULES) if keyword == "acl" else ("server",)
    return min(_indexes(body, following), default=end)
