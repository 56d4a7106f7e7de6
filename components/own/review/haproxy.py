"""The review of HAProxy's settings."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass

from halab.components.own.node.haproxy import DEFAULT_SERVER, Edit, behind, extends_server, sections
from halab.components.own.node.haproxy_words import begins, keyword, server_words, subject
from halab.components.own.review.target import Target, has_several, no_such_section, one_value_needed
from halab.components.variant.own import Setting

#: By the first words of a line: what is lost with it. Only a line with the same words takes its place.
_GUARDS = {
    "http-request disable-l7-retry unless METH_GET": "keeps HAProxy from repeating a write",
    "http-request set-header X-Forwarded-Proto": "tells the API that its client uses TLS",
    "http-request wait-for-body": "keeps slow clients from the API's threads",
    "option httpchk": "makes the health check ask the service",
    "option abortonclose": "drops the requests of clients that have given up",
    "option redispatch": "sends a failed attempt to another backend",
    "option srvtcpka": "ends a request to a node that has lost power",
    "tcp-request content accept": "keeps the writer during a reload",
    "stick on dst": "keeps all clients on one writer",
    "stats socket /run/haproxy/admin.sock": "halab's commands ask",
    "mode tcp": "the database needs",
}
#: The same for words within a line.
_GUARD_WORDS = {
    DEFAULT_SERVER: ("port", "on-marked-down", "observe", "maxconn"),
    "bind": ("transparent", "ssl", "tcp-ut"),
    "stick-table": ("peers",),
}
#: The keywords of which a later line replaces an earlier line.
_SINGLE = re.compile(r"timeout \S+|balance|maxconn|fullconn|retries|mode|nbthread|stick-table|cookie|default_backend")
#: What acts in a backend, but cannot be copied to the backend for transfers.
_NOT_COPIED = ("stick", "use-server", "tcp-response", "server", "server-template")
_PROXIES = ("listen", "frontend", "backend")


@dataclass(frozen=True, slots=True)
class _Files:
    """The sections before and after the merge, and the user's edits."""

    generated: Mapping[str, list[str]]
    merged: Mapping[str, list[str]]
    edits: Mapping[Setting, Edit]

    @classmethod
    def of(cls, target: Target) -> _Files:
        edits = {setting: Edit.of(setting.section, setting.option, setting.value) for setting in target.settings}
        return cls(sections(target.text.splitlines()), sections(target.merged().splitlines()), edits)

    def typed(self, section: str) -> list[str]:
        return [line for edit in self.edits.values() if edit.section == section for line in edit.lines]

    def front(self, section: str) -> str:
        """The proxy that a generated section stands behind, or else that section."""
        return next((heading for heading in self.generated if section in behind(self.generated, heading)), section)

    def is_used(self, section: str) -> bool:
        """Whether one of the user's lines in another section names it."""
        name = re.escape(section.partition(" ")[2])
        others = (line for edit in self.edits.values() if edit.section != section for line in edit.lines)
        return any(re.search(rf"[ (,]{name}($|[ ),/])", line) for line in others)


def refusals(target: Target) -> Iterator[str]:
    files = _Files.of(target)
    existing = [heading for heading in files.generated if files.front(heading) == heading]
    for setting in target.settings:
        if has_several(setting) and _SINGLE.fullmatch(files.edits[setting].start):
            yield one_value_needed(setting)
        if setting.section in files.generated or keyword(setting.section) not in _PROXIES:
            continue
        keywords = {keyword(line) for line in files.typed(setting.section)}
        serves = keywords & {"bind", "server", "server-template"}
        # A backend may only hold a table, or answer by itself.
        helps = keyword(setting.section) == "backend" and files.is_used(setting.section)
        if not serves and not helps:
            yield no_such_section(setting, existing, ", and a new one needs bind or server")


def warnings(target: Target) -> Iterator[str]:
    files = _Files.of(target)
    for setting, edit in files.edits.items():
        if edit.section not in files.generated:
            has_bind = any(keyword(line) == "bind" for line in files.typed(edit.section))
            if not has_bind and not files.is_used(edit.section):
                yield f"settings.haproxy.{edit.section}: has no effect, because no line of another section names it"
            continue
        for check in (_dropped, _removes_nothing, _outranked, _quicker_checks, _check_request, _not_copied):
            yield from (f"{setting.key}: {line}" for line in check(files, edit))


def _dropped(files: _Files, edit: Edit) -> Iterator[str]:
    replaced = [line for line in files.generated[edit.section] if begins(line, edit.start)]
    is_precise_removal = not edit.lines and len(replaced) == 1
    if edit.adds or is_precise_removal:
        return
    losses = [loss for line in replaced for loss in _losses(line, files.merged[edit.section])]
    if losses:
        way = f"the key '+{edit.start}' adds to halab's lines instead"
        if edit.start in ("mode", "stick-table"):
            way = "keep that in your value"
        yield f"drops halab's {', and '.join(losses)}; {way}"


