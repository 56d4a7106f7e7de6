"""my.cnf and its like, as MariaDB's server reads them. Pure."""

from __future__ import annotations

import re
from bisect import bisect_left
from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import cache
from pathlib import PurePosixPath

from halab.admission.native import catalog, failover, screening, values
from halab.admission.native.catalog import Known
from halab.admission.native.lab import Lab
from halab.admission.native.option import Key, Option, Reading, Value, Why, keys_of, last_counts
from halab.admission.native.programs import galera
from halab.admission.native.screening import Rules
from halab.admission.native.source import LONGEST_HEADING, TEMPLATE, Line, Source, unquoted, without_comment
from halab.components.own.node.ini import PROVIDER, SERVER_GROUPS

_SERVICE, _SECTION = "galera", SERVER_GROUPS[0]
_SERVER = re.compile(rf"({'|'.join(SERVER_GROUPS)}|client-server)(-[0-9.]+)?|.*{TEMPLATE}.*")
_HEADING = re.compile(r"\[([^\]]*)\].*")
_LINE = re.compile(r"([A-Za-z][\w.-]*)\s*(?:=(.*))?")
_INCLUDE = re.compile(r"!include(dir)?\s+(.*)")
#: What these mean before the name of a switch.
_PREFIXES = {"skip_": "0", "disable_": "0", "enable_": "1"}
_RULES: Rules = (
    (r"wsrep_(on|provider|cluster_\w+|new_cluster|recover|start_position|sst_method|gtid_\w+|desync)", Why.LAYOUT),
    (r"skip_(networking|grant_tables|name_resolve)|plugin_\w+|server_id|\w*encrypt\w*|proxy_protocol_\w+", Why.LAYOUT),
    (r"innodb_(page_size|force_recovery|undo_\w+)|lower_case_table_names|auto_increment_\w+|gtid_\w+", Why.LAYOUT),
    (r"\w*port|\w*_id", Why.ADDRESS),
    (r"\w*(_size|_instances|_limit|_stack|_length|_rows|_cache|_io_threads)|performance_schema\w*", Why.SIZE),
    (
        r"\w*(general|slow|query)_log\w*|log_(error|output|warnings|slow\w*|queries\w*)|wsrep_(debug|log_\w+)",
        Why.LOGGING,
    ),
)
#: Besides the options that govern failover, these words and switches are taken.
_HARMLESS = re.compile(r"(transaction|tx)_isolation|wsrep_osu_method|innodb_flush_method|thread_handling")
_MULTIPLES = {"": 1, "k": 2**10, "m": 2**20, "g": 2**30}


def read(sources: Sequence[Source], lab: Lab) -> Reading:
    options = last_counts([_judged(option, lab) for option in _Includes(sources).options()])
    differences = list(_differences(options, lab))
    options = [_translated(option) for option in options]
    provider = galera.read([option for option in options if option.name == PROVIDER], lab)
    others = [option for option in options if option.name != PROVIDER]
    return Reading([*others, *provider.options], [*keys_of(others), *provider.keys], differences)


class _Includes:
    """Puts the options of all files into the server's order. An included file counts at the line that includes it."""

    def __init__(self, sources: Sequence[Source]) -> None:
        self._sources = sources
        self._waiting = {source.name for source in sources}
        self._by_name: dict[tuple[bool, str], list[Source]] = {}
        for source in sources:
            path = PurePosixPath(source.name)
            self._by_name.setdefault((False, path.name), []).append(source)
            self._by_name.setdefault((True, path.parent.name), []).append(source)

    def options(self) -> Iterator[Option]:
        # A file that a node's server runs with outranks the overrides from which it was made.
        ordered = sorted(self._sources, key=lambda source: source.has(r"wsrep[_-]cluster[_-]address"))
        including = [source for source in self._sources if source.has("!include")]
        stack: list[Iterator[Option | Source]] = [iter((*including, *(self._sources if including else ordered)))]
        while stack:
            item = next(stack[-1], None)
            if item is None:
                stack.pop()
            elif isinstance(item, Option):
                yield item
            elif item.name in self._waiting:
                self._waiting.remove(item.name)
                stack.append(self._items(item))

    def _items(self, source: Source) -> Iterator[Option | Source]:
        section = None
        for line in source.statements(comments="#;"):
            text = line.text.strip()
            if heading := _HEADING.fullmatch(text):
                section = heading[1][:LONGEST_HEADING].strip().lower()
            elif include := _INCLUDE.fullmatch(text):
                yield Option(line, _SERVICE, "", "!include", None, Why.INCLUDE)
                yield from self._by_name.pop((bool(include[1]), PurePosixPath(include[2]).name), ())
            else:
                yield _option(line, section)


