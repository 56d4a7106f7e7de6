"""Runs recipes with stand-ins for a node's programs, which note their calls."""

from __future__ import annotations

import os
import shlex
import socket
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from halab.components.model.topology import Topology
from halab.components.plan import plan
from tests.recipe.stand_in import answering, reserved

PROJECT = Path(__file__).resolve().parents[3]
#: Notes what it was asked, answers with the content of `<name>.out`, fails where there is a `<name>.fails`.
TOOL = """#!/bin/bash
name=${0##*/}
echo "$name $*" >>"$FAKE/asked"
cat "$FAKE/$name.out" 2>/dev/null
[ ! -e "$FAKE/$name.fails" ]
"""
#: The cluster's programs that recipes run on a node.
TOOLS = (
    *("cibadmin", "corosync-cfgtool", "corosync-cmapctl", "crm_attribute", "crm_mon", "crm_node", "crm_resource"),
    *("crm_verify", "crmadmin", "rabbitmqctl", "systemctl"),
)
#: Folders of a node, and the test's in their place.
FOLDERS = {
    **{"/var/lib/halab": "var", "/var/log/halab": "log", "/run/halab": "run"},
    **{"/var/lib/rabbitmq": "rabbitmq", "/etc/corosync": "corosync"},
}


class Witness:
    """The member on which another's leaving is dealt with. `edits`: what its scripts have other than on a real one."""

    def __init__(self, root: Path) -> None:
        self.root = root
        self.edits = {real: str(root / mine) for real, mine in FOLDERS.items()}
        for folder in ("bin", "fake", *FOLDERS.values()):
            (root / folder).mkdir()
        for name in TOOLS:
            (root / "bin" / name).write_text(TOOL)
            (root / "bin" / name).chmod(0o755)

    def answers(self, tool: str, text: str) -> None:
        (self.root / "fake" / f"{tool}.out").write_text(text)

    def fails(self, tool: str) -> None:
        (self.root / "fake" / f"{tool}.fails").touch()

    @property
    def asked(self) -> list[str]:
        path = self.root / "fake" / "asked"
        return path.read_text().splitlines() if path.exists() else []

    def run(self, topology: Topology, step: str, action: str, **values: str) -> subprocess.CompletedProcess[str]:
        """The step's own script, with the node's folders below the test's and `values` in place of its exports."""
        script = "".join(f"export {name}={shlex.quote(value)}\n" for name, value in values.items())
        script += plan(topology).by_name[step].script()
        for real, mine in self.edits.items():
            script = script.replace(real, mine)
        for name, value in values.items():
            lines = [
                f"export {name}={shlex.quote(value)}" if line.startswith(f"export {name}=") else line
                for line in script.split("\n")
            ]
            script = "\n".join(lines)
        environment = {"PATH": f"{self.root}/bin:{os.environ['PATH']}", "FAKE": str(self.root / "fake")}
        command = ["bash", "-s", action]
        return subprocess.run(command, input=script, capture_output=True, text=True, timeout=100, env=environment)


@pytest.fixture
def witness(tmp_path: Path) -> Witness:
    return Witness(tmp_path)


@pytest.fixture
def silent_port() -> Iterator[str]:
    """A port that refuses."""
    with reserved() as port:
        yield str(port)


@pytest.fixture
def amqp_port() -> Iterator[str]:
    """A port that answers as an AMQP broker does."""

    def answer(client: socket.socket) -> None:
        client.recv(8)
        client.sendall(b"\x01\x00\x00")

    with answering(answer) as port:
        yield str(port)


def node(name: str, running: int, online: str = "true") -> str:
    """A line of crm_mon's XML."""
    return f'    <node name="{name}" id="2" online="{online}" resources_running="{running}" type="member"/>\n'
