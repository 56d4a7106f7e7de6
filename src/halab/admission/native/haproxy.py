"""haproxy.cfg: the timeouts, retries and health checks of the proxies that the lab has too. Pure."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field, replace

from halab.admission.native.option import TIMERS, Option, Source, Value, Why, typed, without_comment
from halab.admission.native.screening import Rules, reason

_PROXIES = ("listen", "frontend", "backend")
_HEADINGS = (
    *(*_PROXIES, "global", "defaults", "peers", "resolvers", "userlist", "cache", "mailers", "program", "ring"),
    *("http-errors", "log-forward", "crt-store", "traces"),
)
_DEFAULTS, DATABASE = "defaults", "listen galera"
#: By the lab's proxy, a pattern for the names of real ones, and the usual port. The first that matches counts.
_KNOWN = {
    "galera": (r"galera|maria|mysql", 3306),
    "keystone": (r"keystone|identity", 5000),
    "glance": (r"glance(?!.registry)", 9292),
    "placement": (r"placement", 8778),
    "nova-metadata": (r"nova.*metadata", 8775),
    "nova-novncproxy": (r"novnc", 6080),
    "nova": (r"nova.(os)?api|nova.compute.api", 8774),
    "neutron": (r"neutron", 9696),
    "cinder": (r"cinder", 8776),
    "heat": (r"heat(?!.*(cfn|cloudwatch))", 8004),
    "swift-proxy": (r"swift", 0),
    "barbican": (r"barbican", 9311),
    "horizon": (r"horizon(?!.*redirect)", 0),
    "gnocchi": (r"gnocchi", 8041),
    "aodh": (r"aodh", 8042),
    "octavia": (r"octavia", 9876),
    "trove": (r"trove", 8779),
}
_TIME = r"[0-9]{1,10}(?:us|ms|[smhd])?"
_TIMEOUTS = "check|client|client-fin|connect|http-keep-alive|http-request|queue|server|server-fin|tunnel"
_SWITCHES = "abortonclose|allbackups|(?:cli|srv)?tcpka|http-keep-alive|http-server-close|httpclose|persist|redispatch"
_RETRY = r"none|conn-failure|empty-response|junk-response|response-timeout|all-retryable-errors|[45][0-9][0-9]"
#: The lines that are taken: a group for the key, and one for the value.
_TAKEN = (
    rf"(timeout (?:{_TIMEOUTS})) ({_TIME})",
    rf"((?:cli|srv)tcpka-(?:cnt|idle|intvl)|retries) ({_TIME})",
    r"(option redispatch) (-?[0-9]{1,3})",
    rf"((?:no )?option (?:{_SWITCHES}))()",
    r"(balance) (roundrobin|leastconn|source|first|random|static-rr)",
    rf"(retry-on) ((?:(?:{_RETRY}) ?)+)",
)
_SERVER_WORDS = re.compile(
    rf" (inter|fastinter|downinter|slowstart|rise|fall|error-limit|observe|on-error|on-marked-down|on-marked-up)"
    rf" ({_TIME}|layer[47]|fastinter|fail-check|sudden-death|mark-down|shutdown-(?:backup-)?sessions)(?= |$)"
)
#: What a server with a check has unless it says otherwise.
_CHECK_DEFAULTS = {"inter": "2s", "rise": "2", "fall": "3"}
_RULES: Rules = (
    (r"bind|peer|source|nameserver|dispatch|stats (socket|bind)", Why.ADDRESS),
    (r"stats .*|user|group|cookie", Why.SECRET),
    (r"chroot|pidfile|errorfile|lua-\S+|\S+-base", Why.PATH),
    (r"ssl-\S+|tune\.ssl\S+", Why.TLS),
    (r"maxconn|fullconn|nb(proc|thread)|cpu-map|ulimit-n|tune\.\S+", Why.SIZE),
    (r"log\S*|option \S*log\S*|capture", Why.LOGGING),
    (r"(http|tcp)-\S+|acl|redirect|use.(backend|server)|stick\S*|option \S+|monitor\S*|re[qs]p?\w+", Why.RULE),
    (r"timeout \S+|retries|balance|retry-on", Why.VALUE),
)
#: By kind of section, the lines for which the lab's database has values of its own, which outrank its `defaults`.
_OWN_OF_DATABASE = {
    "frontend": ("timeout client",),
    "backend": ("timeout server", "retries"),
    "listen": ("timeout client", "timeout server", "retries"),
}
_OWN_OF_APIS = {"frontend": (), "backend": ("balance",), "listen": ("balance",)}
_MILLISECONDS = {"us": 0.001, "ms": 1, "": 1, "s": 1000, "m": 60_000, "h": 3_600_000, "d": 86_400_000}


@dataclass(frozen=True, slots=True)
class _Line:
    source: Source
    number: int
    text: str
    is_conditional: bool = False

    @property
    def name(self) -> str:
        """Its first words, which hold no value."""
        words = self.text.split()
        length = 3 if words[0] == "no" else 2 if words[0] in ("timeout", "option", "stats") else 1
        return " ".join(words[:length])

    def option(self, section: str, name: str, value: Value, why: str = "") -> Option:
        return self.source.option(self.number, section, name, value, why)


@dataclass(frozen=True, slots=True)
class _Section:
    """`inherited`: the lines of the `defaults` above it."""

    kind: str
    name: str
    inherited: Sequence[_Line]
    lines: list[_Line] = field(default_factory=list)

    def matching(self, pattern: str, *, inherited: bool = False) -> list[_Line]:
        lines = (*(self.inherited if inherited else ()), *self.lines)
        return [line for line in lines if not line.is_conditional and re.match(pattern, line.text)]

    @property
    def distance(self) -> int:
        """Of several proxies for one service, the lab imitates the one that the other services use."""
        return 2 if re.search("external|admin", self.name) else 1 if "public" in self.name else 0

    @property
    def counterpart(self) -> str:
        """The heading of the lab's proxy for the same service, or ""."""
        addresses = " ".join(line.text for line in self.matching("(bind|server) "))
        by_name = (proxy for proxy, (names, _) in _KNOWN.items() if re.search(names, self.name.lower()))
        by_port = (proxy for proxy, (_, port) in _KNOWN.items() if re.search(rf":{port}\b", addresses))
        proxy = next(by_name, "") or next(by_port, "")
        return f"listen {proxy}" if proxy and self.kind in _PROXIES else ""


