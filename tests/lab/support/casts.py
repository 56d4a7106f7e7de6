"""oslo.messaging's casts to a server that works more slowly than they come, so that they wait in its queue."""

from __future__ import annotations

import socket
from pathlib import Path

from halab import Cloud, HalabError, Node
from halab.components.services import messaging
from halab.fault import Workload
from halab.fault.workloads import rpc
from halab.fault.workloads.messages import brokers
from halab.verify.checks.messaging import SECRET, USER
from halab.verify.context import script

_NAME, _PORT = "halab-rpc-probe", 5698
_AGENT = Path(__file__).with_name("cast_agent.py")


class Casts(Workload):
    """Both ends run on `node`, and begin on the RabbitMQ of `broker`. The final read has the numbers that arrived."""

    interval, fast_interval, timeout, probe = 0.1, None, 2.0, False

    def __init__(self, node: Node, broker: Node) -> None:
        self._node, self._broker = node, broker

    def setup(self, cloud: Cloud) -> None:
        login = f"{USER}:{cloud.connection.keys.secrets.value(SECRET)}"
        members = ",".join(f"{login}@{member.ip}:{messaging.PORT}" for member in brokers(cloud, self._broker))
        self._config = rpc.config(cloud.topology, f"rabbit://{members}/")
        self._run("stop; start; until ss -Htln sport = :$PORT | grep -q .; do sleep 0.2; done")

    def invoke(self, n: int) -> int:
        if (reply := self._ask(str(n), self.timeout)) != "confirmed":
            raise HalabError(reply)
        return n

    def final_read(self) -> list[int]:
        return list(map(int, self._ask("drain", 300).split()))

    def teardown(self) -> None:
        self._run("stop")

    def _ask(self, line: str, timeout: float) -> str:
        with socket.create_connection((self._node.address, _PORT), timeout) as connection:
            connection.sendall(f"{line}\n".encode())
            with connection.makefile() as replies:
                return replies.readline().strip()

    def _run(self, functions: str) -> None:
        values = {"CONFIG": self._config, "PROGRAM": _AGENT.read_text(), "ADDRESS": self._node.address}
        shell = Path(rpc.__file__).with_suffix(".sh").read_text()
        self._node.run(script(f"{shell}\n{functions}\n", NAME=_NAME, PORT=str(_PORT), **values), timeout=120)
