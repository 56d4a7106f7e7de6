"""HAProxy: one proxy per service, from what the services say of themselves; TLS of the APIs ends here."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path

from halab.components.model.secrets import ENDPOINT_PEM
from halab.components.model.topology import Node, Topology
from halab.components.recipes.parts import UNIT_AGENT, Listener, Operation, Resource, ServicePart
from halab.components.recipes.recipe import File, Recipe
from halab.components.recipes.steps import Step, configured, starts
from halab.components.services import (
    openstack,
)
from halab.components.services.registry import declared
from halab.components.variant import Service
from halab.components.variant.service import api_of
from halab.components.variant.timers import Timing

RECIPE = Recipe(Path(__file__).with_name("haproxy.sh"))
CERTIFICATE = "/etc/haproxy/endpoint.pem"
#: Proxies whose backends enter when they are up, each kind in a file of its own beside haproxy.cfg.
ENTERED = "/etc/haproxy/entered"
_ENTRIES = {"haproxy.enter": "apis.cfg", "haproxy.enter-later": "later.cfg"}
#: Where HAProxy answers for itself, to the cluster manager on its node.
HEALTH_ADDRESS, HEALTH_PORT = "127.0.0.1", 8404
HEALTH = f"""listen health
    bind {HEALTH_ADDRESS}:{HEALTH_PORT}
    mode http
    http-request return status 200
"""
_CHECK = Path(__file__).parent / "files" / "haproxy_check.sh"
CHECK_PATH = "/usr/local/lib/halab/haproxy_check"
#: The command that fails when this node's HAProxy does not answer.
CHECK = f"{CHECK_PATH} {HEALTH_ADDRESS} {HEALTH_PORT}"
#: Holds the seconds for which that command waits. As its argument, a change would make Pacemaker restart every HAProxy.
_HUNG_AFTER = "/etc/halab/haproxy-hung-after"
#: A worker that hangs would keep its VIPs dead for systemd's default of 90 s more. A busy node must not look hung.
_DROP_IN = "[Service]\nTimeoutStopSec=1\nCPUWeight=1000\n"
#: Bytes of a request's body that fit into HAProxy's buffer beside its headers.
_BUFFERED = 8192
_HEAD = """global
    log /dev/log local0 notice
    user haproxy
    group haproxy
    maxconn 2000
    nbthread 1
    localpeer local
    stats socket /run/haproxy/admin.sock mode 600 level admin
    ssl-default-bind-options ssl-min-ver TLSv1.2 no-tls-tickets

defaults
    log global
    mode tcp
    option dontlognull
    option redispatch 1
    # Keepalive ends a request to a node that has lost power; the interval is the kernel's (machine.sh).
    option srvtcpka
    srvtcpka-cnt 3
    retries 3
    timeout connect {connect}
    timeout queue 5m
    timeout client 15m
    timeout server 15m
    timeout http-request 1m
    timeout check {check}

# At a reload the old process tells the new one here which database takes the writes.
peers reload
    peer local 127.0.0.1:8405
"""


def listeners(topology: Topology) -> tuple[Listener, ...]:
    """The listeners of the services that the stack has, in the order of the VIPs' addresses."""
    own = [
        make(topology)
        for part in declared(ServicePart)
        if topology.running(part.service)
        for make in (part.listener, part.beside)
        if make is not None
    ]
    brought = [service for service in topology.stack.brought if topology.running(service)]
    return (*own, *(openstack.listener(topology, api_of(service)) for service in brought))


def _proxy(topology: Topology, listener: Listener) -> str:
    vip = topology.vip(listener.service)
    tls = f" ssl crt {CERTIFICATE} alpn http/1.1" if listener.tls else ""
    # Only a transparent socket can still send its answer, or a reset, after the VIP has left this node.
    bind = f"    bind {vip.ip}:{listener.port} transparent{tls}"
    if listener.single:
        # Keepalive is off while an answer is unacknowledged, and the acknowledgement goes to the VIP's new owner.
        bind += " tcp-ut 20s"
    lines = [f"listen {listener.proxy}", bind, f"    mode {listener.mode}"]
    lines += _single(topology, listener) if listener.single else _balanced(topology, listener)
    return "\n".join(lines) + "\n"


def _balanced(topology: Topology, listener: Listener) -> Iterator[str]:
    yield "    balance roundrobin"
    if listener.mode == "http":
        yield from ("    option forwardfor", "    http-request set-header X-Forwarded-Proto https")
        # After an outage, requests whose clients have given up would delay the new requests.
        yield "    option abortonclose"
        # A screen on which nothing happens.
        yield "    timeout tunnel 90m"
        if topology.timing.proxy.repeats:
            yield from _repeats(listener)
    nodes = topology.running(listener.service)
    options = "rise 2" + (f" maxconn {listener.at_once}" if listener.at_once else "")
    yield from _servers(topology, listener, nodes, options)
    if listener.at_once:
        yield from _transfers(listener, nodes)


