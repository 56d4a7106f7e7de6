"""keepalived.conf, by keepalived.conf(5): one instance's timers, and how it tracks the load balancer. Pure."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace

from halab.admission.native import screening
from halab.admission.native.lab import Lab
from halab.admission.native.option import Key, Option, Reading, Value, Why, keys_of, last_counts
from halab.admission.native.programs import blocks
from halab.admission.native.programs.blocks import Block, Statement
from halab.admission.native.screening import Rules
from halab.admission.native.source import TEMPLATE, Source, unquoted
from halab.admission.native.values import Kind, as_kind, number, switch, whole
from halab.components.own.node.keepalived import INSTANCES

TOP = r"(global_defs|vrrp_(instance|script|sync_group|track_\w+)|virtual_server|static_(routes|ipaddress|rules))\b"
_SERVICE = "keepalived"
#: The lab's own script.
SCRIPT = "vrrp_script haproxy_answers"
_GLOBAL = "global_defs"
#: What the lab's script runs if the real one only looks for HAProxy's process.
_LOOK_FOR_PROCESS = "/bin/pgrep -x haproxy"
_LOOKS_FOR_PROCESS = re.compile(r"\b(killall|pidof|pgrep|pkill|kill|ps|systemctl|service)\b")
#: check_alive.sh is kolla-ansible's.
_ASKS = re.compile(r"\b(curl|wget|socat|nc|check_alive\.sh)\b")
_OF_OTHERS = re.compile(r"ping|gateway|nginx|apache|httpd|sql|maria|galera|redis")


def _flag(text: str) -> Value:
    """In a stack file, true writes the keyword alone and false removes it."""
    state = switch(text or "on")
    return "no" if state is False else state


_GARP = {
    **{f"garp_{name}_delay": whole(0, 3600) for name in ("master", "lower_prio")},
    **{f"garp_{name}_repeat": whole(1, 255) for name in ("master", "master_refresh", "lower_prio")},
    "garp_master_refresh": whole(0, 86_400),
    "lower_prio_no_advert": _flag,
    "higher_prio_send_advert": _flag,
    "down_timer_adverts": whole(1, 100),
}
#: By section of the lab's file, the options that are taken.
KINDS: Mapping[str, Mapping[str, Kind]] = {
    _GLOBAL: {
        **{f"vrrp_{name}": kind for name, kind in _GARP.items()},
        "vrrp_version": whole(2, 3),
        "vrrp_startup_delay": number(0.001, 600),
    },
    INSTANCES: {
        **_GARP,
        "version": whole(2, 3),
        "advert_int": number(0.01, 255),
        "nopreempt": lambda _: True,
        "preempt_delay": number(0, 1000),
    },
    SCRIPT: {
        **dict.fromkeys(("interval", "timeout"), whole(1, 3600)),
        **dict.fromkeys(("fall", "rise"), whole(1, 255)),
        "weight": whole(-253, 253),
    },
}
#: keepalived's defaults, where halab's file has other values.
_DEFAULTS: Mapping[str, Mapping[str, Value]] = {
    _GLOBAL: {
        "vrrp_garp_master_refresh": False,
        "vrrp_higher_prio_send_advert": False,
        "vrrp_garp_lower_prio_delay": False,
    },
    INSTANCES: {"nopreempt": False},
    SCRIPT: {"fall": 1, "timeout": False},
}
_RULES: Rules = (
    (r"authentication|smtp_\w+", Why.SECRET),
    (r"virtual_\w+|static_\w+|unicast_\w+|mcast_\w+|interface|router_id|notification_\w+|real_server", Why.ADDRESS),
    (r"script|notify\w*", Why.PATH),
    (r"~?include\w*", Why.INCLUDE),
    (r"[@$].*", Why.CONDITION),
    (r"priority|state", "each node has its own"),
)


@dataclass(frozen=True, slots=True)
class _Tracking:
    """What an instance tracks. `script`: the block that checks the load balancer. `weight`: the instance's own for it.

    `others`: whether it tracks anything else. `is_known`: whether halab has understood all that it tracks.
    """

    script: Block | None
    command: str
    weight: Value
    has_process: bool
    others: bool
    is_known: bool


def read(sources: Sequence[Source], _: Lab) -> Reading:
    given = [statement for source in sources for statement in blocks.statements(source, "#!", TOP)]
    tops = list(dict.fromkeys(statement.blocks[0] for statement in given if statement.blocks))
    instances = [block for block in tops if block.keyword == INSTANCES]
    # The services reach each other through the internal address.
    instance = min(instances, key=lambda block: bool(re.search("ext|public", block.name.lower())), default=None)
    tracking = _tracking(given, instance)
    sections = {block: _GLOBAL for block in tops if block.keyword == _GLOBAL}
    sections |= {block: name for block, name in ((instance, INSTANCES), (tracking.script, SCRIPT)) if block}
    options = last_counts([_option(statement, sections) for statement in given])
    options = _in_effect(options)
    keys = [*keys_of(options), *_implied(options, sections, tracking)]
    return Reading(options, keys, list(_differences(keys, tracking, has_instance=instance is not None)))


def _parts(statement: Statement) -> tuple[str, str]:
    name, _, value = statement.text.partition(" ")
    return name, unquoted(value)


def _option(statement: Statement, sections: Mapping[Block, str]) -> Option:
    if not statement.text:
        return Option.broken(statement.line, _SERVICE)
    top, *inner = statement.blocks or (Block("", statement.line),)
    name, value = _parts(statement)
    # Such blocks have addresses where others have keywords.
    if inner or top.keyword.startswith("static_"):
        name, value = (inner or [top])[0].keyword, statement.text
    if not re.fullmatch(r"[@$~]?[\w^=-]+", name):
        return Option.broken(statement.line, _SERVICE)
    section = sections.get(top, "")
    option = Option.at(statement.line, _SERVICE, section or f"another {top.keyword}", name, value)
    if section and name in KINDS[section]:
        return as_kind(option, KINDS[section][name])
    option = replace(option, is_settable=False)
    if not section and top.keyword == INSTANCES:
        return option.left_out("the lab's instances all get the timers of one")
    if re.match("track_(script|process)", name) or top.keyword in ("vrrp_script", "vrrp_track_process"):
        return option.left_out(screening.reason(name, _RULES) or "the lab tracks HAProxy with a check of its own")
    return option.left_out(screening.reason(name, _RULES) or Why.LAYOUT)


def _version(options: Sequence[Option]) -> Value:
    values = {key.name: key.value for key in keys_of(options)}
    return values.get("version", values.get("vrrp_version", 2))


def _in_effect(options: Sequence[Option]) -> list[Option]:
    """Without the options that keepalived would ignore, or round."""
    values = {option.name: option.value for option in options if option.section == INSTANCES}
    begins_as_master = str(values.get("state")).upper() == "MASTER"
    is_version_3 = _version(options) == 3
    ignored = {"nopreempt"} if begins_as_master else set()
    ignored |= {"preempt_delay"} if begins_as_master or "nopreempt" in values else set()
    ignored |= set() if is_version_3 else {"down_timer_adverts", "vrrp_down_timer_adverts"}

    def judged(option: Option) -> Option:
        if option.name == "advert_int" and isinstance(option.value, int | float):
            fits = option.value <= 40.95 if is_version_3 else option.value == int(option.value)
            return option if fits else option.left_out(Why.VALUE)
        return option.left_out(Why.NO_EFFECT) if option.name in ignored else option

    return [judged(option) for option in options]


def _tracking(given: Sequence[Statement], instance: Block | None) -> _Tracking:
    entries = [
        statement
        for statement in given
        if len(statement.blocks) == 2
        and statement.blocks[1].keyword.startswith("track_")
        and (statement.blocks[0] == instance or statement.blocks[0].keyword == "vrrp_sync_group")
    ]
    tracked = {_parts(entry)[0].strip('"'): entry for entry in entries if entry.blocks[1].keyword == "track_script"}
    commands = {
        statement.blocks[0]: _parts(statement)[1]
        for statement in given
        if statement.blocks and statement.blocks[0].name in tracked and _parts(statement)[0] == "script"
    }
    texts = {block: f"{block.name} {command}".lower() for block, command in commands.items()}
    candidates = [block for block, text in texts.items() if "haproxy" in text or not _OF_OTHERS.search(text)]
    script = min(candidates, key=lambda block: "proxy" not in texts[block], default=None)
    weight = re.search(r" weight (-?[0-9]{1,3})\b", tracked[script.name].text) if script else None
    has_process = any(entry.blocks[1].keyword == "track_process" and "proxy" in entry.text for entry in entries)
    trackers = sum(entry.blocks[1].keyword != "track_interface" for entry in entries)
    is_hidden = any(
        statement.blocks == (instance,) and _parts(statement)[0].startswith((TEMPLATE, "include"))
        for statement in given
    )
    return _Tracking(
        script,
        commands[script] if script else "",
        KINDS[SCRIPT]["weight"](weight[1]) if weight else None,
        has_process,
        others=trackers > bool(script) + has_process,
        is_known=not is_hidden and tracked.keys() <= {block.name for block in commands},
    )


def _implied(options: Sequence[Option], sections: Mapping[Block, str], tracking: _Tracking) -> Iterator[Key]:
    present = set(sections.values())
    if INSTANCES not in present:
        return
    named = {(option.section, option.name) for option in options if option.why != Why.NO_EFFECT}
    for section in (_GLOBAL, INSTANCES, *present & {SCRIPT}):
        unset = ((name, value) for name, value in _DEFAULTS[section].items() if (section, name) not in named)
        yield from (Key(_SERVICE, section, name, value) for name, value in unset)
    if _version(options) == 3:  # That version has no password.
        yield Key(_SERVICE, INSTANCES, "authentication", False)
    if tracking.is_known and not tracking.has_process:
        yield Key(_SERVICE, INSTANCES, "track_process", False)
    if tracking.has_process and not tracking.script:  # In a container, keepalived cannot track a process.
        yield from (Key(_SERVICE, SCRIPT, "script", _LOOK_FOR_PROCESS), Key(_SERVICE, SCRIPT, "fall", 1))
    elif tracking.is_known and not tracking.script:
        yield Key(_SERVICE, INSTANCES, "track_script", False)
    if _LOOKS_FOR_PROCESS.search(tracking.command) and not _ASKS.search(tracking.command):
        yield Key(_SERVICE, SCRIPT, "script", _LOOK_FOR_PROCESS)
    if tracking.weight is not None:
        yield Key(_SERVICE, SCRIPT, "weight", tracking.weight)


def _differences(keys: Sequence[Key], tracking: _Tracking, *, has_instance: bool) -> Iterator[str]:
    if not has_instance:
        yield "keepalived: your files have no vrrp_instance, so the lab keeps halab's timers and tracking"
    if not tracking.is_known:
        yield "keepalived: halab cannot see all that your instance tracks, so the lab keeps its own tracking of HAProxy"
    elif tracking.script and not any(kind.search(tracking.command) for kind in (_ASKS, _LOOKS_FOR_PROCESS)):
        yield "keepalived: halab cannot see what your script does, and the lab's asks HAProxy for a page"
    if tracking.others and tracking.is_known:
        yield "keepalived: you track more than HAProxy, and the lab does not"
    if tracking.has_process:
        yield "keepalived: the lab looks for HAProxy's process once a second, whatever your delay and weight are"
    if {key.name: key.value for key in keys if key.section == SCRIPT}.get("weight"):
        yield "keepalived: the lab's priorities are 1 apart, so any weight outweighs them; yours may be further apart"
