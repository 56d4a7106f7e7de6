"""Runs HAProxy, with a proxy for each `Listener` that a service declares. HAProxy terminates the APIs' TLS."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path

from halab.components.model.secrets import ENDPOINT_PEM
from halab.components.model.topology import Node, Topology
from halab.components.recipes.parts import UNIT_AGENT, Listener, Operation, Resource, ServicePart
from halab.components.recipes.recipe import File, Recipe
from halab.components.recipes.steps import Step, configured, starts
from halab.components.services import openstack
from halab.components.services.registry import declared
from halab.components.variant import Service
from halab.components.variant.service import api_of
from halab.components.variant.timers import Timing

RECIPE = Recipe(Path(__file__).with_name("haproxy.sh"))
CERTIFICATE = "/etc/haproxy/endpoint.pem"
#: This folder holds the proxies that are added only once their backends are up.
ENTERED = "/etc/haproxy/entered"
#: Each of the two steps that add such proxies writes a file of its own.
_ENTRIES = {"haproxy.enter": "apis.cfg", "haproxy.enter-later": "later.cfg"}
#: The node's cluster manager asks at this address whether HAProxy itself still answers.
HEALTH_ADDRESS = "127.0.0.1"
HEALTH_PORT = 8404
HEALTH = f"""listen health
    bind {HEALTH_ADDRESS}:{HEALTH_PORT}
    mode http
    http-request return status 200
"""
_CHECK = Path(__file__).parent / "files" / "haproxy_check.sh"
CHECK_PATH = "/usr/local/lib/halab/haproxy_check"
#: The command that fails when this node's HAProxy does not answer.
CHECK = f"{CHECK_PATH} {HEALTH_ADDRESS} {HEALTH_PORT}"
#: This file holds the seconds for which the check waits. They are not an argument of the check, because Pacemaker would
#: restart every HAProxy when that changes.
_HUNG_AFTER = "/etc/halab/haproxy-hung-after"
#: The stop timeout is short, because a hung worker would keep its VIPs dead for systemd's default of 90 s more. The CPU
#: weight is high, so that HAProxy does not look hung on a busy node.
_DROP_IN = "[Service]\nTimeoutStopSec=1\nCPUWeight=1000\n"
#: This many bytes of a request's body fit into HAProxy's buffer beside the headers.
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
    found: list[Listener] = []
    for part in declared(ServicePart):
        if topology.running(part.service):
            found += [make(topology) for make in (part.listener, part.beside) if make is not None]
    for service in topology.stack.brought:
        if topology.running(service):
            found.append(openstack.listener(topology, api_of(service)))
    return tuple(found)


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
        # The console of an instance can be idle for a long time.
        yield "    timeout tunnel 90m"
        if topology.timing.proxy.repeats:
            yield from _repeats(listener)
    nodes = topology.running(listener.service)
    options = "rise 2"
    if listener.at_once:
        options += f" maxconn {listener.at_once}"
    yield from _servers(topology, listener, nodes, options)
    if listener.at_once:
        yield from _transfers(listener, nodes)


def _repeats(listener: Listener) -> Iterator[str]:
    """The lines that retry a failed read or login on another backend.

    An API that loses its database connection answers 500 or nothing. Writes are not retried, because they may have been
    committed anyway.
    """
    yield "    retry-on conn-failure empty-response 500"
    login = " || METH_POST { path /v3/auth/tokens }" if listener.service is Service.KEYSTONE else ""
    yield f"    http-request disable-l7-retry unless METH_GET{login}"


def _transfers(listener: Listener, nodes: Iterable[Node]) -> Iterator[str]:
    """The lines that keep slow clients from taking all threads of an API.

    HAProxy receives a small body completely before the request takes a thread. Large bodies and downloads have a
    backend and threads of their own.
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
    """The lines that keep all database clients on one member, and disconnect them when that member is down.

    HAProxy 3.0 leaves a client waiting for ever if it shuts down a session that is still connecting. So the sessions go
    through a local relay for each member, which accepts a connection at once.
    """
    relays = {node: f"{listener.proxy}-{node.name}" for node in topology.running(listener.service)}
    # A database client may be idle for long between two statements. TCP keepalive finds a client that is gone, which
    # must not keep its locks for so long.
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
        # A member that is gone never closes its side of the connection.
        yield from ("    timeout server-fin 1s", f"    retries {topology.timing.proxy.relay_retries}")
        yield from _servers(topology, listener, (node,), "rise 1")


