"""Merges the user's options into a generated file. Nodes do this after they have filled in halab's secrets."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any

Lines = list[str]
_PROVIDER = "wsrep_provider_options"


def merge(syntax: str, text: str, options: Iterable[Sequence[Any]]) -> str:
    """`options`: the key in the stack file, section, option and value of each. A list gives a line per item."""
    lines = text.splitlines()
    for _, section, option, value in options:
        lines = _SYNTAXES[syntax](lines, section, option, value)
    return "".join(f"{line}\n" for line in lines)


def texts(value: Any) -> list[str]:
    items = value if isinstance(value, list) else [value]
    return [str(item).lower() if isinstance(item, bool) else str(item) for item in items]


def _replace(lines: Lines, pattern: str, new: Lines, before: str = "") -> Lines:
    """`new` takes the place of the lines that match. Without a match it goes before the line `before`, or last."""
    end = max((index + 1 for index, line in enumerate(lines) if line.strip()), default=0)
    places = (index for sought in (pattern, before) if sought for index in _matches(lines, sought))
    at = next(places, end)
    return [*lines[:at], *new, *(line for line in lines[at:] if not re.match(pattern, line))]


def _matches(lines: Lines, pattern: str) -> Iterable[int]:
    return (index for index, line in enumerate(lines) if re.match(pattern, line))


def _within(lines: Lines, heading: str, ending: str, change: Callable[[Lines], Lines]) -> Lines:
    """Changes the section from `heading`, which is added if it is missing, to the next line that matches `ending`."""
    if heading not in lines:
        lines = [*lines, "", heading]
    start = lines.index(heading) + 1
    end = next((index for index in _matches(lines, ending) if index >= start), len(lines))
    return [*lines[:start], *change(lines[start:end]), *lines[end:]]


def _ini(lines: Lines, section: str, option: str, value: Any, pattern: str = "") -> Lines:
    new = [f"{option} = {text}" for text in texts(value)]
    pattern = pattern or rf"{re.escape(option)} *="
    return _within(lines, f"[{section}]", r"\[", lambda inside: _replace(inside, pattern, new))


def _mariadb(lines: Lines, section: str, option: str, value: Any) -> Lines:
    section = section if section in ("sst", "client") else "mariadbd"
    name, values = option.replace("-", "_").removeprefix("loose_"), texts(value)
    if name == _PROVIDER and values:
        present = [line.partition("=")[2].strip(' "') for line in lines if line.startswith(_PROVIDER)]
        pairs = (pair.partition("=") for pair in ";".join([*present, *values]).split(";") if pair.strip())
        merged = {key.strip(): item.strip() for key, _, item in pairs}
        values = [";".join(f"{key}={item}" for key, item in merged.items())]
    quoted = [_quoted(text, '"') if re.search(r"""[#;\\"']""", text) else text for text in values]
    return _ini(lines, section, option, quoted, rf"(loose_)?{re.escape(name).replace('_', '[_-]')} *(=|$)")


def _quoted(text: str, quote: str) -> str:
    return quote + text.replace("\\", "\\\\").replace(quote, f"\\{quote}") + quote


def _rabbitmq(lines: Lines, section: str, option: str, value: Any) -> Lines:
    values = [_quoted(text, "'") if "#" in text else text for text in texts(value)]
    return _replace(lines, rf"{re.escape(option)} *=", [f"{option} = {text}" for text in values])


def _haproxy(lines: Lines, section: str, option: str, value: Any) -> Lines:
    """true gives the bare keyword, and false removes it. `default-server` affects only the servers below it."""
    values = [""] if value is True else [] if value is False else texts(value)
    new = [f"    {option} {text}".rstrip() for text in values]
    pattern = rf" +{re.escape(option)}( |$)"
    return _within(lines, section, r"\S", lambda inside: _replace(inside, pattern, new, " +server "))


def _corosync(lines: Lines, section: str, option: str, value: Any, indent: str = "") -> Lines:
    if not section:
        text = ("yes" if value else "no") if isinstance(value, bool) else value
        return _replace(lines, f"{indent}{re.escape(option)}:", [f"{indent}{option}: {item}" for item in texts(text)])
    name, _, rest = section.partition(".")
    heading, ending = f"{indent}{name} {{", f"{indent}}}"
    lines = lines if heading in lines else [*lines, heading, ending]
    return _within(lines, heading, ending, lambda inside: _corosync(inside, rest, option, value, f"{indent}    "))


def _python(lines: Lines, section: str, option: str, value: Any) -> Lines:
    if option == "HORIZON_CONFIG":
        return [*lines, f"{option}.update({value!r})"]
    return _replace(lines, f"{option} =", [f"{option} = {value!r}"])


def _overrides(lines: Lines, section: str, option: str, value: Any) -> Lines:
    """oslo.config prefers these variables to its files, so the user's option has to remove its variable."""
    return _replace(lines, re.escape(f"OS_{section}__{option}=".upper()), [])


_SYNTAXES: Mapping[str, Callable[[Lines, str, str, Any], Lines]] = {
    "oslo": _ini,
    "swift": _ini,
    "mariadb": _mariadb,
    "rabbitmq": _rabbitmq,
    "haproxy": _haproxy,
    "corosync": _corosync,
    "python": _python,
    "overrides": _overrides,
}
