"""A real cloud for a test, in a state folder and a project of its own: the user's stacks stay as they are."""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pytest
import yaml

from halab import children
from halab.embedded.hypervisor import Hypervisor, container, state_folder
from halab.host.capacity import existing
from halab.host.waiting import wait_for
from halab.image import cache_root
from halab.stack.workspace import Workspace
from tests.lab.trial import hand_on
from tests.released import missing_keys

ROOT = Path(__file__).parents[2]
#: Seconds for one command.
LIMIT = 1500


@dataclass(frozen=True)
class Cloud:
    stack: str
    folder: Path
    settings: Mapping[str, str] = field(default_factory=dict)

    @property
    def workspace(self) -> Workspace:
        return Workspace.standing(self.folder / "p", self.stack, self.folder / "s")

    @property
    def hypervisor(self) -> Hypervisor:
        return Hypervisor(self.stack, self.folder / "s")

    @property
    def environment(self) -> dict[str, str]:
        folders = {"HALAB_STATE": str(self.folder / "s"), "HALAB_PROJECT": str(self.folder / "p")}
        return {**os.environ, **folders, "HALAB_STACK": self.stack, **self.settings}

    def run(self, *arguments: str, code: int = 0) -> str:
        """What a command prints; of one that is to fail, its errors too. All it said is shown if it ends otherwise."""
        began, command = time.monotonic(), [str(ROOT / "halab"), *arguments]
        done = children.ask(command, env=self.environment, timeout=LIMIT)
        if arguments[0] != "ssh":
            print(f"[lab] {self.stack}: {' '.join(arguments)}: {time.monotonic() - began:.1f} s", flush=True)
        assert done.returncode == code, f"{done.stderr[-6000:]}\n{done.stdout[-6000:]}"
        return done.stdout + (done.stderr if code else "")

    def json(self, *arguments: str) -> Any:
        document = json.loads(self.run(*arguments, "--json"))
        command = " ".join(arguments[: 2 if arguments[0] in ("fault", "snapshot") else 1])
        assert missing_keys(command + " A B" * ("results" in document), document) == set()
        return document

    def watch(self, *arguments: str) -> Any:
        """What clients notice of another command."""
        return json.loads(self.run("fault", "watch", "--json", "--limit", "900", "--", str(ROOT / "halab"), *arguments))

    def openstack(self, line: str, code: int = 0) -> str:
        return self.run("env", "--", "openstack", *line.split(), code=code).strip()

    def ssh(self, node: str, command: str) -> str:
        return self.run("ssh", node, "--", command).strip()

    @contextmanager
    def undone(self, node: str, damage: str, repair: str) -> Iterator[None]:
        try:
            self.ssh(node, damage)
            yield
        finally:
            self.ssh(node, repair)

    def becomes_healthy(self) -> None:
        wait_for(
            lambda: children.ask([ROOT / "halab", "status"], env=self.environment).returncode == 0, 300, interval=1
        )
        self.run("status")

    def token(self) -> None:
        """Returns when keystone has given a token through its VIP."""
        command = [sys.executable, "-m", "halab.bench.token", self.stack, "120"]
        subprocess.run(command, env=self.environment | children.modules(), check=True, timeout=LIMIT)

    def containers(self) -> dict[str, int]:
        """Node to the id of its first process."""
        prefix = f"container:{self.workspace.topology.prefix}-"
        found = [process for process in self.hypervisor.processes() if process.role.startswith(prefix)]
        assert len({process.role for process in found}) == len(found), "a node runs twice"
        return {process.role.removeprefix(prefix): process.pid for process in found}

    def down(self) -> None:
        """Take it down, and look for what it had."""
        workspace, had = self.workspace, [process.pid for process in self.hypervisor.processes()]
        assert self.json("down")["left"] == []
        assert not workspace.paths.root.exists()
        assert not workspace.checkpoint.exists()
        assert [pid for pid in had if os.path.exists(f"/proc/{pid}/exe")] == []
        groups = (f"{below}machine/lxc-{pid}-*" for pid in had for below in ("", "*/"))
        assert [group for pattern in groups for group in Path("/sys/fs/cgroup").glob(pattern)] == []


@contextmanager
def described(stack: str, text: str, domain_type: str | None = "lxc") -> Iterator[Cloud]:
    """The stack of that file, not up yet; it is down afterwards. With no `domain_type`, the file decides."""
    if os.geteuid() != 0:
        pytest.skip("the embedded hypervisor needs root")
    if domain_type != "qemu" and (lacking := container.lacking(existing(cache_root()), Path("/var/tmp"))):
        pytest.skip(f"no containers here: {lacking}")
    with tempfile.TemporaryDirectory(prefix="hl", dir="/var/tmp") as name:
        cloud, tree = Cloud(stack, Path(name)), yaml.safe_load(text)
        project = cloud.folder / "p"
        (project / "stacks").mkdir(parents=True)
        shutil.copy(ROOT / "Pulumi.yaml", project)
        for linked in ("__main__.py", "halab", "components", "src", "plugins"):
            (project / linked).symlink_to(ROOT / linked)
        if domain_type:
            tree["config"]["halab:stack"]["hypervisor"] = {"uri": "embedded", "domain_type": domain_type}
        (project / "stacks" / f"Pulumi.{stack}.yaml").write_text(yaml.safe_dump(tree, sort_keys=False))
        hand_on(state_folder(), cloud.folder / "s")
        try:
            yield cloud
        finally:
            for left in cloud.folder.glob("s/stacks/[!.]*"):
                Cloud(left.name, cloud.folder).run("down")


def shipped(stack: str) -> str:
    """The text of a stack file that comes with halab."""
    example = ROOT / "stacks" / "examples" / f"Pulumi.{stack}.yaml"
    return (example if example.exists() else ROOT / "stacks" / example.name).read_text()


def survives_vip_owner_off(cloud: Cloud, start: str) -> str:
    """`start`: --restore or --no-restore. Returns the victim."""
    result = cloud.json("fault", "run", "vip-owner-off", start, "--limit", "400")
    assert (result["accelerator"], result["lost"]) == ("lxc", 0)
    assert result["acknowledged"] > 0
    assert result["probes"]["database"]["outage"] > 0
    assert list(result["fenced"]) == result["victims"]
    # or a query that was under way would hold its API for two hours
    assert cloud.ssh(result["victims"][0], "cat /proc/sys/net/ipv4/tcp_keepalive_time") == "5"
    cloud.run("verify")
    return result["victims"][0]
