"""corosync.conf, by corosync.conf(5) and votequorum(5). Pure."""

from __future__ import annotations

import math
import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace

from halab.admission.native import screening
from halab.admission.native.lab import Lab
from halab.admission.native.option import TIMERS, Key, Option, Reading, Why, keys_of, last_counts
from halab.admission.native.programs import blocks
from halab.admission.native.programs.blocks import Block, Statement
from halab.admission.native.screening import Rules
from halab.admission.native.source import Source
from halab.admission.native.values import Kind, as_kind, of_timer, whole, words
from halab.components.variant.timers import Timing
from halab.screen.text import counted

TOP = r"(totem|quorum|nodelist|logging|system|resources)\s*(\{|$)"
_SERVICE = "corosync"
_LINE = re.compile(r"([\w.-]+)\s*:(.*)")
#: corosync refuses a timeout of fewer milliseconds.
_SHORTEST = 30
_TOKENS, _LONGEST_FENCING = of_timer("token"), of_timer("stonith")[-1]
_TIMEOUT = whole(_SHORTEST)
KINDS: Mapping[str, Kind] = {
    **{
        f"totem.{name}": _TIMEOUT
        for name in ("token", "token_retransmit", "hold", "join", "consensus", "merge", "downcheck")
    },
    "totem.max_network_delay": _TIMEOUT,
    **{f"totem.{name}": whole() for name in ("token_coefficient", "send_join", "heartbeat_failures_allowed")},
    **{
        f"totem.{name}_const": whole(1)
        for name in ("token_retransmits_before_loss", "fail_recv", "seqno_unchanged", "miss_count")
    },
    **{f"totem.{name}": whole(1, 1000) for name in ("window_size", "max_messages")},
    "totem.token_warning": whole(0, 100),
    "totem.knet_pmtud_interval": whole(1, 86_400),
    "totem.cancel_token_hold_on_retransmit": words("yes|no"),
    **{f"totem.interface.knet_ping_{name}": whole(1, 60_000) for name in ("interval", "timeout", "precision")},
    "totem.interface.knet_pong_count": whole(1, 255),
    **{f"quorum.{name}": whole(0, 1) for name in ("wait_for_all", "last_man_standing", "auto_tie_breaker")},
    "quorum.last_man_standing_window": whole(1),
}
_RULES: Rules = (
    (r"nodelist\..*|totem\.interface\.member\..*|.*\.(bindnetaddr|mcast\w+|cluster_name|nodeid)", Why.ADDRESS),
    (r"totem\.(crypto_\w+|secauth|key|keyfile)", Why.SECRET),
    (r"logging\..*", Why.LOGGING),
    (r"quorum\.(two_node|device\..*)|totem\.rrp_\w+", Why.DIFFERS),
)
#: The timers from which corosync derives others, and halab its own.
_RELATED = (
    "token",
    "token_coefficient",
    "token_retransmit",
    "token_retransmits_before_loss_const",
    "consensus",
    "join",
)


def read(sources: Sequence[Source], lab: Lab) -> Reading:
    """The first file counts. Further ones are those of other members."""
    given = list(blocks.statements(sources[0], "#", TOP))
    links = list(dict.fromkeys(block for statement in given for block in statement.blocks[1:2] if _is_link(block)))
    options = last_counts([_option(statement, links) for statement in given])
    options = _with_pairs(options)
    members = max((len(cluster.members) for cluster in lab.topology.clusters), default=0)
    timing = _timing(options, lab)
    fencing = math.ceil(timing.detection(members)) + 1
    if fencing > _LONGEST_FENCING or not _is_consistent(options, timing, members):
        options = [option.left_out(Why.VALUE) if option.name in _RELATED else option for option in options]
        fencing = 0
    options = [_as_timer(option) for option in options]
    keys = [*keys_of(options), *_implied(options)]
    if fencing > timing.stonith:
        keys.append(Key(TIMERS, "", "stonith", min(_LONGEST_FENCING, fencing + timing.stonith)))
    return Reading(options, keys, list(_differences(given, options, len(links), members)))


def _is_link(block: Block) -> bool:
    return block.heading == "interface"


def _option(statement: Statement, links: Sequence[Block]) -> Option:
    match = _LINE.fullmatch(statement.text)
    if match is None:
        return Option.broken(statement.line, _SERVICE)
    section = ".".join(block.heading for block in statement.blocks)
    option = Option.at(statement.line, _SERVICE, section, match[1], match[2].strip())
    name = f"{section}.{option.name}"
    if section == "totem.interface" and statement.blocks[1] != links[0]:
        return replace(option, section="another link", is_settable=False).left_out(Why.DIFFERS)
    if name in KINDS:
        return as_kind(option, KINDS[name])
    return replace(option, is_settable=False).left_out(screening.reason(name, _RULES) or Why.LAYOUT)


def _with_pairs(options: list[Option]) -> list[Option]:
    """corosync takes knet's ping interval and its timeout only together."""
    pair = {"knet_ping_interval", "knet_ping_timeout"}
    if pair <= {key.name for key in keys_of(options)}:
        return options
    return [option.left_out(Why.TOGETHER) if option.name in pair else option for option in options]


def _totem(options: Sequence[Option]) -> dict[str, int]:
    return {key.name: key.value for key in keys_of(options) if key.section == "totem" and isinstance(key.value, int)}


def _timing(options: Sequence[Option], lab: Lab) -> Timing:
    totem, upstream = _totem(options), lab.topology.timing
    return replace(
        upstream,
        token=totem.get("token", upstream.token),
        token_coefficient=totem.get("token_coefficient", upstream.token_coefficient),
        consensus=totem.get("consensus"),
    )


def _is_consistent(options: Sequence[Option], timing: Timing, members: int) -> bool:
    """The timers that corosync derives must not be too short either."""
    totem = _totem(options)
    derived = timing.token_timeout(members) / (totem.get("token_retransmits_before_loss_const", 4) + 0.2)
    retransmit = totem.get("token_retransmit", int(derived))
    hold = totem.get("hold", 0.8 * retransmit - 10)
    return min(retransmit, hold) >= _SHORTEST and timing.consensus_timeout(members) >= totem.get("join", 50)


def _as_timer(option: Option) -> Option:
    if (option.section, option.name) != ("totem", "token") or (not option.why and option.value not in _TOKENS):
        return option
    return replace(option, service=TIMERS, section="")


def _implied(options: Sequence[Option]) -> Iterator[Key]:
    """Only `two_node` makes `wait_for_all` the default."""
    quorum = {option.name: option.value for option in options if option.section == "quorum"}
    if quorum and "wait_for_all" not in quorum and quorum.get("two_node") != "1":
        yield Key(_SERVICE, "quorum", "wait_for_all", 0)


def _differences(given: Sequence[Statement], options: Sequence[Option], links: int, members: int) -> Iterator[str]:
    values = {f"{option.section}.{option.name}": option.value for option in options}
    nodes = {block for statement in given for block in statement.blocks[1:2] if block.heading == "node"}
    if len(nodes) not in (0, members) and not any(option.why == Why.TEMPLATE for option in options):
        yield f"corosync: your ring has {counted(len(nodes), 'member')}, and the lab's has {members}"
    if values.get("quorum.two_node") == "1" or any(name.startswith("quorum.device.") for name in values):
        yield "corosync: the lab has neither two_node nor a quorum device"
    if links > 1 or "nodelist.node.ring1_addr" in values:
        yield "corosync: you have several links, and the lab has one"
    if values.get("totem.transport") in ("udp", "udpu") or "totem.interface.mcastaddr" in values:
        yield "corosync: your transport is UDP, and the lab's is knet"
