"""A proxy's health checks, backup servers and stickiness. Pure."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass

from halab.admission.native.haproxy import lines
from halab.admission.native.haproxy.lines import SERVICE
from halab.admission.native.haproxy.matching import Proxy
from halab.admission.native.haproxy.parsing import CHECK, Directive, Server
from halab.admission.native.option import Key
from halab.admission.native.source import TEMPLATE
from halab.admission.native.values import Kind, whole, words
from halab.components.services import galera

DATABASE = "listen galera"
#: Adds words to halab's `default-server` line.
WORDS = "+default-server"
KINDS: Mapping[str, Kind] = {
    **dict.fromkeys(("inter", "fastinter", "downinter"), lines.time(1)),
    **dict.fromkeys(("rise", "fall", "error-limit"), whole(1, 100_000)),
    "slowstart": lines.time(),
    "observe": words("layer[47]"),
    "on-error": words("fastinter|fail-check|sudden-death|mark-down"),
    "on-marked-down": words("shutdown-sessions"),
    "on-marked-up": words("shutdown-backup-sessions"),
}
#: What a server with a check has unless it says otherwise.
_DEFAULTS = {"inter": "2s", "rise": "2", "fall": "3"}


def timing(given: Mapping[str, str], heading: str) -> dict[str, str]:
    """The words of a real server that the lab's get."""
    read = {word: KINDS[word](value) for word, value in given.items() if word in KINDS}
    if heading == DATABASE and read.get("observe") == "layer7":
        del read["observe"]
    return _DEFAULTS | {word: str(value) for word, value in read.items() if value is not None}


@dataclass(frozen=True, slots=True)
class Servers:
    """A real proxy, and the lab's: its heading and its servers' names."""

    proxy: Proxy
    heading: str
    members: Sequence[str]

    @property
    def first(self) -> Server:
        return self.proxy.back.servers[0]

    @property
    def is_checked(self) -> bool:
        return "check" in self.first.words

    @property
    def check(self) -> str:
        """What the real proxy checks: `httpchk`, `mysql-check`, `connection`, or "" if the lab cannot do the same."""
        back, directive = self.proxy.back, self.proxy.get(CHECK)
        if not self.is_checked or not back.is_plain or (directive and directive.line.is_conditional):
            return ""
        kind = directive.words[1] if directive and directive.words[0] != "no" else "connection"
        if kind == "tcp-check":
            has_dialogue = any(rule.words[1:2] != ("connect",) for rule in back.named("tcp-check"))
            return "" if has_dialogue else "connection"
        if kind == "mysql-check":
            return kind if self.heading == DATABASE else ""
        return {"httpchk": kind, "connection": kind, "ssl-hello-chk": "connection"}.get(kind, "")

    @property
    def stick(self) -> Directive | None:
        rules = (rule for rule in self.proxy.back.named("stick") if rule.value in ("on dst", "on src"))
        return next(rules, None) if self.heading == DATABASE else None

    def imitated(self) -> Iterator[Directive]:
        """The directives besides the servers that `imitating` takes into account."""
        check = self.proxy.get(CHECK) if self.check else None
        tables = self.proxy.back.named("stick-table") if self.stick else ()
        yield from filter(None, (check, self.stick, *tables))

    def imitating(self) -> Iterator[Key]:
        """The keys, without the timing of the checks."""
        if self.check not in ("", "httpchk"):
            yield from (self._key(name, False) for name in ("option httpchk", "http-check send", "http-check expect"))
        if self.check == "mysql-check":
            # Without a user it reads the server's greeting. A member that is not synced also lets a user log in.
            yield self._key("option mysql-check", True)
        if self.heading == DATABASE:
            yield from self._of_database()
        elif self._active() < len(self.proxy.back.servers):
            active = max(1, min(self._active(), len(self.members) - 1))
            yield from (self._key(f"+server {name}", "backup") for name in self.members[active:])

    def words(self) -> dict[str, str]:
        """For the lab's `default-server`."""
        found = timing(self.first.words, self.heading)
        has_own_port = self.first.words.get("port", self.first.port) != self.first.port
        if self.heading == DATABASE and (
            self.check == "mysql-check" or (self.check == "connection" and not has_own_port)
        ):
            found["port"] = str(galera.PORT)
        return found

    def _key(self, name: str, value: bool | str) -> Key:
        return Key(SERVICE, self.heading, name, value)

    def _active(self) -> int:
        return sum("backup" not in server.words for server in self.proxy.back.servers)

    def _of_database(self) -> Iterator[Key]:
        if "on-marked-down" not in self.first.words and self.proxy.back.is_plain:
            yield self._key("default-server", False)
        stick = self.stick.value if self.stick else ""
        if stick != "on dst" and self.proxy.back.is_plain:
            yield self._key("stick on dst", False)
        if stick == "on src":
            yield from (self._key("stick on src", True), self._key("stick-table", "type ip size 1k peers reload"))

    def differences(self) -> Iterator[str]:
        """Each is the end of a sentence that begins with the proxy's name."""
        back = self.proxy.back
        if not self.is_checked:
            is_hidden = "track" in self.first.words or TEMPLATE in self.first.directive.line.text
            yield "halab cannot see your health checks" if is_hidden else "you have no health checks, and the lab has"
        elif not self.check:
            yield "the lab cannot imitate your kind of health check, and asks by HTTP"
        if "agent-check" in self.first.words:
            yield "the lab has no agent check"
        if any(timing(server.words, self.heading) != timing(self.first.words, self.heading) for server in back.servers):
            yield "your servers' checks differ, and the lab's all have those of the first"
        if self.heading == DATABASE and self._active() > 1:
            yield "you write to several members, and the lab to one"
        if len(back.named("stick")) > bool(self.stick) or self.proxy.get("cookie"):
            yield "your clients stick to their servers in a way that the lab lacks"
        if self.heading == DATABASE and not any("tcp-ut" in bind.words for bind in self.proxy.front.named("bind")):
            yield "the lab ends a session whose answer is not acknowledged for 20 s (tcp-ut), and you do not"
