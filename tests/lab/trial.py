"""A stack of three nodes that have no steps, for tests of what `up` and `down` make of their host."""

from __future__ import annotations

import json
import os
import signal
import subprocess
import tempfile
from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

from halab.backend.hypervisor import Hypervisor
from halab.host.waiting import wait_for
from tests.engine import inventory
from tests.engine.cli import home
from tests.learned import hand_on

ROOT = Path(__file__).parents[2]
#: Seconds for one command; beside another cloud that comes up, VMs alone take four minutes to boot.
LIMIT = 600.0
STACK = """
config:
  halab:stack:
    variant: collapsed
    hypervisor: {uri: embedded, domain_type: qemu}
    roles:
      controller:
        count: 3
        memory: 832
        cluster: core
        membership: full
        services: [galera, rabbitmq, haproxy, keystone]
    cluster:
      manages: [galera, rabbitmq, haproxy]
"""
ONE_NODE = STACK.replace("count: 3", "count: 1") + "    trial: true\n"
PROGRAM = """
import runpy
import sys

sys.path[:0] = ["{checkout}", "{checkout}/src"]
import halab.components.bootstrap
import halab.components.plan
from halab.components.recipes.steps import StepGraph

plan = halab.components.plan.plan
halab.components.plan.plan = lambda topology: StepGraph(tuple(plan(topology).by_name[step] for step in {steps!r}))
halab.components.bootstrap._BOOT_TIMEOUT = "{boot_limit}"
runpy.run_path("{checkout}/{main}")
"""


def program_text(checkout: Path, steps: Sequence[str], boot_limit: str = "20m", main: str = "__main__.py") -> str:
    """A program that runs the checkout's with only these steps."""
    return PROGRAM.format(checkout=checkout, steps=tuple(steps), boot_limit=boot_limit, main=main)


@contextmanager
def first_in_line() -> Iterator[None]:
    """On a busy host this process runs as soon as it wants to, where that is allowed."""
    before = os.getpriority(os.PRIO_PROCESS, 0)
    with suppress(PermissionError):
        os.setpriority(os.PRIO_PROCESS, 0, -10)
    try:
        yield
    finally:
        os.setpriority(os.PRIO_PROCESS, 0, before)


#: The shortest up: what is there decides, on this host as it is.
UP = ("up", "--no-verify", "--no-fence-proof", "--no-doctor", "--overcommit")


class Trial:
    """A project whose program is this one without steps, and a state folder of its own.

    `inside`: what to put before a command for it to run where the stack's host is.
    """

    def __init__(self, folder: Path, stack: str = STACK, inside: Sequence[str] = ()) -> None:
        self.state, self.project, self.inside = folder / "s", folder / "p", inside
        (self.project / "stacks").mkdir(parents=True)
        (self.project / "stacks" / "Pulumi.bare.yaml").write_text(stack)
        (self.project / "Pulumi.yaml").write_text((ROOT / "Pulumi.yaml").read_text())
        self.program()
        for linked in ("halab", "plugins"):
            (self.project / linked).symlink_to(ROOT / linked)
        home.share_environment(self.project)
        self.environment = {**os.environ, "HALAB_STATE": str(self.state), "HALAB_PROJECT": str(self.project)}

    def program(self, *steps: str, boot_limit: str = "20m") -> None:
        """From now on the program has these steps, which are after no others."""
        (self.project / "__main__.py").write_text(program_text(ROOT, steps, boot_limit))

    @property
    def hypervisor(self) -> Hypervisor:
        return Hypervisor("bare", self.state)

    @property
    def uri(self) -> str:
        return self.hypervisor.uri

    @property
    def checkpoint(self) -> Path:
        return self.state / "pulumi" / ".pulumi" / "stacks" / "halab" / "bare.json"

    @property
    def root(self) -> Path:
        return self.state / "stacks" / "bare"

    @property
    def pool(self) -> Path:
        return self.hypervisor.paths.pool / "halab-bare"

    def start(self, *arguments: str, **environment: str) -> subprocess.Popen[str]:
        return subprocess.Popen(
            [*self.inside, ROOT / "halab", *arguments, "--stack", "bare"],
            env=self.environment | environment,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        )

    def run(self, *arguments: str, code: int = 0, **environment: str) -> str:
        process = self.start(*arguments, **environment)
        said, _ = process.communicate(timeout=LIMIT)
        assert process.returncode == code, said
        return said

    def up(self, *options: str) -> dict[str, Any]:
        process = subprocess.run(
            [*self.inside, ROOT / "halab", *UP, "--json", "--stack", "bare", *options],
            env=self.environment,
            capture_output=True,
            text=True,
            timeout=LIMIT,
        )
        assert process.returncode == 0, process.stderr
        found: dict[str, Any] = json.loads(process.stdout)
        return found

    def under_way(self, *arguments: str, what: str) -> subprocess.Popen[str]:
        """A command that is stopped in the moment in which its engine begins something, as its log says."""
        before = self.logs()
        process = self.start(*arguments)

        def begun() -> bool:
            return any(f" started {what}" in log.read_text() for log in self.logs() - before)

        with first_in_line():
            assert wait_for(lambda: begun() or process.poll() is not None, LIMIT)
            process.send_signal(signal.SIGSTOP)
        assert process.poll() is None, (what, process.communicate()[0])
        return process

    def logs(self) -> set[Path]:
        return set((self.state / "log" / "bare").glob("*.log"))

    def check(self) -> None:
        """What is there is what the state says, one by one, and all of it."""
        there = inventory.known(self.checkpoint)
        assert inventory.real(self.hypervisor) == there
        # a shared folder, or an image with its kernel and initrd; a disk and a seed for each node
        common = 1 if self.hypervisor.paths.driver == "lxc" else 3
        wanted = {"pool": 1, "network": 2, "volume": common + 2 * len(ALL), "domain": len(ALL)}
        assert Counter(line.split()[0] for line in there) == wanted
        assert self.running() == ALL

    def vms(self) -> dict[str, int]:
        """The process of each VM."""
        names = {one.role.partition("halab-bare-")[2]: one.pid for one in self.hypervisor.processes()}
        return {name: pid for name, pid in names.items() if name}

    def steps(self, *options: str) -> list[str]:
        """What an up did, by label."""
        times = self.up(*options)["times"]
        return sorted(step["step"] for step in times["steps"]) if times else []

    def virsh(self, *arguments: str) -> str:
        command = [*self.inside, "virsh", "--quiet", "-c", self.uri, *arguments]
        return subprocess.run(command, check=True, capture_output=True, text=True).stdout

    def running(self) -> list[str]:
        return sorted(name.removeprefix("halab-bare-") for name in self.virsh("list", "--name").split())


ALL = ["controller-1", "controller-2", "controller-3"]


@contextmanager
def a_trial(domain_type: str) -> Iterator[Trial]:
    with tempfile.TemporaryDirectory(prefix="hl", dir="/var/tmp") as folder:
        made = Trial(Path(folder), STACK.replace("qemu", domain_type))
        try:
            hand_on(made.state)
            yield made
        finally:
            assert made.hypervisor.remove() == []
