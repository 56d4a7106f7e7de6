"""The sections of HAProxy's files, by its configuration manual. Pure."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace

from halab.admission.native.source import LONGEST_HEADING, TEMPLATE, Line, Source, without_comment

PROXIES = ("listen", "frontend", "backend")
DEFAULTS = "defaults"
HEADINGS = (
    *(*PROXIES, "global", DEFAULTS, "peers", "resolvers", "userlist", "cache", "mailers", "program", "ring"),
    *("http-errors", "log-forward", "crt-store", "traces"),
)
#: The subject of the options that choose the kind of health check, of which the last counts.
CHECK = "check"
_FORMER_NAMES = {
    "contimeout": ("timeout", "connect"),
    "clitimeout": ("timeout", "client"),
    "srvtimeout": ("timeout", "server"),
    "redispatch": ("option", "redispatch"),
}
#: The words of a server that take a value, and those that stand alone.
_WITH_VALUES = (
    *("inter", "fastinter", "downinter", "slowstart", "rise", "fall", "error-limit", "observe", "on-error"),
    *("on-marked-down", "on-marked-up", "port", "track"),
)
_FLAGS = ("check", "backup", "agent-check")


@dataclass(frozen=True, slots=True)
class Directive:
    """`words` is empty for a line that is no directive."""

    line: Line
    words: tuple[str, ...]

    @property
    def name(self) -> str:
        """Its first words, which hold no value."""
        length = {"no": 3, "timeout": 2, "option": 2, "stats": 2}.get("".join(self.words[:1]), 1)
        return " ".join(self.words[:length])

    @property
    def value(self) -> str:
        return " ".join(self.words[self.name.count(" ") + 1 :])

    @property
    def subjects(self) -> tuple[str, ...]:
        """What it sets. A later directive with the same subject replaces it."""
        name = self.name.removeprefix("no ")
        if re.fullmatch(r"option (httpchk|smtpchk|ssl-hello-chk|(?!log-)\S+-check)", name):
            return (CHECK,)
        return ("option clitcpka", "option srvtcpka") if name == "option tcpka" else (name,)


@dataclass(frozen=True, slots=True)
class Server:
    """`words`: with those of the `default-server` lines above it. A word that stands alone has the value ""."""

    directive: Directive
    port: str
    words: Mapping[str, str]


@dataclass(slots=True, eq=False)
class Section:
    """`parent`: the `defaults` that it inherits. `address`: what an old heading has after the name."""

    kind: str
    name: str
    parent: Section | None
    address: str = ""
    directives: list[Directive] = field(default_factory=list)
    by_subject: dict[str, Directive] = field(default_factory=dict)
    server_words: dict[str, str] = field(default_factory=dict)
    servers: list[Server] = field(default_factory=list)

    @property
    def heading(self) -> str:
        return f"{self.kind} {self.name[:LONGEST_HEADING]}".strip()

    def lineage(self) -> Iterator[Section]:
        section: Section | None = self
        while section:
            yield section
            section = section.parent

    def get(self, subject: str) -> Directive | None:
        return next((section.by_subject[subject] for section in self.lineage() if subject in section.by_subject), None)

    def named(self, name: str) -> list[Directive]:
        return [directive for directive in self.directives if directive.name == name]

    @property
    def is_plain(self) -> bool:
        """Whether no template can put further lines into it, so that what it lacks is not set."""
        return TEMPLATE not in self.by_subject

    def add(self, directive: Directive) -> None:
        self.directives.append(directive)
        if not directive.words:
            self.by_subject |= {TEMPLATE: directive} if TEMPLATE in directive.line.text else {}
            return
        for subject in directive.subjects:
            if not directive.line.is_conditional or subject not in self.by_subject:
                self.by_subject[subject] = directive
        if directive.name == "default-server" and not directive.line.is_conditional:
            self.server_words = _with_words(self.server_words, directive.words[1:])
        elif directive.name == "server" and not directive.line.is_conditional:
            port = re.search(r":([0-9]{1,5})$", "".join(directive.words[2:3]))
            words = _with_words(self.server_words, directive.words[3:])
            self.servers.append(Server(directive, port[1] if port else "", words))


def _with_words(earlier: Mapping[str, str], words: Sequence[str]) -> dict[str, str]:
    found = dict(earlier)
    for previous, word, following in zip(("", *words), words, (*words[1:], ""), strict=False):
        if previous in _WITH_VALUES:
            continue
        if word in _WITH_VALUES:
            found[word] = following
        elif word in _FLAGS:
            found[word] = ""
        elif word.removeprefix("no-") in _FLAGS:
            found.pop(word.removeprefix("no-"), None)
    return found


def sections(sources: Sequence[Source]) -> list[Section]:
    """A file with `defaults` comes first. The lines above a file's first heading get a section without a kind."""
    found: list[Section] = []
    by_name: dict[str, Section] = {}
    latest: Section | None = None
    for source in sorted(sources, key=lambda source: not source.has(rf"{DEFAULTS}\b")):
        found.append(Section("", "", None))
        for directive in _directives(source):
            kind, *arguments = directive.words or ("",)
            if kind not in HEADINGS:
                found[-1].add(directive if found[-1].kind else replace(directive, words=()))
                continue
            has_parent = arguments[-2:-1] == ["from"]
            parent = by_name.get(arguments[-1]) if has_parent else latest if kind in PROXIES else None
            name, address, *_ = (*(arguments[:-2] if has_parent else arguments), "", "")
            found.append(Section(kind, name, parent, address, server_words=dict(parent.server_words) if parent else {}))
            if kind == DEFAULTS:
                by_name[name] = latest = found[-1]
    return found


def _directives(source: Source) -> Iterator[Directive]:
    lines = [(line, without_comment(line.text).split()) for line in source.statements(comments="#")]
    depth, ends = 0, sum(words[:1] == [".endif"] for _, words in lines)
    for line, (first, *others) in lines:
        if first.startswith("."):
            # A condition that never ends costs only its own line.
            depth = max(0, depth + (first == ".if" and depth < ends) - (first == ".endif"))
            ends -= first == ".endif"
            continue
        words = (*_FORMER_NAMES.get(first, (first,)), *others) if re.fullmatch(r"[a-z0-9][\w.-]*", first) else ()
        yield Directive(replace(line, is_conditional=line.is_conditional or depth > 0), words)