def _repeats(listener: Listener) -> Iterator[str]:
    """An API that loses its database connection answers 500 or nothing. A write may have been committed anyway."""
    yield "    retry-on conn-failure empty-response 500"
    login = " || METH_POST { path /v3/auth/tokens }" if listener.service is Service.KEYSTONE else ""
    yield f"    http-request disable-l7-retry unless METH_GET{login}"


def _transfers(listener: Listener, nodes: Iterable[Node]) -> Iterator[str]:
    """Keep slow clients from taking all threads of an API.

    A small body arrives whole before its request takes a thread. Large bodies and downloads have a backend and threads
    of their own.
    """
    api = api_of(listener.service)
    yield f"    acl transfer req.hdr_val(content-length) gt {_BUFFERED}"
    yield "    acl transfer req.hdr(transfer-encoding) -m found"
    if api.downloads:
        yield f"    acl transfer path_reg {api.downloads}"
    yield "    http-request wait-for-body time 1m if !transfer"
    yield f"    use_backend {listener.proxy}-transfers if transfer"
    yield from (f"\nbackend {listener.proxy}-transfers", "    mode http", "    balance leastconn")
    for node in nodes:
        tracked = f"track {listener.proxy}/{node.name} maxconn {api.transfers}"
        yield f"    server {node.name} {node.ip}:{listener.backend_port} {tracked}"


def _single(topology: Topology, listener: Listener) -> Iterator[str]:
    """All clients stay with one writer, and none stays with a writer that is down.

    HAProxy 3.0 leaves a client waiting for ever if it shuts a session down that is still connecting. So the sessions
    that it shuts down go to a local relay for each member, which connects at once.
    """
    relays = {node: f"{listener.proxy}-{node.name}" for node in topology.running(listener.service)}
    # A database client may sleep for long between two statements. One that is gone must not keep its locks so long.
    patient = ("    timeout client 90m", "    timeout server 90m", "    option tcpka")
    yield from (*patient, "    stick-table type ip size 1 peers reload", "    stick on dst")
    # A client whose VIP has moved away cannot close its session, which may hold locks.
    yield "    clitcpka-cnt 3"
    # After a reload the table is empty until the old process has handed it over.
    yield "    tcp-request inspect-delay 500ms"
    yield "    tcp-request content accept if { table_cnt gt 0 } || { uptime gt 1 } || WAIT_END"
    yield "    default-server on-marked-down shutdown-sessions"
    for index, (node, relay) in enumerate(relays.items()):
        yield f"    server {node.name} abns@{relay} track {relay}/{node.name}{' backup' if index else ''}"
    for node, relay in relays.items():
        yield from (f"\nlisten {relay}", f"    bind abns@{relay}", *patient)
        # A member that is gone closes nothing.
        yield from ("    timeout server-fin 1s", f"    retries {topology.timing.proxy.relay_retries}")
        yield from _servers(topology, listener, (node,), "rise 1")


