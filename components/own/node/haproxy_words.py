"""What HAProxy's lines mean, as far as a merge has to know it."""

from __future__ import annotations

import re

#: Lines that are evaluated in their order, of which a section may have many.
RULES = (
    *("http-request", "http-response", "http-after-response", "tcp-request", "tcp-response", "tcp-check"),
    *("use_backend", "use-server", "redirect", "stick"),
)
_NAMED = (*RULES, "option", "timeout", "http-check", "stats", "acl", "server", "peer", "bind", "errorfile", "log")
#: What a backend needs a copy of. The rules of a `listen` section already apply to every request that it accepts.
_OF_BACKENDS = re.compile(
    r"(timeout (connect|queue|server|server-fin|tunnel|tarpit)|retries|retry-on|balance|hash-\S+|cookie|fullconn"
    r"|dynamic-cookie-key|http-reuse|http-send-name-header|source|srvtcpka-\S+|(no )?option (abortonclose|allbackups"
    r"|http-keep-alive|http-no-delay|http-pretend-keepalive|http-server-close|httpclose|independent-streams|nolinger"
    r"|persist|prefer-last-server|redispatch|splice-\S+|srvtcpka|tcp-smart-connect|tcpka))( |$)"
)
#: What a relay needs a copy of: it holds the connection to its member, and checks it.
_OF_RELAYS = re.compile(
    r"(timeout \S+|retries|maxconn|source|srvtcpka-\S+|http-check|tcp-check|(no )?option (httpchk|\S+-check"
    r"|log-health-checks|nolinger|redispatch|splice-\S+|srvtcpka|tcp-smart-connect|tcpka))( |$)"
)
_CHECK_WORDS = re.compile(
    r"(?<!\S)(?:(?:inter|fastinter|downinter|rise|fall|port|addr|observe|error-limit|on-error"
    r"|check-(?:alpn|proto|sni)|agent-(?:addr|inter|port|send)) +\S+|(?:no-)?(?:agent-)?check\S*)"
)
#: A word that halab's `default-server` lines may have, with its value.
_SERVER_WORD = re.compile(
    r"(?<!\S)(port|inter|fastinter|downinter|rise|fall|observe|error-limit|on-error|on-marked-down|maxconn) +(\S+)"
)


def begins(line: str, start: str) -> bool:
    return f"{line} ".startswith(f"{start} ")


def keyword(line: str) -> str:
    return line.partition(" ")[0]


def subject(line: str) -> str:
    """The first words of a line, which two lines share if they set the same thing."""
    words = line.split()
    if re.match(r"no |tcp-request (content|connection|session) |http-\S+ (set|add|del)-header ", line):
        return " ".join(words[:3])
    return " ".join(words[: 2 if keyword(line) in _NAMED else 1])


def concerns(heading: str, line: str) -> bool:
    """Whether a line of a proxy also belongs in this section, which halab has generated behind that proxy."""
    return bool((_OF_BACKENDS if keyword(heading) == "backend" else _OF_RELAYS).match(line))


def check_words(line: str) -> str:
    """The words of a `default-server` line that govern health checks."""
    return " ".join(_CHECK_WORDS.findall(line))


def connection_words(line: str) -> str:
    """Its other words, without `maxconn`: the servers for transfers have a limit of their own."""
    others = re.sub(r"^default-server|\bmaxconn +\S+", "", _CHECK_WORDS.sub("", line))
    return " ".join(others.split())


def server_words(line: str) -> dict[str, str]:
    """The values of those words of a `default-server` line that halab writes too."""
    return dict(_SERVER_WORD.findall(line))


def with_words(line: str, words: str) -> str:
    """A `default-server` line with the words at its end, and without the values that they outrank."""
    for name in server_words(words):
        line = re.sub(rf"(?<!on-error) {name} \S+", "", line)
    return f"{line} {words}"
