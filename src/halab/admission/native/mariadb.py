"""my.cnf and its like. Pure."""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import replace

from halab.admission.native import ini
from halab.admission.native.option import Option, Source, Why, typed, unquoted, without_comment
from halab.admission.native.screening import Rules, screened
from halab.components.own.node.ini import PROVIDER, SERVER_GROUPS, mariadb_name, provider_options

_SERVER = re.compile(rf"({'|'.join(SERVER_GROUPS)})(-[0-9.]+)?")
_LINE = re.compile(r"\s*([A-Za-z][\w.-]*)\s*(?:=(.*))?")
#: MariaDB reads a name in any case, and lists these so.
_WITH_CAPITALS = {
    name.lower(): name
    for name in ("wsrep_certify_nonPK", "wsrep_convert_LOCK_to_trx", "wsrep_OSU_method", "wsrep_SR_store")
}
_RULES: Rules = (
    (r"wsrep_(on|provider|cluster_\w+|new_cluster|recover|start_position|sst_method|gtid_\w+)", Why.LAYOUT),
    (r"skip_(networking|grant_tables|name_resolve)|plugin_\w+|server_id|\w*encrypt\w*|proxy_protocol_\w+", Why.LAYOUT),
    (
        r"innodb_(page_size|force_recovery|use_native_aio)|lower_case_table_names|read_only|large_pages|memlock",
        Why.LAYOUT,
    ),
    (
        r"\w*(buffer|cache|pool|log_file|heap_table|tmp_table)_(size|instances)|open_files_limit|performance_schema\w*",
        Why.SIZE,
    ),
    (
        r"\w*(general|slow|query)_log\w*|log_(error|output|warnings|slow\w*|queries\w*)|wsrep_(debug|log_\w+)|syslog",
        Why.LOGGING,
    ),
    (
        r"wsrep_(causal_reads|replicate_myisam|strict_ddl|load_data_splitting)|secure_auth|thread_concurrency",
        Why.REMOVED,
    ),
    (r"innodb_(additional_mem\w+|file_format\w*|large_prefix|locks_unsafe_for_binlog|support_xa)", Why.REMOVED),
    (r"innodb_(change_buffer\w+|defragment\w*|thread_concurrency|log_files_in_group)|myisam_recover", Why.REMOVED),
    (r"log_bin(_index)?|relay_log", Why.PATH),
)
_WORDS = {
    "binlog_format": "row|mixed|statement",
    "default_storage_engine": "innodb",
    "(transaction|tx)_isolation": "read-(un)?committed|repeatable-read|serializable",
    "wsrep_osu_method": "toi|rsu",
    "wsrep_reject_queries": "none|all|all_kill",
    "innodb_flush_method": "fsync|o_dsync|o_direct(_no_fsync)?|nosync",
    "thread_handling": "pool-of-threads|one-thread-per-connection",
}
_PROVIDER_RULES: Rules = (
    (r"pc\.bootstrap|base_\w+|gmcast\.(group|segment|mcast_\w+)|\w+\.version|repl\.proto_max", Why.LAYOUT),
    (r"gcache\.\w*size", Why.SIZE),
    (r"debug|\w+\.\w*log_\w+", Why.LOGGING),
)


def options(source: Source) -> Iterator[Option]:
    """Each of Galera's provider options is an option of its own, with the section `PROVIDER`."""
    for number, section, line in ini.section_lines(source):
        if line.lstrip().startswith("!"):
            yield source.option(number, section, line.split()[0][:12], None, Why.INCLUDE)
            continue
        match = _LINE.fullmatch(without_comment(line))
        if match is None or not section:
            raise source.refusal(number, "an option like name = value, below a heading like [mysqld], is needed")
        name = mariadb_name(match[1].lower())
        name = _WITH_CAPITALS.get(name, name)
        value = None if match[2] is None else unquoted(match[2])
        if not _SERVER.fullmatch(section.lower()):
            yield source.option(number, section, name, None, Why.CLIENT)
        elif name == PROVIDER:
            yield from _of_provider(source, number, value or "")
        else:
            option = source.option(number, SERVER_GROUPS[0], name, None if value is None else typed(value))
            is_loose = match[1].lower().startswith("loose")
            yield replace(screened(option, _RULES, _WORDS), name=f"loose_{name}" if is_loose else name)


def _of_provider(source: Source, number: int, text: str) -> Iterator[Option]:
    for name, value in provider_options([text]).items():
        if re.fullmatch(r"[a-z_]+(\.\w+)?", name):
            yield screened(source.option(number, PROVIDER, name, value), _PROVIDER_RULES)
        else:
            yield source.option(number, PROVIDER, "a part of it", None, Why.NAME)
