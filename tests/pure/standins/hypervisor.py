"""A cloud for scenarios: the real handle and nodes, on a hypervisor and an SSH that only take notes."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable
from contextlib import nullcontext
from dataclasses import replace
from itertools import count
from pathlib import Path
from types import SimpleNamespace
from typing import Any

from halab import Cloud
from halab.backend.kinds import NodeKind
from halab.backend.power import PowerState
from halab.components.model.topology import Topology
from halab.components.variant import Service
from halab.stack.connection.remote import ScriptResult
from halab.stack.workspace import Workspace


class Hypervisor:
    """Stands in for a connection, its `power` and its `remote`. `done` has a line for each change.

    Every VIP is on the first node that may hold it, the second database member is the writer, and the last compute is
    the busiest. `answer` may replace what a script prints.
    """

    wait, inside, kind = staticmethod(asyncio.run), nullcontext, NodeKind.KVM

    def __init__(self, workspace: Workspace) -> None:
        self.workspace, self.topology, self.power, self.remote = workspace, workspace.topology, self, self
        self._ids, self.done = map(str, count(1)), list[str]()
        self.nodes = {node.name: PowerState(next(self._ids), "running") for node in self.topology.nodes}
        self.shares: list[tuple[str, bool]] = []
        self.answer: Callable[[str, str], str | None] = lambda node, script: None

    def vms(self) -> dict[str, PowerState]:
        return dict(self.nodes)

    def off(self, node: str) -> None:
        self._change("off", node, PowerState("", "shut off"))

    def on(self, node: str) -> None:
        self._change("on", node, PowerState(next(self._ids), "running"))

    def pause(self, node: str) -> None:
        self._change("pause", node, replace(self.nodes[node], state="paused"))

    def resume(self, node: str) -> None:
        self._change("resume", node, replace(self.nodes[node], state="running"))

    def set_link(self, node: str, *, up: bool) -> None:
        self._change("link up" if up else "link down", node, self.nodes[node])

    def set_share(self, node: str, *, whole: bool) -> None:
        self.shares.append((node, whole))

    def port(self, node: str) -> str:
        return f"port-{node}"

    def fence(self, node: str) -> None:
        self.nodes[node] = PowerState(next(self._ids), "running")

    def _change(self, what: str, node: str, state: PowerState) -> None:
        self.done.append(f"{what} {node}")
        self.nodes[node] = state

    async def execute(self, node: str, script: str, **_: object) -> ScriptResult:
        topology = self.topology
        if (text := self.answer(node, script)) is not None:
            return ScriptResult(0, text, "")
        if "FORWARDER=" in script:
            text = str(time.time()) if script.endswith("clock\n") else "complete yes\n"
        elif script.endswith("\nfencing_action"):
            text = ""
        elif "ip -o -4 address" in script:
            text = "".join(f" {vip.ip}/24" for vip in topology.vips if vip.nodes[0] == node)
        elif "show stat" in script:
            text = f"# pxname,svname,scur,status,act\ngalera,{topology.running(Service.GALERA)[1].name},3,UP,0\n"
        elif "dc_lookup" in script:
            text = node
        elif "pgrep -c" in script:
            text = str(int(node == topology.running(Service.COMPUTE)[-1].name))
        elif "grep ^replicaof" in script:
            text = "" if node == topology.running(Service.REDIS)[0].name else "replicaof 192.0.2.1 6379"
        elif "boot_id" in script:
            text = "boot a\nclock 1\n"
        elif "--state=activating" not in script:
            self.done.append(f"{node}: {script.splitlines()[-1]}")
        return ScriptResult(0, text or "", "")


class StandIn(Cloud):
    """`troubles` gives what each health check finds."""

    def __init__(self, topology: Topology, state: Path) -> None:
        super().__init__(Workspace(state, topology, state))
        self._workspace.paths.keys.mkdir(parents=True, exist_ok=True)
        self.hypervisor = Hypervisor(self._workspace)
        self.troubles: Callable[[], tuple[str, ...]] = tuple

    def _connect(self) -> Any:
        return self.hypervisor

    def status(self, *, gently: bool = False) -> Any:
        troubles = self.troubles()
        nodes = [SimpleNamespace(name=name, problem="") for name in self.hypervisor.nodes]
        return SimpleNamespace(healthy=not troubles, troubles=troubles, nodes=nodes, only_busy=False, reason=None)

    def wait_healthy(self, timeout: float = 0) -> None: ...

    def recover(self, **_: object) -> Any:
        self.hypervisor.done.append("recover")
        return SimpleNamespace(ok=True)