def options(sources: Sequence[Source]) -> list[Option]:
    sections = list(_sections(sources))
    main = next((section for section in sections if section.kind == _DEFAULTS), None)
    distances: dict[str, int] = {}
    for section in sorted(sections, key=lambda section: section.distance):
        distances.setdefault(section.counterpart, section.distance)
    given: list[Option] = []
    for section in (section for section in sections if section.lines):
        heading = section.counterpart
        if section is main:
            given += _of_defaults(section)
        elif heading and section.distance == distances[heading]:
            given += _of_proxy(section, heading, main.lines if main else ())
        elif section.kind in _PROXIES:
            why = "the lab has one proxy for a service" if heading else "the lab has no such proxy"
            given.append(section.lines[0].option("", f"{section.kind} {section.name}", None, why))
        elif section.kind != _DEFAULTS:
            given += (line.option(section.kind, line.name, None, _why(line)) for line in section.lines)
    return _with_timer(given)


def _of_defaults(section: _Section) -> Iterator[Option]:
    """Its `default-server` counts with each proxy's servers. Without a timeout for checks, their interval is that."""
    yield from (_of_line(line, _DEFAULTS) for line in section.lines if line.name != "default-server")
    if not section.matching("timeout check "):
        yield section.lines[0].source.option(0, _DEFAULTS, "timeout check", False)


