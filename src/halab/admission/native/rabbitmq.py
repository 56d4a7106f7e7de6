"""rabbitmq.conf, and the failover options of the older files in Erlang's terms. Pure."""

from __future__ import annotations

import re
from collections.abc import Iterator

from halab.admission.native.option import Option, Source, Why, typed, unquoted, without_comment
from halab.admission.native.screening import Rules, screened

_LINE = re.compile(r"\s*([A-Za-z][^\s=]*)\s*=(.*)")
_RULES: Rules = (
    (r"listeners\..*|distribution\..*|cluster_name|cluster_partition_handling\..*\.nodes\..*", Why.ADDRESS),
    (r"default_(users?|pass|vhost|permissions|user_tags|limits|policies).*|loopback_users.*|auth_.*", Why.SECRET),
    (r"(cluster_formation|management\w*|prometheus|stream|mqtt|stomp|web_\w+|aws|definitions|shovel)\..*", Why.LAYOUT),
    (r"proxy_protocol|reverse_dns_lookups|load_definitions|(cluster|node)_tags.*|deprecated_features\..*", Why.LAYOUT),
    (r"(vm_memory|total_memory|disk_free|memory_monitor).*|raft\.wal_max_size_bytes", Why.SIZE),
    (r"log\..*", Why.LOGGING),
    (r"mirroring_.*|hipe_compile|queue_master_locator|classic_queue\..*|lazy_queue.*|background_gc.*", Why.REMOVED),
)
_WORDS = {
    "cluster_partition_handling": "ignore|autoheal|pause_minority|pause_if_all_down",
    r"cluster_partition_handling\.pause_if_all_down\.recover": "ignore|autoheal",
    "queue_leader_locator": "client-local|balanced",
    "default_queue_type": "classic|quorum|stream",
    "consumer_timeout|connection_max": "infinity",
}
#: Those that both formats spell alike.
_TERMS = ("cluster_partition_handling", "net_ticktime", "heartbeat", "handshake_timeout", "consumer_timeout")
_TERM = re.compile(rf"\{{\s*({'|'.join(_TERMS)})\s*,([^{{}}]{{0,200}}+[{{}}])")


def options(source: Source) -> Iterator[Option]:
    first_line = next((line for _, line in source.lines(comments="#%")), "")
    return _of_terms(source) if first_line.lstrip().startswith("[") else _of_lines(source)


def _of_lines(source: Source) -> Iterator[Option]:
    for number, line in source.lines(comments="#"):
        if (match := _LINE.fullmatch(without_comment(line))) is None:
            raise source.refusal(number, "an option like name = value is needed")
        yield screened(source.option(number, "", match[1], typed(unquoted(match[2]))), _RULES, _WORDS)


def _of_terms(source: Source) -> Iterator[Option]:
    text = "\n".join(without_comment(line, "%") for line in source.text.split("\n"))
    number, position = 1, 0
    for term in _TERM.finditer(text):
        number, position = number + text.count("\n", position, term.start()), term.start()
        value = unquoted(term[2].removesuffix("}"))
        yield screened(source.option(number, "", term[1], typed(value)), _RULES, _WORDS)
    yield source.option(0, "", "all other terms", None, f"of Erlang's terms halab reads {', '.join(_TERMS)}")
