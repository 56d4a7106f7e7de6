"""HAProxy settings as deployers write them, and the proxies that result."""

from __future__ import annotations

from halab.components.own.node.haproxy import sections
from tests.pure.support.own_settings import having, merged

HEADER = "set-header X-Forwarded-Port %[dst_port]"
RATE_LIMIT = (
    "{stick-table: type ip size 1k expire 1m store http_req_cnt, http-request track-sc0: src,"
    " http-request deny: if limited, acl limited: sc_http_req_cnt(0) gt 2}"
)


def proxies(settings: str, stack: str = "collapsed", node: str = "controller-1") -> dict[str, list[str]]:
    return sections("".join(merged(having(f"{{haproxy: {settings}}}", stack), node).values()).splitlines())
