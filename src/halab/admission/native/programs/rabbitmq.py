"""RabbitMQ's files: rabbitmq.conf, those in Erlang's terms, and rabbitmq-env.conf. Pure."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace

from halab.admission.native import screening
from halab.admission.native.lab import Lab
from halab.admission.native.option import Key, Option, Reading, Why, keys_of, last_counts
from halab.admission.native.programs import erlang
from halab.admission.native.screening import Rules
from halab.admission.native.source import Source, unquoted, without_comment
from halab.admission.native.values import Kind, as_kind, whole, words

SERVICE = "rabbitmq"
_LINE = re.compile(r"\s*(?:export )?([A-Za-z][^\s=]*)\s*=(.*)")
_PARTITIONS = "cluster_partition_handling"
_RECONCILIATION = "quorum_queue.continuous_membership_reconciliation"
_SWITCH = words("true|false")
KINDS: Mapping[str, Kind] = {
    _PARTITIONS: words("ignore|autoheal|pause_minority|pause_if_all_down"),
    f"{_PARTITIONS}.pause_if_all_down.recover": words("ignore|autoheal"),
    "default_queue_type": words("classic|quorum"),
    "queue_leader_locator": words("client-local|balanced"),
    "heartbeat": whole(0, 65_535),
    "channel_max": whole(0, 65_535),
    **dict.fromkeys(("net_ticktime", "handshake_timeout", "consumer_timeout", "connection_max"), whole(1)),
    **dict.fromkeys(("cluster_keepalive_interval", "collect_statistics_interval"), whole(1)),
    **dict.fromkeys(("mnesia_table_loading_retry_timeout", "mnesia_table_loading_retry_limit"), whole(1)),
    **dict.fromkeys(("tcp_listen_options.backlog", "tcp_listen_options.linger.timeout"), whole()),
    **{f"tcp_listen_options.{name}": _SWITCH for name in ("keepalive", "nodelay", "exit_on_close", "linger.on")},
    **{f"{_RECONCILIATION}.{name}": whole(1) for name in ("interval", "trigger_interval")},
}
_RULES: Rules = (
    (rf"listeners\..*|distribution\..*|cluster_name|{_PARTITIONS}\..*\.nodes\..*", Why.ADDRESS),
    (r"default_(users?|pass|vhost|permissions|user_tags|limits|policies).*|loopback_users.*|auth_.*", Why.SECRET),
    (r"(cluster_formation|management\w*|prometheus|stream|mqtt|stomp|web_\w+|aws|definitions|shovel)\..*", Why.LAYOUT),
    (r"(vm_memory|total_memory|disk_free|memory_monitor).*|raft\.wal_max_size_bytes", Why.SIZE),
    (r"log(\..*)?", Why.LOGGING),
    (r"mirroring_.*|hipe_compile|queue_master_locator|lazy_queue.*|background_gc.*", Why.UNKNOWN),
    (rf"{_RECONCILIATION}\..*", Why.OWN),
)
#: The application that reads an option, where it is not `rabbit`.
_APPLICATIONS = {"net_ticktime": "kernel"}


def read(sources: Sequence[Source], lab: Lab) -> Reading:
    """Erlang's terms outrank rabbitmq.conf, and the command line outranks both."""
    readers = (_of_lines, _of_terms, _of_environment)
    ordered = sorted(sources, key=_rank)
    options = last_counts([option for source in ordered for option in readers[_rank(source)](source)])
    has_main_file = any(re.search(r"(?i)rabbitmq\.conf", source.name.rpartition("/")[2]) for source in sources)
    keys = keys_of(options)
    if has_main_file and all(option.name != _PARTITIONS for option in options):
        keys.append(Key(SERVICE, "", _PARTITIONS, "ignore"))
    return Reading(options, keys, list(_differences(options, keys, lab)))


def _rank(source: Source) -> int:
    if "rabbitmq-env" in source.name.lower():
        return 2
    first = next(source.statements(comments="#%"), None)
    return int(first is not None and first.text.lstrip().startswith("["))


def _judged(option: Option) -> Option:
    if option.name in KINDS:
        return as_kind(option, KINDS[option.name])
    if why := screening.reason(option.name, _RULES):
        return option.left_out(why)
    return screening.unknown(option, Why.LAYOUT)


def _of_lines(source: Source) -> Iterator[Option]:
    for line in source.statements(comments="#"):
        if match := _LINE.fullmatch(without_comment(line.text)):
            yield _judged(Option.at(line, SERVICE, "", match[1], unquoted(match[2])))
        else:
            yield Option.broken(line, SERVICE)


def _of_terms(source: Source) -> Iterator[Option]:
    for term in erlang.terms(source):
        option = Option.at(term.line, SERVICE, "", term.name, term.value)
        if term.application != _APPLICATIONS.get(term.name, "rabbit"):
            yield replace(option, section=term.application).left_out(Why.LAYOUT)
        elif term.name == _PARTITIONS:
            yield _judged(replace(option, value=term.value.removeprefix("{")))
        else:
            yield _judged(option)


def _of_environment(source: Source) -> Iterator[Option]:
    for line in source.statements(comments="#"):
        match = _LINE.fullmatch(line.text)
        if match is None:
            yield Option.broken(line, SERVICE)
        elif tick := "SERVER" in match[1] and re.search(r"""-kernel +net_ticktime +([^\s"']+)""", match[2]):
            yield _judged(Option.at(line, SERVICE, "", "net_ticktime", tick[1]))
        else:
            yield screening.unknown(Option.at(line, SERVICE, "", match[1], unquoted(match[2])), Why.LAYOUT)


def _differences(options: Sequence[Option], keys: Sequence[Key], lab: Lab) -> Iterator[str]:
    handling = {key.name: key.value for key in keys}.get(_PARTITIONS)
    if handling is None:
        yield "RabbitMQ: halab has not seen your partition handling, and the lab keeps its own"
    elif handling == "pause_if_all_down":
        yield "RabbitMQ: pause_if_all_down has halab's list of nodes, in which each member names the others"
    listed = {option.name for option in options if option.name.startswith("cluster_formation.classic_config.nodes.")}
    members = len(lab.members(SERVICE))
    if len(listed) not in (0, 1, members):
        yield f"RabbitMQ: your cluster has {len(listed)} members, and the lab's has {members}"