def _losses(line: str, merged: list[str]) -> Iterator[str]:
    guard = next((start for start in _GUARDS if begins(line, start)), "")
    successors = [other for other in merged if begins(other, guard or subject(line))]
    if not successors:
        yield f"'{guard}', which {_GUARDS[guard]}" if guard else f"'{line}'"
        return
    remaining = " ".join(successors).split()
    values = server_words(line)
    for word in _GUARD_WORDS.get(keyword(line), ()):
        if word in line.split() and word not in remaining:
            yield f"'{word} {values[word]}'" if word in values else f"'{word}'"


def _removes_nothing(files: _Files, edit: Edit) -> Iterator[str]:
    if edit.lines:
        return
    reached = (edit.section, *behind(files.generated, edit.section))
    removes = any(files.merged[name] != files.generated[name] and _has(files, name, edit.start) for name in reached)
    if edit.adds or not removes:
        yield "removes nothing, because halab writes no such line in this section" + _inherited(files, edit)


def _has(files: _Files, section: str, start: str) -> bool:
    return any(begins(line, start) for line in files.generated[section])


def _inherited(files: _Files, edit: Edit) -> str:
    if edit.section == "defaults" or not _has(files, "defaults", edit.start):
        return ""
    return "; it comes from defaults" + (f", so write 'no {edit.start}': true" if begins(edit.start, "option") else "")


def _outranked(files: _Files, edit: Edit) -> Iterator[str]:
    """A proxy's own line outranks that of `defaults`."""
    for line in edit.lines if edit.section == "defaults" else ():
        proxies = {
            files.front(heading): None
            for heading, body in files.generated.items()
            if keyword(heading) in _PROXIES and heading != "listen health"
            for other in body
            if other in files.merged[heading] and other not in files.typed(files.front(heading))
            if _outranks(other, line)
        }
        if proxies:
            what = "maxconn" if keyword(line) == DEFAULT_SERVER else subject(line.removeprefix("no "))
            yield f"halab's own '{what}' outranks it in {', '.join(proxies)}; set it there too"


def _outranks(generated: str, default: str) -> bool:
    if keyword(default) == DEFAULT_SERVER:
        return all(begins(line, DEFAULT_SERVER) and "maxconn" in server_words(line) for line in (generated, default))
    if begins(default, "option httpchk") and default != "option httpchk":
        return begins(generated, "http-check send")
    same_subject = subject(generated) == subject(default.removeprefix("no "))
    return same_subject and generated != default


def _reached(files: _Files, edit: Edit) -> list[str]:
    """The lines in force in the edit's section and behind it; for `defaults`, in all."""
    names = files.merged if edit.section == "defaults" else (edit.section, *behind(files.generated, edit.section))
    return [line for name in names for line in files.merged[name]]


def _quicker_checks(files: _Files, edit: Edit) -> Iterator[str]:
    given = server_words(" ".join(edit.lines)) if keyword(edit.start) == DEFAULT_SERVER else {}
    if "inter" not in given:
        return
    typed = server_words(" ".join(line for other in files.edits.values() for line in other.lines))
    in_force = server_words(" ".join(line for line in _reached(files, edit) if keyword(line) == DEFAULT_SERVER))
    kept = [f"{name} {in_force[name]}" for name in ("fastinter", "downinter") if name in in_force.keys() - typed.keys()]
    if kept:
        yield f"after a failed check, halab's '{' '.join(kept)}' counts instead of inter; give those words too"


def _check_request(files: _Files, edit: Edit) -> Iterator[str]:
    has_request = any(line.startswith("option httpchk ") for line in edit.lines)
    sends = any(begins(line, "http-check send") for line in _reached(files, edit))
    typed = any(begins(line, "http-check send") for line in files.typed(edit.section))
    if has_request and sends and not typed and edit.section != "defaults":
        yield "halab's 'http-check send' outranks its method and path; set that key instead"


def _not_copied(files: _Files, edit: Edit) -> Iterator[str]:
    if extends_server(files.generated[edit.section], edit) and all(line.endswith("backup") for line in edit.lines):
        return
    backends = [name for name in behind(files.generated, edit.section) if keyword(name) == "backend"]
    for backend in backends if edit.lines and keyword(edit.start) in _NOT_COPIED else ():
        if not any(keyword(line) == keyword(edit.start) for line in files.typed(backend)):
            yield f"does not reach uploads and downloads; set it in '{backend}' too"
