"""What an import took, where the lab differs, and what it left out. Pure. It shows no value that was left out."""

from __future__ import annotations

import json
import re
import shlex
import textwrap
from collections.abc import Collection, Iterable, Iterator, Sequence

from halab.admission.native import failover, places
from halab.admission.native.files import Folder
from halab.admission.native.haproxy import servers
from halab.admission.native.option import DOUBTS, Key, Option, Reading, Why
from halab.admission.native.programs import keepalived
from halab.admission.native.source import TEMPLATE
from halab.components.own.node.ini import PROVIDER
from halab.components.variant.own import OPENSTACK
from halab.screen.text import counted, listed

#: The summary has at most so many lines about failover and about templates, and they are at most so wide.
_OF_FAILOVER, _OF_TEMPLATES, _WIDTH = 18, 4, 120
#: Of the files that are unknown, the whole listing names so many.
_MOST_FILES = 20
_OPENSTACK = "OpenStack"
#: What the removal of one of halab's lines means, where "no" would mislead.
_REMOVED = {"default-server": "no on-marked-down", "vrrp_script.timeout": "vrrp_script.timeout unset"}


def summary(reading: Reading, folder: Folder, supplied: Collection[tuple[str, ...]]) -> Iterator[str]:
    """Fits a screen. `supplied`: the paths of the keys that the user has set."""
    yield from _section("Governs failover", _first(_governing(reading.keys), _OF_FAILOVER))
    yield from _section("Differs from your cloud", reading.differences)
    yield from _section("Templates that govern failover", _first(_warnings(reading.options, supplied), _OF_TEMPLATES))
    for title, reasons in (("Templates left out", DOUBTS), ("Lines not understood", (Why.BROKEN,))):
        if where := _places([option for option in reading.options if option.why in reasons]):
            yield textwrap.shorten(f"{title}: {where}", _WIDTH, placeholder=" …")
    if known := [f"{_printable(name)} ({why})" for name, why in sorted(folder.unread.items()) if why != places.UNKNOWN]:
        yield textwrap.shorten(f"Not read: {', '.join(known)}", _WIDTH, placeholder=" …")
    yield f"{_counts(reading, folder)}; --list-only shows each"


def whole(reading: Reading, folder: Folder, supplied: Collection[tuple[str, ...]]) -> Iterator[str]:
    by_file: dict[str, list[Option]] = {source.name: [] for source in folder.sources}
    for option in sorted(reading.options, key=lambda option: option.line.number):
        by_file[option.line.file].append(option)
    for file, options in by_file.items():
        yield _printable(file) + ("" if options else ": no option is read from it")
        yield from (f"  taken, line {option.line.number}: {_taken(option)}" for option in options if not option.why)
        yield from (f"  left out ({why}): {', '.join(names)}" for why, names in _by_reason(options).items())
    for why in dict.fromkeys(folder.unread.values()):
        names = sorted(_printable(name) for name, reason in folder.unread.items() if reason == why)
        yield f"not read ({why}): {', '.join(_first(names, _MOST_FILES) if why == places.UNKNOWN else names)}"
    yield from _section("Governs failover", _governing(reading.keys))
    yield from _section("Differs from your cloud", reading.differences)
    yield from _section("Templates that govern failover", _warnings(reading.options, supplied))
    yield _counts(reading, folder)


def _section(title: str, lines: Sequence[str]) -> list[str]:
    return [title, *(f"  {line}" for line in lines)] if lines else []


def _first(lines: Sequence[str], most: int) -> list[str]:
    return list(lines) if len(lines) <= most else [*lines[: most - 1], f"and {len(lines) - most + 1} more"]


def _counts(reading: Reading, folder: Folder) -> str:
    options = [option for option in reading.options if option.name]
    taken = sum(not option.why for option in options)
    files = f"{len(folder.sources)} of {counted(len(folder.sources) + len(folder.unread), 'file')} read"
    return f"{files}; {taken} of your {counted(len(options), 'option')} taken"