def _servers(topology: Topology, listener: Listener, nodes: Iterable[Node], options: str) -> Iterator[str]:
    yield "    option httpchk"
    yield f"    http-check send meth GET uri {listener.check}"
    yield "    http-check expect status 200"
    proxy = topology.timing.proxy
    interval = _duration(1000 * topology.timing.haproxy_check // (proxy.database_checks if listener.single else 1))
    if len(topology.running(listener.service)) > 1:
        fall = proxy.fall
        retry = proxy.retry
    else:
        # No other backend can take over, so clients should wait for a slow one instead of being refused.
        fall = 20
        retry = 1000
    sooner = f" fastinter {_duration(retry)} downinter 1s" if retry else ""
    observed = " observe layer4 error-limit 1 on-error fastinter" if proxy.observes else ""
    yield f"    default-server port {listener.check_port} inter {interval}{sooner} fall {fall}{observed} {options}"
    for node in nodes:
        yield f"    server {node.name} {node.ip}:{listener.backend_port} check"


def _duration(milliseconds: int) -> str:
    return f"{milliseconds}ms" if milliseconds % 1000 else f"{milliseconds // 1000}s"


def exclusion(timing: Timing) -> float:
    """The most seconds that HAProxy takes to exclude a backend which answers its checks with an error."""
    retry_milliseconds = timing.proxy.retry or 1000 * timing.haproxy_check
    return timing.haproxy_check + (timing.proxy.fall - 1) * retry_milliseconds / 1000


def config(topology: Topology) -> str:
    """The text of haproxy.cfg, which is the same on every node. Each proxy is named after its service."""
    head = _HEAD.format(connect=_duration(topology.timing.proxy.connect), check=_duration(topology.timing.proxy.answer))
    return "\n".join([head, HEALTH, *(_proxy(topology, listener) for listener in _static(topology))])


def _self_registering(topology: Topology) -> tuple[Listener, ...]:
    """The listeners whose proxies are added only once their backends are up."""
    http = (listener for listener in listeners(topology) if listener.mode == "http")
    return tuple(listener for listener in http if openstack.registers_itself(topology, listener.service))


def _static(topology: Topology) -> tuple[Listener, ...]:
    """The listeners whose proxies are in haproxy.cfg from the start."""
    added_later = _self_registering(topology)
    return tuple(listener for listener in listeners(topology) if listener not in added_later)


def _enter(topology: Topology, ready: Step, env: Mapping[str, str]) -> Iterator[Step]:
    """The steps that add proxies to each running HAProxy after the services behind them have started."""
    dynamic = _self_registering(topology)
    for entry, name in _ENTRIES.items():
        entering = [listener for listener in dynamic if openstack.entry(listener.service) == entry]
        if not entering:
            continue
        services = {openstack.started_by(listener.service) for listener in entering}
        up = {f"{service}.start@{node.name}" for service in services for node in topology.running(service)}
        text = "\n".join(_proxy(topology, listener) for listener in entering)
        for node in topology.running(Service.HAPROXY):
            yield Step(
                name=f"{entry}@{node.name}",
                node=node.name,
                recipe=RECIPE,
                action="enter",
                env=env,
                files=(File(f"{ENTERED}/{name}", text, group="haproxy", mode=0o640),),
                after=frozenset({ready.name, *up}),
            )


def _first_writer(topology: Topology, after: frozenset[str]) -> Iterator[Step]:
    """The steps that point each HAProxy at the first database member, if the stack's settings remove the stickiness.

    Without them, a new cloud's first sessions would go to the member whose checks happen to succeed first, and stay
    there.
    """
    removed = (setting for setting in topology.stack.settings if setting.value in (False, []))
    if not any(setting.key.startswith("settings.haproxy.listen galera.stick") for setting in removed):
        return
    (listener,) = (candidate for candidate in listeners(topology) if candidate.service is Service.GALERA)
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
        File("/etc/haproxy/haproxy.cfg", config(topology), group="haproxy", mode=0o640),
        File("/etc/sysctl.d/60-halab-haproxy.conf", "net.ipv4.ip_nonlocal_bind = 1\n"),
        File(CHECK_PATH, _CHECK.read_text(), mode=0o755),
        File("/etc/systemd/system/haproxy.service.d/halab.conf", _DROP_IN),
        File(_HUNG_AFTER, str(topology.timing.haproxy_hung)),
    )
    env = {"CERTIFICATE": CERTIFICATE, "ENTERED": ENTERED}
    if _self_registering(topology):
        files += (File("/etc/default/haproxy", f'EXTRAOPTS="-S /run/haproxy-master.sock -f {ENTERED}"\n'),)
    # A changed secret runs no step again. The certificate is a secret, so its addresses are passed as a variable too.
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
    fronts = (f"{topology.vip(listener.service).ip}/{listener.port}" for listener in _static(topology))
    ready = Step(
        name="haproxy.ready",
        node=nodes[0].name,
        recipe=RECIPE,
        action="ready",
        env={"FRONTS": " ".join(fronts)},
        after=frozenset(waits),
        timeout=900,
    )
    return (*configure, *start, *writers, ready, *_enter(topology, ready, env))


def resource(topology: Topology) -> Resource:
    return Resource(
        service=Service.HAPROXY,
        agent=UNIT_AGENT,
        operations=(
            Operation("start", timeout=300),
            Operation("stop", timeout=120),
            Operation("monitor", interval=topology.timing.monitors.haproxy, timeout=60),
        ),
        parameters={"unit": "haproxy.service", "check": CHECK},
        meta={"interleave": "true"},
    )


PART = ServicePart(Service.HAPROXY, steps, resource)
