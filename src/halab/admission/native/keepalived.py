"""keepalived.conf: the timers of its first instance, and those of the script that checks the load balancer. Pure."""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import dataclass

from halab.admission.native.blocks import block_lines
from halab.admission.native.option import Option, Source, Value, Why, typed, unquoted
from halab.admission.native.screening import Rules, reason, screened
from halab.components.own.node.keepalived import INSTANCES

#: The lab's own script.
_SCRIPT = "vrrp_script haproxy_answers"
_GLOBAL = "global_defs"
#: By section of the lab's file, a pattern for the options that are taken.
_TAKEN = {
    _GLOBAL: r"vrrp_(version|garp_\w+|\w+_prio_\w+_advert|down_timer_adverts|startup_delay)",
    INSTANCES: r"advert_int|nopreempt|preempt_delay|garp_\w+|down_timer_adverts|\w+_prio_\w+_advert",
    _SCRIPT: r"interval|timeout|fall|rise",
}
_RULES: Rules = (
    (r"authentication|smtp_\w+", Why.SECRET),
    (r"virtual_\w+|unicast_\w+|mcast_\w+|interface|router_id|notification_\w+|real_server", Why.ADDRESS),
    (r"(track_)?script|notify\w*", Why.PATH),
    (r"~?include\w*", Why.INCLUDE),
    (r"[@$].*", Why.CONDITION),
)


@dataclass(frozen=True, slots=True)
class _Line:
    """`heading`: of its outermost block. For a line of an inner block, `name` is that block's."""

    number: int
    heading: str
    name: str
    value: str


def options(source: Source) -> Iterator[Option]:
    lines = list(_lines(source))
    instance = next((line.heading for line in lines if line.heading.startswith(f"{INSTANCES} ")), "")
    sections = {_GLOBAL: _GLOBAL, instance or INSTANCES: INSTANCES, _check_of_proxy(lines) or _SCRIPT: _SCRIPT}
    for line in lines:
        section = sections.get(line.heading, "")
        option = source.option(line.number, section or line.heading, line.name, _value(line.value))
        if section and re.fullmatch(_TAKEN[section], line.name):
            yield screened(option)
        elif not section and line.heading.startswith(f"{INSTANCES} "):
            yield option.left_out("the lab's instances all get the timers of the first")
        else:
            yield option.left_out(reason(line.name, _RULES) or Why.LAYOUT)
    yield from _implied(source, lines, sections)


def _value(text: str) -> Value:
    """In a stack file, true writes the keyword alone and false removes it."""
    value = typed(text) if text else True
    return "no" if value is False else value


def _lines(source: Source) -> Iterator[_Line]:
    for number, headings, text in block_lines(source, comments="#!"):
        name, _, value = " ".join(text.split()).partition(" ")
        if len(headings) > 1:
            name, value = headings[1].partition(" ")[0], "a block"
        elif not re.fullmatch(r"[@$~]?[\w^=-]+", name):
            raise source.refusal(number, "a keyword with its value, like advert_int 1, is needed")
        yield _Line(number, headings[0] if headings else "", name, unquoted(value))


def _check_of_proxy(lines: list[_Line]) -> str:
    scripts = [line for line in lines if line.heading.startswith("vrrp_script ") and line.name == "script"]
    of_proxy = (line.heading for line in scripts if re.search("proxy|alive(?!d)", f"{line.heading} {line.value}"))
    return next(of_proxy, "")


def _implied(source: Source, lines: list[_Line], sections: dict[str, str]) -> Iterator[Option]:
    """keepalived's defaults, where halab's file has other values."""
    given = {(sections.get(line.heading), line.name): line.value for line in lines}
    present = {section for section, _ in given}
    if INSTANCES in present and (INSTANCES, "nopreempt") not in given:
        yield source.option(0, INSTANCES, "nopreempt", False)
    if _SCRIPT in present and (_SCRIPT, "fall") not in given:
        yield source.option(0, _SCRIPT, "fall", 1)
    if given.get((_GLOBAL, "vrrp_version")) == "3":  # That version has no password.
        yield source.option(0, INSTANCES, "authentication", False)