def _governing(keys: Iterable[Key]) -> list[str]:
    """A paragraph for each program, and for each set of proxies that share values. Removed guards stand first in it."""
    owners: dict[tuple[str, str], dict[str, None]] = {}
    governing = (key for key in keys if failover.governs(key) and not key.name.startswith("http-check"))
    for key in sorted(governing, key=_position):
        program = key.service if key.service in failover.OF_PLATFORM else _OPENSTACK
        owner = key.service if program == _OPENSTACK else key.section.removeprefix("listen ")
        owners.setdefault((program, _assigned(key)), {})[owner] = None
    paragraphs: dict[str, list[str]] = {}
    for (program, text), (first, *others) in owners.items():
        title = f"{program}, {_first_of([first, *others])}" if program == "haproxy" else program
        is_of_one = program == _OPENSTACK and not others and first != OPENSTACK
        paragraphs.setdefault(title, []).append(f"{text} ({first})" if is_of_one else text)
    return [line for title, texts in paragraphs.items() for line in _wrapped(f"{title}:", texts)]


def _wrapped(title: str, items: Sequence[str]) -> Iterator[str]:
    """A line ends only between two items."""
    line = title
    for item in items:
        if len(line) + len(item) > _WIDTH - len("   ,"):
            yield line
            line = " "
        line += f" {item},"
    yield line.removesuffix(",")


def _position(key: Key) -> tuple[int, bool]:
    programs = [*failover.OF_PLATFORM, key.service]
    return programs.index(key.service), not re.search(
        "httpchk|stick|track|default-server|quorum|durable|cache$", key.name
    )


def _first_of(names: Sequence[str]) -> str:
    return listed(names if len(names) < 4 else [names[0], f"{len(names) - 1} more"])


def _assigned(key: Key) -> str:
    if key.name in (servers.WORDS, PROVIDER):
        return str(key.value).replace(";", ", ").replace("=", " ")
    name = key.name.removeprefix("+")
    if key.section in ("cache", keepalived.SCRIPT) or name == "timeout":
        name = f"{key.section.partition(' ')[0]}.{name}"
    if key.service in ("haproxy", "keepalived") and isinstance(key.value, bool):
        return name if key.value else _REMOVED.get(name, f"no {name}")
    if isinstance(key.value, list):
        return f"{name} {'of the lab' if key.value else 'unset'}"
    return f"{name} {_text(key.value)}"


def _text(value: object) -> str:
    return json.dumps(value).strip('"')


def _warnings(options: Iterable[Option], supplied: Collection[tuple[str, ...]]) -> list[str]:
    warnings: dict[tuple[str, ...], str] = {}
    for option in options:
        key = option.supply or Key(option.service, option.section, option.name, "VALUE")
        is_settable = option.is_settable and re.fullmatch(r"[+\w. -]+", key.section + key.name)
        if option.why in DOUBTS and failover.governs(option.key) and is_settable and key.path not in supplied:
            argument = shlex.quote(f"{'.'.join(key.path)}={key.value}")
            where = f"{_printable(option.line.file)}, line {option.line.number}"
            warnings.setdefault(
                (*key.path, option.name), f"warning: {where}: give it with --set {_printable(argument)}"
            )
    return list(warnings.values())


def _places(options: Sequence[Option]) -> str:
    numbers: dict[str, dict[str, None]] = {}
    for option in options:
        numbers.setdefault(_printable(option.line.file), {})[str(option.line.number)] = None
    return "; ".join(f"{file}, line {_first_of(list(its))}" for file, its in numbers.items())


def _taken(option: Option) -> str:
    key = ".".join(option.key.path).removeprefix("settings.")
    return key if option.value is None else f"{key} = {_text(option.value)}"


def _by_reason(options: Iterable[Option]) -> dict[str, dict[str, None]]:
    names: dict[str, dict[str, None]] = {}
    for option in (option for option in options if option.why):
        is_obvious = option.section in ("", "mariadbd", "DEFAULT")
        name = _printable(option.name if is_obvious else f"{option.section}.{option.name}")
        if option.why in (*DOUBTS, Why.BROKEN, Why.VALUE):
            name = f"{name} on line {option.line.number}" if option.name else f"line {option.line.number}"
        names.setdefault(_printable(option.why), {})[name] = None
    return names


def _printable(text: str) -> str:
    text = text[:300].replace(TEMPLATE, "…")
    return text if text.isprintable() else ascii(text)
