"""Real oslo.messaging calls, as OpenStack's services make them."""

from __future__ import annotations

import re
import socket
import threading
import time
from collections.abc import Iterable
from pathlib import Path

from halab.api.cloud import Cloud
from halab.api.node import Node
from halab.backend.deployed import Deployed
from halab.components.model.topology import Topology
from halab.components.own.node.merge import merge
from halab.components.services import messaging, openstack
from halab.components.variant import Service
from halab.components.variant.own import OPENSTACK
from halab.components.variant.releases import DEBIAN, RELEASES
from halab.debug import ignoring
from halab.errors import HalabError
from halab.fault.explain.patterns import RPC_CLIENT
from halab.fault.runner import FailedError, Workload
from halab.fault.targets import running
from halab.fault.workloads.messages import brokers, channel
from halab.stack import upgrades
from halab.verify.checks.messaging import SECRET, USER
from halab.verify.context import script

_NAME, _PORT = "halab-rpc-probe", 5699
_SCRIPT, _PROGRAM = Path(__file__).with_suffix(".sh"), Path(__file__).with_name("rpc_agent.py")
#: Seconds for the node to run the script, and between two attempts to start the probe again.
_SCRIPT_TIMEOUT, _RESTART = 60.0, 2.0
_OF_MESSAGING = re.compile(r"oslo_messaging_rabbit\.(?!(hostname|processname)$)|DEFAULT\.(rpc_|conn_pool_|executor_)")


def config(topology: Topology, transport_url: str) -> str:
    """nova's options for oslo.messaging with the user's settings, but with the probe's own account and queues."""
    generated = openstack.ini(
        {
            "DEFAULT": {"transport_url": transport_url, "control_exchange": _NAME},
            "oslo_concurrency": {"lock_path": f"/run/{_NAME}"},
            "oslo_messaging_rabbit": {**messaging.options(topology), "hostname": "halab", "processname": _NAME},
        }
    )
    settings = (
        (setting.key, setting.section, setting.option, setting.value)
        for service in (OPENSTACK, Service.NOVA)
        for setting in topology.stack.settings
        if setting.service == service and _OF_MESSAGING.match(f"{setting.section}.{setting.option}")
    )
    return merge("oslo", generated, settings)


def usual_seconds(topology: Topology, state: Deployed) -> float:
    """What a call takes on a healthy cloud. During an upgrade, the probe may run either release."""
    history = topology.stack.history
    builds = history[-2:] if upgrades.pending(topology, state) else history[-1:]
    return max(RELEASES[build.release].reply_poll for build in builds)


class RpcCalls(Workload):
    """A client and a server with nova's options and settings, on a node that has keystone and is not in `avoid`.

    Both connect to RabbitMQ on `broker` first, so losing that node shows how long a service takes to find another.
    """

    timeout, usual, costly = 2.0, DEBIAN.reply_poll, True
    needs = (Service.RABBITMQ, RPC_CLIENT)

    def __init__(self, broker: Node | None = None, *, avoid: Iterable[Node] = ()) -> None:
        self._broker, self._avoid = broker, {broker, *avoid}
        self._starting, self._started = threading.Lock(), float("-inf")

    def setup(self, cloud: Cloud) -> None:
        self.usual = usual_seconds(cloud.topology, cloud.workspace.resources())
        self._cloud, self._timeout = cloud, self.pace(cloud).timeout
        self._node = min(running(cloud, Service.KEYSTONE), key=lambda node: node in self._avoid)
        login = f"{USER}:{cloud.connection.keys.secrets.value(SECRET)}"
        members = ",".join(f"{login}@{member.ip}:{messaging.PORT}" for member in brokers(cloud, self._broker))
        self._config = config(cloud.topology, f"rabbit://{members}/")
        self._run("stop; start")

    def invoke(self, n: int) -> None:
        try:
            connection = socket.create_connection((self._node.address, _PORT), self._timeout)
        except ConnectionRefusedError:
            self._restart()
            raise FailedError(f"the probe on {self._node} is starting") from None
        with connection, connection.makefile() as replies:
            connection.sendall(f"{n} {self._timeout}\n".encode())
            if (reply := replies.readline().strip()) != str(n):
                raise HalabError(reply or f"the probe on {self._node} ended")

    def teardown(self) -> None:
        with ignoring(HalabError):
            self._run("stop")
        own = [f"{kind}_halab:{_NAME}:{number}" for kind in ("reply", f"{_NAME}_fanout") for number in (1, 2)]
        with channel(self._cloud, brokers(self._cloud, None)[0]) as opened:
            for queue in (_NAME, f"{_NAME}.one", *own):
                opened.queue_delete(queue)
            for exchange in (_NAME, f"{_NAME}_fanout", *own):
                opened.exchange_delete(exchange)

    def _restart(self) -> None:
        """Its node may have been restarted."""
        if time.monotonic() - self._started > _RESTART and self._starting.acquire(blocking=False):
            try:
                self._run("start")
            finally:
                self._starting.release()

    def _run(self, functions: str) -> None:
        values = {"CONFIG": self._config, "PROGRAM": _PROGRAM.read_text(), "ADDRESS": self._node.address}
        text = script(f"{_SCRIPT.read_text()}\n{functions}\n", NAME=_NAME, PORT=str(_PORT), **values)
        self._node.run(text, timeout=_SCRIPT_TIMEOUT)
        self._started = time.monotonic()
