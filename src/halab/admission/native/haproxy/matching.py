"""Which of the real cloud's proxies each of the lab's stands for. Pure."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from halab.admission.native.haproxy.parsing import Directive, Section
from halab.components.variant import Service

#: By the lab's proxy, a pattern for the names of real ones, and the usual port. The first name that matches counts.
_KNOWN = {proxy: known for service in Service for proxy, known in service.facts.known_as.items()}
_BY_PORT = {str(known["port"]): proxy for proxy, known in _KNOWN.items() if "port" in known}
#: A proxy with such a name serves something else, whatever service it is named after.
_BESIDE = re.compile(r"exporter|metrics|stats|monitor|registry|redirect|cfn|cloudwatch|ec2|search")
_READERS = re.compile(r"read(?!.?write)|slave|replica|[-_]ro\b")
_OF_CLIENTS = re.compile(r"timeout (client|client-fin|http-request|http-keep-alive)|(option )?clitcpka.*")
#: These act if either half of a proxy has them.
_OF_EITHER = re.compile(r"option (http-keep-alive|http-server-close|httpclose)")


@dataclass(frozen=True, slots=True)
class Proxy:
    """A `listen` section is both halves, and so is a backend that no frontend has as its default."""

    front: Section
    back: Section

    def get(self, subject: str) -> Directive | None:
        if _OF_CLIENTS.fullmatch(subject):
            return self.front.get(subject)
        return self.back.get(subject) or (self.front.get(subject) if _OF_EITHER.fullmatch(subject) else None)

    @property
    def is_whole(self) -> bool:
        """Whether halab has seen all that it has and inherits."""
        return self.back.parent is not None and all(section.is_plain for section in self.sections())

    def sections(self) -> list[Section]:
        return list(dict.fromkeys((*self.front.lineage(), *self.back.lineage())))


def proxies(sections: Sequence[Section]) -> Iterator[Proxy]:
    backends = {section.name: section for section in reversed(sections) if section.kind in ("backend", "listen")}
    used: set[Section] = set()
    for section in sections:
        name = next((directive.value for directive in reversed(section.named("default_backend"))), "")
        if section.kind in ("frontend", "listen") and not section.servers and name in backends:
            used.add(backends[name])
            yield Proxy(section, backends[name])
        elif section.kind == "listen":
            yield Proxy(section, section)
    yield from (Proxy(section, section) for section in sections if section.kind == "backend" and section not in used)


def counterpart(proxy: Proxy) -> tuple[str, int]:
    """The name of the lab's proxy for the same service or "", and how sure that is: 0 if it has the service's port."""
    names = f"{proxy.front.name} {proxy.back.name}".lower()
    if not proxy.back.servers or _BESIDE.search(names):
        return "", 0
    addresses = [proxy.front.address, *(directive.value.partition(" ")[0] for directive in proxy.front.named("bind"))]
    bound = (_BY_PORT.get(part.rpartition(":")[2]) for address in addresses for part in address.split(","))
    if by_port := next(filter(None, bound), ""):
        return by_port, 0
    if _READERS.search(names):
        return "", 0
    if by_name := next((name for name, known in _KNOWN.items() if re.search(known["names"], names)), ""):
        return by_name, 1
    return _BY_PORT.get(proxy.back.servers[0].port, ""), 2


def chosen(candidates: Sequence[Proxy]) -> dict[str, Proxy]:
    """By the name of the lab's proxy. Of several for one service, the lab imitates the one that other services use."""
    ranked = []
    for position, proxy in enumerate(candidates):
        name, doubt = counterpart(proxy)
        names = proxy.front.name.lower()
        distance = 2 if re.search("external|admin", names) else int("public" in names)
        ranked.append((doubt, distance, position, name))
    return {name: candidates[position] for *_, position, name in sorted(ranked, reverse=True) if name}