def _option(line: Line, section: str | None) -> Option:
    match = _LINE.fullmatch(without_comment(line.text.strip()))
    if match is None or section is None:
        return Option.broken(line, _SERVICE)
    name = match[1].lower().replace("-", "_").removeprefix("loose_")
    value = None if match[2] is None else unquoted(match[2])
    if not _SERVER.fullmatch(section):
        return Option(line, _SERVICE, section, name, None, Why.CLIENT)
    name, value = _spelled_out(name, value)
    option = Option.at(line, _SERVICE, section if TEMPLATE in section else _SECTION, name, value)
    # Each of the provider's options is judged by itself.
    is_judged_later = name == PROVIDER and option.section == _SECTION and not line.is_conditional
    return replace(option, why="") if is_judged_later else option


@cache
def _names() -> list[str]:
    return sorted(catalog.known("mariadb"))


def _spelled_out(name: str, value: str | None) -> tuple[str, str | None]:
    """MariaDB also takes the beginning of a name that no other name shares, and a switch with a prefix."""
    known, names = catalog.known("mariadb"), _names()
    if name in known:
        return name, value
    for prefix, meaning in _PREFIXES.items():
        if name.startswith(prefix) and name.removeprefix(prefix) in known and value is None:
            return name.removeprefix(prefix), meaning
    start = bisect_left(names, name)
    longer = [other for other in names[start : start + 2] if other.startswith(name)]
    return (longer[0] if len(longer) == 1 and "_" in name else name), value


def _judged(option: Option, lab: Lab) -> Option:
    if option.why or option.name == PROVIDER:
        return option
    if why := screening.reason(option.name, _RULES):
        return option.left_out(why)
    if option.name == "wsrep_causal_reads":
        return values.as_kind(replace(option, value=option.value or "1"), values.switch)
    known = catalog.known("mariadb").get(option.name)
    if known is None or known.kind == "text":
        return screening.unknown(option)
    if known.kind == "switch" and option.value is None:
        option = replace(option, value="1")
    option = values.as_kind(option, kind_of(known))
    if failover.governs(option.key):
        return option
    own = lab.values(_SERVICE, _SECTION, option.name) | lab.values(_SERVICE, _SECTION, f"loose_{option.name}")
    if own:
        return option.left_out(Why.OWN)
    return (
        option
        if known.kind in ("whole", "number") or _HARMLESS.fullmatch(option.name)
        else option.left_out(Why.FEATURE)
    )


def kind_of(known: Known) -> values.Kind:
    def multiple(text: str) -> Value:
        match = re.fullmatch(r"(?i)([0-9]{1,15})([kmg]?)", text)
        return values.whole(*known.limits)(str(int(match[1]) * _MULTIPLES[match[2].lower()])) if match else None

    def word(text: str) -> Value:
        return next((choice for choice in known.details if choice.lower() == text.lower()), None)

    if known.kind == "number":
        return values.number(*known.limits)
    return {"whole": multiple, "switch": values.switch}.get(known.kind, word)


def _translated(option: Option) -> Option:
    """The lab's version has only the successor of wsrep_causal_reads."""
    if option.name != "wsrep_causal_reads" or option.why:
        return option
    return replace(option, name="wsrep_sync_wait", value=int(bool(option.value)))


def _differences(options: Sequence[Option], lab: Lab) -> Iterator[str]:
    given = {option.name: str(option.value) for option in options if option.section == _SECTION}
    method = given.get("wsrep_sst_method", "rsync")
    if re.match("maria|xtra|mysqldump", method):
        yield "MariaDB: the lab's state transfers use rsync, which blocks their donor; yours use another method"
    address = given.get("wsrep_cluster_address", "")
    listed, members = address.count(",") + 1, len(lab.members(_SERVICE))
    if listed not in (1, members) and TEMPLATE not in address:
        yield f"MariaDB: your cluster has {listed} members, and the lab's has {members}"


def merged(keys: Sequence[Key]) -> list[Key]:
    """The keys with all of the provider's options as one."""
    provider = {key.name: key.value for key in keys if key.section == PROVIDER}
    others = [key for key in keys if key.section != PROVIDER]
    return [*others, galera.key_of(provider)] if provider else others
