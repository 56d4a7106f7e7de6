"""Which process reads which option. A real cloud has a file for each process, and the lab one for most of a service."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace

from halab.admission.native import failover, places
from halab.admission.native.lab import Lab
from halab.admission.native.option import Key, Option, Why, keys_of, last_counts
from halab.admission.native.oslo import judging, parsing
from halab.admission.native.source import Source
from halab.components.variant.own import OPENSTACK


@dataclass(frozen=True, slots=True)
class Scope:
    """The options that one process reads from one folder. `is_rendered`: it reads no others."""

    service: str
    process: str
    options: Sequence[Option]
    is_rendered: bool


def of(sources: Sequence[Source], lab: Lab) -> list[Scope]:
    """Later scopes outrank earlier ones.

    A node's files outrank overrides, an API the service's other processes, and the first node the others.
    """
    grouped: dict[tuple[str, str, str], list[Source]] = {}
    for source in sources:
        grouped.setdefault((places.home(source.name), source.service, source.process), []).append(source)
    scopes = []
    for (_, service, process), its_sources in sorted(grouped.items(), reverse=True):
        files = [list(parsing.options(source)) for source in its_sources]
        options = last_counts([option for given in files for option in judging.of_file(given, lab)])
        scopes.append(Scope(service, process, options, any(map(parsing.are_rendered, files))))
    return sorted(scopes, key=_rank)


def _rank(scope: Scope) -> tuple[bool, bool, bool]:
    is_api = scope.process.endswith(("api", "server")) or (scope.is_rendered and not scope.process)
    return scope.is_rendered, is_api, bool(scope.process)


def merged(scopes: Sequence[Scope]) -> list[Option]:
    """The options of all scopes. Of two values for one of the lab's files, that of the later scope is taken."""
    last = {
        option.key.path: option
        for scope in scopes
        for option in scope.options
        if option.why != Why.CONDITION and not option.is_outranked
    }
    return [_beside(option, last.get(option.key.path, option), scope) for scope in scopes for option in scope.options]


def _beside(option: Option, winner: Option, scope: Scope) -> Option:
    if (option.value, option.why) == (winner.value, winner.why):
        return option
    if _is_of_one(scope):
        return option.shadowed_by(winner)
    return option.outranked_by(winner)


def kept_apart(scopes: Sequence[Scope], lab: Lab) -> Iterator[Key]:
    """Keys that keep an option of nova's or cinder's controllers from the process with a file of its own."""
    for project, (apart, _) in places.APART.items():
        if not lab.runs(apart):
            continue
        has_own_file = any(scope.service == apart and scope.is_rendered for scope in scopes)
        shared = [scope for scope in scopes if scope.service in (OPENSTACK, project) and not _is_of_one(scope)]
        inherited = {} if has_own_file else _values(sorted(shared, key=lambda scope: scope.service == project))
        own = {(option.section, option.name) for scope in scopes if scope.service == apart for option in scope.options}
        sections = {section for service, section, _ in lab.assigned if service == apart} | {"cache"}
        for scope in scopes:
            if scope.service != project or not (has_own_file or (scope.process and not scope.is_rendered)):
                continue
            for key in keys_of(scope.options):
                if failover.governs(key) and key.section in sections and (key.section, key.name) not in own:
                    yield replace(inherited.get((key.section, key.name), replace(key, value=[])), service=apart)


def _is_of_one(scope: Scope) -> bool:
    return scope.is_rendered or bool(scope.process)


def _values(scopes: Sequence[Scope]) -> Mapping[tuple[str, str], Key]:
    return {(key.section, key.name): key for scope in scopes for key in keys_of(scope.options)}
