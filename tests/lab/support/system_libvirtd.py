"""A small cloud on a libvirtd that stands for the system's."""

from __future__ import annotations

import subprocess
from pathlib import Path

from halab.components.model.topology import derive
from halab.components.variant import load
from tests.lab.trial import LIMIT, ROOT, Trial

FILE = "stacks/Pulumi.bare.yaml"


class SystemTrial(Trial):
    """On a libvirtd that halab finds by itself. `host`: the folder that has what this libvirtd keeps."""

    def __init__(self, folder: Path, inside: tuple[str, ...], stack: str) -> None:
        super().__init__(folder, stack.replace("uri: embedded, ", ""), inside)
        self.host = folder / "host"
        self.nodes = [node.name for node in derive(load(self.project, "bare")).nodes]

    @property
    def uri(self) -> str:
        return "qemu:///system"

    @property
    def pool(self) -> Path:
        return self.host / "var/lib/libvirt/images/halab-bare"

    def halab(self, *arguments: str, code: int = 0) -> str:
        """What a command says that is not told which stack it is about."""
        command = [*self.inside, str(ROOT / "halab"), *arguments]
        done = subprocess.run(command, env=self.environment, capture_output=True, text=True, timeout=LIMIT)
        assert done.returncode == code, done.stdout + done.stderr
        return done.stdout + done.stderr

    def define(self, xml: str, what: str = "define") -> None:
        file = self.state.parent / "foreign.xml"
        file.write_text(xml)
        self.virsh(what, str(file))

    def kept(self) -> tuple[list[str], ...]:
        """The names of all VMs, networks and pools that libvirt has."""
        return tuple(sorted(self.virsh(kind, "--all", "--name").split()) for kind in ("list", "net-list", "pool-list"))

    def programs(self) -> set[str]:
        """The names of all processes of its host."""
        command = [*self.inside, "sh", "-c", "cat /proc/[0-9]*/comm"]
        return set(subprocess.run(command, capture_output=True, text=True, check=False).stdout.split())

    def ids(self) -> dict[str, str]:
        """Each VM's number, of which a VM that was switched off and on has another."""
        return {name: self.virsh("domid", f"halab-bare-{name}").strip() for name in self.nodes}

    def wait_for_sshd(self, node: str) -> None:
        ip = derive(load(self.project, "bare")).node(node).ip
        until = f"until (exec 3<>/dev/tcp/{ip}/22 && read -r -t 10 <&3) 2>/dev/null; do sleep 1; done"
        subprocess.run([*self.inside, "bash", "-c", until], check=True, timeout=LIMIT)

    def ssh(self, node: str, command: str) -> subprocess.CompletedProcess[str]:
        line = [*self.inside, str(ROOT / "halab"), "ssh", "--stack", "bare", node, "--", command]
        return subprocess.run(line, env=self.environment, capture_output=True, text=True, timeout=LIMIT)
