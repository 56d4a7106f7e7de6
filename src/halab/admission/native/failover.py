"""Which options decide how a cloud behaves when a part of it fails. Pure."""

from __future__ import annotations

import re

from halab.admission.native.option import TIMERS, Key
from halab.components.own.node.ini import PROVIDER

#: By service, a pattern that is searched in `SECTION.NAME`.
OF_PLATFORM = {
    TIMERS: "",
    "pacemaker": "",
    "haproxy": r"timeout|retr|redispatch|balance|server|check|httpchk|stick|tcpka|allbackups|persist|abortonclose",
    "corosync": r"token|consensus|join|merge|downcheck|_const|knet_p[io]ng|heartbeat|quorum\.(wait|last|auto|allow)",
    "keepalived": (
        r"advert|preempt|garp|track_(script|process)|vrrp_version"
        r"|vrrp_script.*\.(script|interval|timeout|fall|rise|weight)$"
    ),
    "galera": (
        rf"^{PROVIDER}\.(evs|pc|gcs|gcache\.(size|recover)|gmcast\.(peer_timeout|time_wait)|repl\.causal)|\.{PROVIDER}$"
        r"|timeout|keepalive|max_connect|flush_log|sync_binlog|doublewrite"
        r"|wsrep_(sync_wait|causal|retry|dirty|sst_donor_rejects|slave_threads)"
    ),
    "rabbitmq": r"partition|ticktime|heartbeat|timeout|keepalive|queue_type|locator|mnesia|reconciliation|linger",
    "memcached": r"conn|backlog",
}
_OF_OSLO = (
    r"timeout|retr(y|ies)|heartbeat|down_time|(report|probe)_interval|reconnect|failover|recycle|backoff|keepalive"
    r"|sync_wait|quorum|(durable|ha)_queues|auto_delete|fanout|prefetch|queues_ttl|mandatory_flag|wait_for_vif"
    r"|resume_guests|plugging_is_fatal|max_attempts|max_pool_size|max_overflow|cache_time|expiration_time|\.caching$"
    r"|^cache\.(enabled|backend|memcache_servers)$|memcache_(use_advanced_pool|pool_flush)"
)


def governs(key: Key) -> bool:
    return bool(re.search(OF_PLATFORM.get(key.service, _OF_OSLO), f"{key.section}.{key.name}"))
