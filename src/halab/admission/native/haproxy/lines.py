"""The timeouts, retries and options of HAProxy that the lab takes. Pure."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence

from halab.admission.native.haproxy.matching import Proxy
from halab.admission.native.haproxy.parsing import DEFAULTS, Directive, Section
from halab.admission.native.option import Key, Option, Value
from halab.admission.native.values import LARGEST, Kind, as_kind, whole, words
from halab.components.own.node.haproxy_words import begins

SERVICE = "haproxy"
_MILLISECONDS = {"us": 0.001, "ms": 1, "": 1, "s": 1000, "m": 60_000, "h": 3_600_000, "d": 86_400_000}
#: The longest time that the lab's version takes is a little longer.
_FOR_EVER = "24d"


def milliseconds(text: str) -> float | None:
    match = re.fullmatch(r"([0-9]{1,12})(us|ms|[smhd]|)", text)
    return int(match[1]) * _MILLISECONDS[match[2]] if match else None


def time(least: int = 0) -> Kind:
    def read(text: str) -> Value:
        amount = milliseconds(text)
        if amount is None or amount < least or 0 < amount < 1:
            return None
        return _FOR_EVER if amount > LARGEST else int(text) if text.isdecimal() else text

    return read


def _flag(text: str) -> Value:
    return None if text else True


def _redispatch(text: str) -> Value:
    return whole(-99, 99)(text) if text else True


_TIMEOUTS = ("connect", "check", "queue", "client", "server", "http-request", "http-keep-alive", "tunnel")
_OPTIONS = ("abortonclose", "allbackups", "clitcpka", "srvtcpka", "persist")
_OF_HTTP = ("http-keep-alive", "http-server-close", "httpclose")
_RETRY = r"(conn-failure|empty-response|junk-response|response-timeout|all-retryable-errors|40[1348]|425|50[0-4])"
#: By subject.
KINDS: Mapping[str, Kind] = {
    **{f"timeout {name}": time() for name in (*_TIMEOUTS, "client-fin", "server-fin")},
    "retries": whole(),
    "option redispatch": _redispatch,
    **{f"option {name}": _flag for name in (*_OPTIONS, *_OF_HTTP)},
    **{f"{side}tcpka-cnt": whole(1, 127) for side in ("cli", "srv")},
    **{f"{side}tcpka-{name}": words("[1-9][0-9]{0,3}s?") for side in ("cli", "srv") for name in ("idle", "intvl")},
    "balance": words("roundrobin|leastconn|source|first|random|static-rr"),
    "retry-on": words(rf"none|{_RETRY}( {_RETRY}){{0,15}}"),
}
#: These are never written for the database, nor into `defaults`, which it inherits.
_ONLY_OF_APIS = ("retry-on", "balance")
#: Where halab has a line and HAProxy a default: what a real proxy without that line means. False removes halab's.
_UNSET: Mapping[str, Value] = {
    **dict.fromkeys(("timeout queue", "timeout check", "timeout http-request", "clitcpka-cnt", "srvtcpka-cnt"), False),
    **dict.fromkeys(("option redispatch", "option srvtcpka", "option abortonclose"), False),
    "retries": 3,
}


def option_of(directive: Directive, subject: str, heading: str) -> Option:
    """A negated option has the value False."""
    option = Option.at(directive.line, SERVICE, heading, subject, directive.value)
    return as_kind(option, (lambda _: False) if directive.words[0] == "no" else KINDS[subject])


def of_defaults(main: Section, generated: Sequence[str]) -> Iterator[tuple[Directive | None, Option | Key]]:
    """For each line of the lab's `defaults`, the real directive with its option, or None with a key that it implies."""
    for subject in KINDS:
        directive = main.get(subject)
        if directive and subject not in _ONLY_OF_APIS:
            yield directive, option_of(directive, subject, DEFAULTS)
        elif subject in _UNSET and main.is_plain and _changes(generated, subject, _UNSET[subject]):
            yield None, Key(SERVICE, DEFAULTS, subject, _UNSET[subject])


def of_proxy(
    proxy: Proxy, heading: str, main: Section | None, generated: Sequence[str]
) -> Iterator[tuple[Directive | None, Option | Key]]:
    """The same for a proxy, as far as the lab's `defaults` do not say it. `generated` has its relays' lines too."""
    is_api = "mode http" in generated
    for subject in KINDS:
        directive, inherited = proxy.get(subject), main.get(subject) if main else None
        has_own_line = any(begins(line, subject) for line in generated)
        if directive and (is_api or subject not in _ONLY_OF_APIS):
            if directive is not inherited or has_own_line or subject in _ONLY_OF_APIS:
                yield directive, option_of(directive, subject, heading)
        elif directive is None and proxy.is_whole:
            if has_own_line and subject in _UNSET:
                yield None, Key(SERVICE, heading, subject, _UNSET[subject])
            if inherited and subject not in _ONLY_OF_APIS:
                yield from ((None, key) for key in _undone(heading, subject, inherited))
    keepalives = [proxy.get(f"option {side}tcpka") for side in ("cli", "srv")]
    if "option tcpka" in generated and proxy.is_whole and not all(one and one.words[0] != "no" for one in keepalives):
        yield None, Key(SERVICE, heading, "option tcpka", False)


def _changes(generated: Sequence[str], subject: str, value: Value) -> bool:
    return any(begins(line, subject) and line != f"{subject} {value}" for line in generated)


def _undone(heading: str, subject: str, inherited: Directive) -> Iterator[Key]:
    """For a proxy with other `defaults` than the first. HAProxy takes a timeout of 0 for none."""
    if subject.startswith("option ") and inherited.words[0] != "no":
        yield Key(SERVICE, heading, f"no {subject}", True)
    elif subject.startswith("timeout ") and subject.removeprefix("timeout ") not in ("connect", "client", "server"):
        yield Key(SERVICE, heading, subject, 0)
    elif subject == "retries":
        yield Key(SERVICE, heading, subject, _UNSET[subject])


def keys_for(option: Option, generated: Sequence[str]) -> Iterator[Key]:
    """None if the lab has that line already."""
    if option.value is not False:
        if f"{option.name} {option.value}" not in generated:
            yield option.key
        return
    if any(begins(line, option.name) for line in generated):
        yield option.key
    if option.section != DEFAULTS:
        yield Key(SERVICE, option.section, f"no {option.name}", True)
