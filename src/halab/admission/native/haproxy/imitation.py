"""The keys with which the lab's HAProxy behaves like the real one. Pure."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace

from halab.admission.native import screening, values
from halab.admission.native.haproxy import lines, matching, parsing, servers
from halab.admission.native.haproxy.lines import SERVICE
from halab.admission.native.haproxy.matching import Proxy
from halab.admission.native.haproxy.parsing import DEFAULTS, PROXIES, Directive, Section
from halab.admission.native.haproxy.servers import Servers
from halab.admission.native.lab import Lab
from halab.admission.native.option import TIMERS, Key, Option, Reading, Why
from halab.admission.native.screening import Rules
from halab.admission.native.source import TEMPLATE, Source
from halab.components.own.node.haproxy import behind
from halab.screen.text import listed

_RULES: Rules = (
    (r"bind|peer|source|nameserver|dispatch|server(-template)?|stats (socket|bind)", Why.ADDRESS),
    (r"stats .*|user|group", Why.SECRET),
    (r"chroot|pidfile|errorfile|lua-\S+|\S+-base", Why.PATH),
    (r"ssl-\S+|tune\.ssl\S+", Why.TLS),
    (r"maxconn|fullconn|nb(proc|thread)|cpu-map|ulimit-n|tune\.\S+", Why.SIZE),
    (r"log\S*|(no )?option \S*log\S*|capture", Why.LOGGING),
    (r"stick\S*|cookie|tcp-check|external-check|option \S+(chk|-check)", Why.DIFFERS),
    (r"http-check", "the lab's checks ask the lab's pages"),
    (r"(http|tcp)-\S+|acl|redirect|use.(backend|server)|(no )?option \S+|monitor\S*|re[qs]p?\w+", Why.RULE),
)
_TIMER = values.of_timer("haproxy_check")


def read(sources: Sequence[Source], lab: Lab) -> Reading:
    sections = parsing.sections(sources)
    main = next((section for section in sections if section.kind == DEFAULTS), None)
    real = list(matching.proxies(sections))
    chosen = {f"listen {name}": proxy for name, proxy in matching.chosen(real).items()}
    members = {heading: names for heading in lab.proxies if (names := _servers_of(heading, lab))}
    imitated = [Servers(chosen[heading], heading, names) for heading, names in members.items() if heading in chosen]
    lacking = [heading for heading in members if heading not in chosen]
    judged: dict[Directive, Option] = {}
    keys = list(_line_keys(main, imitated, lab, judged))
    words = {one.heading: one.words() for one in imitated if one.is_checked}
    if main and main.server_words:
        words |= {heading: servers.timing(main.server_words, heading) for heading in lacking}
    keys += [*(key for one in imitated for key in one.imitating()), *_word_keys(words)]
    judged |= dict(pair for one in imitated for pair in _of_servers(one))
    judged |= _of_default_servers([section for one in imitated for section in one.proxy.sections()], main)
    reasons = _reasons(real, chosen, lab, main)
    options = [
        judged.get(directive) or _left_out(directive, section, reasons.get(section, ""))
        for section in sections
        for directive in section.directives
    ]
    return Reading(options, keys, list(_differences(imitated, lacking, main)))


def _servers_of(heading: str, lab: Lab) -> list[str]:
    """The names of the servers of one of the lab's proxies; none for a section that stands behind a proxy."""
    is_behind = any(heading in behind(lab.proxies, other) for other in lab.proxies)
    return [] if is_behind else [line.split()[1] for line in lab.proxies[heading] if line.startswith("server ")]


def _line_keys(
    main: Section | None, imitated: Sequence[Servers], lab: Lab, judged: dict[Directive, Option]
) -> Iterator[Key]:
    """Adds each directive that it looks at to `judged`."""
    parts = [(lines.of_defaults(main, lab.proxies[DEFAULTS]), lab.proxies[DEFAULTS])] if main else []
    for one in imitated:
        relays = [name for name in behind(lab.proxies, one.heading) if name.startswith("listen ")]
        generated = [line for name in (one.heading, *relays) for line in lab.proxies[name]]
        parts.append((lines.of_proxy(one.proxy, one.heading, main, generated), generated))
    for results, generated in parts:
        for directive, result in results:
            if isinstance(result, Key):
                yield result
            elif directive:
                judged.setdefault(directive, result)
                yield from () if result.why else lines.keys_for(result, generated)


