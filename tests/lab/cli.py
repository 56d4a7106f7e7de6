"""The command line, run against one stack. Each lab cloud has its own project and state folder."""

from __future__ import annotations

import json
import os
import shutil
import time
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pytest
import yaml

from halab import Cloud, children
from halab.backend.hypervisor import Hypervisor, container
from halab.host.capacity import existing
from halab.host.processes import Process, running
from halab.image import cache_root
from halab.project import ROOT
from halab.stack.workspace import Workspace
from tests.engine.cli import home
from tests.learned import hand_on
from tests.released import missing_keys

#: Seconds for one command.
LIMIT = 1500


@dataclass(frozen=True)
class Cli:
    """The stack need not be up. `folder` has its project p/ and its state s/; `settings` are environment variables."""

    stack: str
    folder: Path
    settings: Mapping[str, str] = field(default_factory=dict)
    timeout: int = LIMIT
    launcher: Path = field(default=ROOT / "halab", kw_only=True)

    @property
    def workspace(self) -> Workspace:
        return Workspace.deployed(self.folder / "p", self.stack, self.folder / "s")

    @property
    def hypervisor(self) -> Hypervisor:
        return Hypervisor(self.stack, self.folder / "s")

    @property
    def environment(self) -> dict[str, str]:
        folders = {"HALAB_STATE": str(self.folder / "s"), "HALAB_PROJECT": str(self.folder / "p")}
        return {**os.environ, **folders, "HALAB_STACK": self.stack, **self.settings}

    def run(self, *arguments: str, code: int = 0) -> str:
        """The command's output; with a `code` other than 0, its errors too."""
        began = time.monotonic()
        done = children.ask([self.launcher, *arguments], env=self.environment, timeout=self.timeout)
        print(f"[lab] {self.stack}: {' '.join(arguments)}: {time.monotonic() - began:.1f} s", flush=True)
        failed = [line for line in done.stderr.splitlines() if line.startswith("FAILED")]
        assert done.returncode == code, "\n".join([*failed, done.stderr[-6000:], done.stdout[-6000:]])
        return done.stdout + (done.stderr if code else "")

    def json(self, *arguments: str) -> Any:
        document = json.loads(self.run(*arguments, "--json"))
        command = " ".join(arguments[: 2 if arguments[0] in ("fault", "snapshot") else 1])
        assert missing_keys(command + " A B" * ("results" in document), document) == set()
        return document

    def reset(self, *arguments: str) -> Any:
        return json.loads(self.run("reset", *arguments, "--yes", "--json"))

    def watch(self, *arguments: str) -> Any:
        """What clients notice of another command."""
        return json.loads(self.run("fault", "watch", "--json", "--limit", "900", "--", str(ROOT / "halab"), *arguments))

    def openstack(self, line: str, code: int = 0) -> str:
        return self.run("env", "--", "openstack", *line.split(), code=code).strip()

    def ssh(self, node: str, command: str) -> str:
        return self.run("ssh", node, "--", command).strip()

    def containers(self) -> dict[str, int]:
        """Node to the id of its first process."""
        prefix = f"container:{self.workspace.topology.prefix}-"
        found = [process for process in self.hypervisor.processes() if process.role.startswith(prefix)]
        assert len({process.role for process in found}) == len(found), "a node runs twice"
        return {process.role.removeprefix(prefix): process.pid for process in found}

    def down(self) -> None:
        processes = self.hypervisor.processes()
        assert self.json("down")["left"] == []
        self.assert_nothing_left(processes)

    def assert_nothing_left(self, processes: list[Process]) -> None:
        """`processes`: those that the stack had before `down`."""
        assert not self.workspace.paths.root.exists()
        assert not self.workspace.checkpoint.exists()
        assert list(filter(running, processes)) == []
        # libvirt shortens the names of groups.
        names = [f"lxc-{process.pid}-{process.role.removeprefix('lxc:')}"[:60] for process in processes]
        groups = (f"{below}machine/{name}*" for name in names for below in ("", "*/"))
        assert [group for pattern in groups for group in Path("/sys/fs/cgroup").glob(pattern)] == []

    def create_project(self, text: str, domain_type: str | None = "lxc") -> None:
        """Write the stack file, or skip the test if this host cannot run it. With no `domain_type`, `text` decides."""
        require_host(domain_type)
        project, tree = self.folder / "p", yaml.safe_load(text)
        self.folder.mkdir(mode=0o700, exist_ok=True)
        (project / "stacks").mkdir(parents=True)
        shutil.copy(ROOT / "Pulumi.yaml", project)
        for linked in ("__main__.py", "halab", "components", "src", "plugins"):
            (project / linked).symlink_to(ROOT / linked)
        home.share_environment(project)
        if domain_type:
            tree["config"]["halab:stack"]["hypervisor"] = {"uri": "embedded", "domain_type": domain_type}
        (project / "stacks" / f"Pulumi.{self.stack}.yaml").write_text(yaml.safe_dump(tree, sort_keys=False))
        hand_on(self.folder / "s")

    def remove_project(self) -> None:
        """Take down every stack of the state folder, forks included, and delete the folder."""
        for left in self.folder.glob("s/stacks/[!.]*"):
            Cli(left.name, self.folder).run("down")
        shutil.rmtree(self.folder, ignore_errors=True)


def require_host(domain_type: str | None) -> None:
    """Skip the test on a host that cannot run such nodes."""
    if os.geteuid() != 0:
        pytest.skip("the embedded hypervisor needs root")
    if domain_type != "qemu" and (lacking := container.lacking(existing(cache_root()), Path("/var/tmp"))):
        pytest.skip(f"no containers here: {lacking}")


def cli(cloud: Cloud) -> Cli:
    """The command line for a cloud of the fixture, also while that cloud is down."""
    return Cli(cloud.name, cloud._workspace.state.parent)