def _sections(sources: Sequence[Source]) -> Iterator[_Section]:
    """A section's `lines` are complete when the next is yielded."""
    defaults: dict[str, Sequence[_Line]] = {}
    latest: Sequence[_Line] = ()
    for source in sources:
        section, conditions = None, 0
        for number, raw in source.lines(comments="#"):
            words = without_comment(raw).split()
            conditions += {".if": 1, ".endif": -1}.get(words[0], 0)
            if words[0] in _HEADINGS:
                parent = defaults.get(words[-1], ()) if words[-2:-1] == ["from"] else latest
                yield (section := _Section(words[0], "".join(words[1:2]), parent))
                if section.kind == _DEFAULTS:
                    defaults[section.name] = latest = section.lines
            elif words[0].startswith("."):
                continue
            elif section is None or not re.fullmatch(r"[a-z0-9][\w.-]*", words[0]):
                raise source.refusal(number, "a keyword of HAProxy, below a heading like defaults, is needed")
            else:
                section.lines.append(_Line(source, number, " ".join(words), conditions > 0))


def _why(line: _Line) -> str:
    return Why.CONDITION if line.is_conditional else reason(line.name, _RULES) or Why.LAYOUT


def _of_line(line: _Line, heading: str) -> Option:
    for pattern in () if line.is_conditional else _TAKEN:
        if match := re.fullmatch(pattern, line.text):
            return line.option(heading, match[1], typed(match[2]) if match[2] else True)
    return line.option(heading, line.name, None, _why(line))


def _of_proxy(section: _Section, heading: str, main_defaults: Sequence[_Line]) -> Iterator[Option]:
    inherited = section.inherited
    if inherited is main_defaults:
        needed = _OWN_OF_DATABASE[section.kind] if heading == DATABASE else _OWN_OF_APIS[section.kind]
        inherited = [line for line in main_defaults if line.name in needed]
    own_names = {line.name for line in section.lines}
    for line in (*(line for line in inherited if line.name not in own_names), *section.lines):
        if line.name not in ("server", "default-server") or line.is_conditional:
            yield _of_line(line, heading)
    if servers := section.matching("server "):
        yield from _of_servers(section, heading, servers)


def _of_servers(section: _Section, heading: str, servers: Sequence[_Line]) -> Iterator[Option]:
    first = servers[0]
    yield first.option(heading, "server", None, Why.ADDRESS)
    common = " ".join(line.text for line in section.matching("default-server ", inherited=True))
    each = [dict(_SERVER_WORDS.findall(f"{common} {server.text}")) for server in servers]
    if any(words != each[0] for words in each):
        yield first.option(heading, "the checks of its other servers", None, "all get those of the first server")
    if not re.search(r" (check|track)( |$)", f"{common} {first.text}"):
        yield first.option(heading, "its lack of health checks", None, "the lab's proxies always check")
        return
    words = " ".join(f"{word} {value}" for word, value in (_CHECK_DEFAULTS | each[0]).items())
    # Replacing the database's line takes `on-marked-down` away if the real cloud lacks it.
    yield first.option(heading, "default-server" if heading == DATABASE else "+default-server", words)
    if heading == DATABASE and sum(" backup" not in f"{common} {server.text}" for server in servers) > 1:
        yield first.option(heading, "its several writers", None, "the lab's database has one writer")
    if heading != DATABASE and not section.matching("option httpchk", inherited=True):
        yield from (replace(first.option(heading, name, False), line=0) for name in ("option httpchk", "http-check"))


def _interval(option: Option) -> float | None:
    """Seconds between two checks, if the option gives them."""
    match = re.search(r"(?<!\w)inter ([0-9]+)([a-z]*)", str(option.value)) if "default-server" in option.name else None
    return int(match[1]) * _MILLISECONDS[match[2]] / 1000 if match and match[2] in _MILLISECONDS else None


def _with_timer(given: list[Option]) -> list[Option]:
    """The commonest interval becomes `timers.haproxy_check`, from which halab derives its own waits."""
    intervals = Counter(seconds for option in given if (seconds := _interval(option)) in range(1, 61))
    if not intervals:
        return given
    ((usual, _),) = intervals.most_common(1)
    first = next(option for option in given if _interval(option) == usual)
    timer = replace(first, service=TIMERS, section="", name="haproxy_check", value=int(usual or 0))

    def without_interval(option: Option) -> Option:
        return replace(option, value=re.sub(r"^inter \S+ ", "", str(option.value)))

    return [timer, *(without_interval(option) if _interval(option) == usual else option for option in given)]