def _servers(topology: Topology, listener: Listener, nodes: Iterable[Node], options: str) -> Iterator[str]:
    yield "    option httpchk"
    yield f"    http-check send meth GET uri {listener.check}"
    yield "    http-check expect status 200"
    proxy = topology.timing.proxy
    interval = _duration(1000 * topology.timing.haproxy_check // (proxy.database_checks if listener.single else 1))
    # Nobody takes over from the only backend: while it is slow its clients wait, and are not refused.
    fall, retry = (proxy.fall, proxy.retry) if len(topology.running(listener.service)) > 1 else (20, 1000)
    sooner = f" fastinter {_duration(retry)} downinter 1s" if retry else ""
    observed = " observe layer4 error-limit 1 on-error fastinter" if proxy.observes else ""
    yield f"    default-server port {listener.check_port} inter {interval}{sooner} fall {fall}{observed} {options}"
    for node in nodes:
        yield f"    server {node.name} {node.ip}:{listener.backend_port} check"


def _duration(milliseconds: int) -> str:
    return f"{milliseconds}ms" if milliseconds % 1000 else f"{milliseconds // 1000}s"


def exclusion(timing: Timing) -> float:
    """Seconds, at most, until HAProxy excludes a backend that answers its checks with an error."""
    return timing.haproxy_check + (timing.proxy.fall - 1) * (timing.proxy.retry or 1000 * timing.haproxy_check) / 1000


def config(topology: Topology) -> str:
    """haproxy.cfg, the same on every node; every proxy is named after its service."""
    here = (one for one in listeners(topology) if one not in _self_registering(topology))
    head = _HEAD.format(connect=_duration(topology.timing.proxy.connect), check=_duration(topology.timing.proxy.answer))
    return "\n".join([head, HEALTH, *(_proxy(topology, listener) for listener in here)])


def _self_registering(topology: Topology) -> tuple[Listener, ...]:
    return tuple(
        one for one in listeners(topology) if one.mode == "http" and openstack.registers_itself(topology, one.service)
    )


def _enter(topology: Topology, ready: Step, env: Mapping[str, str]) -> Iterator[Step]:
    """`enter@N` and `enter-later@N`, as far as there is something to take in."""
    dynamic = _self_registering(topology)
    for entry, name in _ENTRIES.items():
        entering = [one for one in dynamic if openstack.entry(one.service) == entry]
        services = {openstack.started_by(one.service) for one in entering}
        up = {f"{service}.start@{node.name}" for service in services for node in topology.running(service)}
        text = "\n".join(_proxy(topology, listener) for listener in entering)
        for node in topology.running(Service.HAPROXY) if entering else ():
            yield Step(
                name=f"{entry}@{node.name}",
                node=node.name,
                recipe=RECIPE,
                action="enter",
                env=env,
                files=(File(f"{ENTERED}/{name}", text, "root", "haproxy", 0o640),),
                after=frozenset({ready.name, *up}),
            )


def _first_writer(topology: Topology, after: frozenset[str]) -> Iterator[Step]:
    """`writer@N`, if a setting takes the database's stickiness away.

    A new cloud's first sessions would go to the member whose checks happen to succeed first, and stay there.
    """
    removed = (setting for setting in topology.stack.settings if setting.value in (False, []))
    if not any(setting.key.startswith("settings.haproxy.listen galera.stick") for setting in removed):
        return
    (listener,) = (one for one in listeners(topology) if one.service is Service.GALERA)
    first = topology.running(Service.GALERA)[0]
    env = {
        "SERVER": f"{listener.proxy}-{first.name}/{first.name}",
        "CHECK": f"http://{first.ip}:{listener.check_port}{listener.check}",
    }
    for node in topology.running(Service.HAPROXY):
        yield Step(f"haproxy.writer@{node.name}", node=node.name, recipe=RECIPE, action="writer", env=env, after=after)


def steps(topology: Topology) -> tuple[Step, ...]:
    nodes = topology.running(Service.HAPROXY)
    managed = topology.managed(Service.HAPROXY)
    files: tuple[File, ...] = (
        File("/etc/haproxy/haproxy.cfg", config(topology), "root", "haproxy", 0o640),
        File("/etc/sysctl.d/60-halab-haproxy.conf", "net.ipv4.ip_nonlocal_bind = 1\n"),
        File(CHECK_PATH, _CHECK.read_text(), mode=0o755),
        File("/etc/systemd/system/haproxy.service.d/halab.conf", _DROP_IN),
        File(_HUNG_AFTER, str(topology.timing.haproxy_hung)),
    )
    env = {"CERTIFICATE": CERTIFICATE, "ENTERED": ENTERED}
    dynamic = _self_registering(topology)
    if dynamic:
        files += (File("/etc/default/haproxy", f'EXTRAOPTS="-S /run/haproxy-master.sock -f {ENTERED}"\n'),)
    # The certificate comes as a secret, whose change alone runs nothing again.
    certified = " ".join(map(str, topology.certified))
    configure = tuple(
        configured(
            RECIPE,
            node.name,
            env={**env, "CERTIFIED": certified},
            files=files,
            secrets=frozenset({ENDPOINT_PEM}),
        )
        for node in nodes
    )
    start = () if managed else starts(RECIPE, configure)
    waits = {"pacemaker.ready"} if managed else {step.name for step in start}
    if topology.running(Service.KEEPALIVED):
        waits.add("keepalived.ready")
    writers = tuple(_first_writer(topology, frozenset({*waits, "database.ready"})))
    waits |= {step.name for step in writers}
    ready = Step(
        name="haproxy.ready",
        node=nodes[0].name,
        recipe=RECIPE,
        action="ready",
        env={
            "FRONTS": " ".join(
                f"{topology.vip(one.service).ip}/{one.port}" for one in listeners(topology) if one not in dynamic
            )
        },
        after=frozenset(waits),
        timeout=900,
    )
    return (*configure, *start, *writers, ready, *_enter(topology, ready, env))


def resource(topology: Topology) -> Resource:
    monitor = Operation("monitor", topology.timing.monitors.haproxy, 60)
    operations = (Operation("start", timeout=300), Operation("stop", timeout=120), monitor)
    unit = {"unit": "haproxy.service", "check": CHECK}
    return Resource(Service.HAPROXY, UNIT_AGENT, operations, unit, meta={"interleave": "true"})


PART = ServicePart(Service.HAPROXY, steps, resource)