def _word_keys(words: Mapping[str, Mapping[str, str]]) -> Iterator[Key]:
    """The commonest interval becomes `timers.haproxy_check`, from which halab derives its own waits."""
    seconds = {heading: (lines.milliseconds(its["inter"]) or 0) / 1000 for heading, its in words.items()}
    usual = next((value for value, _ in Counter(seconds.values()).most_common() if value in _TIMER), None)
    if usual:
        yield Key(TIMERS, "", "haproxy_check", int(usual))
    for heading, its in words.items():
        kept = {word: value for word, value in its.items() if word != "inter" or seconds[heading] != usual}
        yield Key(SERVICE, heading, servers.WORDS, _joined(kept))


def _joined(words: Mapping[str, str]) -> str:
    return " ".join(f"{word} {value}" for word, value in words.items())


def _of_servers(one: Servers) -> Iterator[tuple[Directive, Option]]:
    for directive in one.imitated():
        yield directive, Option.at(directive.line, SERVICE, one.heading, directive.name, None)
    for server in one.proxy.back.servers:
        option = Option(server.directive.line, SERVICE, one.heading, "server", "its checks")
        yield server.directive, _with_words(option, server.words, one.words())


def _of_default_servers(sections: Iterable[Section], main: Section | None) -> dict[Directive, Option]:
    return {
        directive: _with_words(
            Option(directive.line, SERVICE, DEFAULTS, directive.name, "its checks"),
            section.server_words,
            servers.timing(section.server_words, DEFAULTS),
        )
        for section in dict.fromkeys(filter(None, (*sections, main)))
        for directive in section.named("default-server")
        if not directive.line.is_conditional
    }


def _with_words(option: Option, given: Mapping[str, str], taken: Mapping[str, str]) -> Option:
    """The line of a server counts as left out if one of its timers is."""
    missed = {
        word: value for word, value in given.items() if word in servers.KINDS and servers.KINDS[word](value) is None
    }
    if not missed:
        return option
    why = Why.TEMPLATE if TEMPLATE in "".join(missed.values()) else Why.VALUE
    supply = Key(SERVICE, option.section, servers.WORDS, _joined({**taken, **dict.fromkeys(missed, "VALUE")}))
    return replace(option, why=why, supply=supply)


def _reasons(real: Sequence[Proxy], chosen: Mapping[str, Proxy], lab: Lab, main: Section | None) -> dict[Section, str]:
    """For each section that is left out as a whole, why; "" for the others."""
    reasons: dict[Section, str] = {}
    for proxy in real:
        heading = f"listen {matching.counterpart(proxy)[0]}"
        if heading not in chosen:
            why = "the lab has no such proxy"
        elif heading not in lab.proxies:
            why = "this stack has no such proxy; see --services"
        else:
            why = "the lab has one proxy for a service"
        reasons |= dict.fromkeys((proxy.front, proxy.back), why)
    used = (section for heading, proxy in chosen.items() if heading in lab.proxies for section in proxy.sections())
    return reasons | dict.fromkeys(filter(None, (*used, main)), "")


def _left_out(directive: Directive, section: Section, of_section: str) -> Option:
    if not directive.words:
        return Option.broken(directive.line, SERVICE)
    if of_section or (section.kind in PROXIES and not section.servers and "default_backend" not in section.by_subject):
        return Option(directive.line, SERVICE, "", section.heading, None, of_section or "the lab has no such proxy")
    is_overruled = any(subject in lines.KINDS for subject in directive.subjects) or directive.name == "default-server"
    why = Why.NO_EFFECT if is_overruled else screening.reason(directive.name, _RULES) or Why.LAYOUT
    doubt = Option.at(directive.line, SERVICE, "", directive.name, directive.value).why
    return Option(directive.line, SERVICE, section.heading, directive.name, None, doubt or why, is_settable=False)


def _differences(imitated: Sequence[Servers], lacking: Sequence[str], main: Section | None) -> Iterator[str]:
    by_text: dict[str, list[str]] = {}
    for one in imitated:
        for text in one.differences():
            by_text.setdefault(text, []).append(one.heading)
    if lacking:
        by_text["halab has seen no such proxy of yours, and the lab keeps its own checks"] = list(lacking)
    for text, headings in by_text.items():
        names = [heading.removeprefix("listen ") for heading in headings]
        yield f"HAProxy, {listed(names if len(names) < 5 else [*names[:2], f'{len(names) - 2} more'])}: {text}"
    if main is None:
        yield "HAProxy: halab has not seen your defaults, and the lab keeps its own timeouts, retries and redispatch"
