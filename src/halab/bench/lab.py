"""The benchmark's private stack and state folder, and the commands that run on them."""

from __future__ import annotations

import fcntl
import json
import subprocess
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import yaml

from halab import children
from halab.backend import machines
from halab.components.model.topology import Topology, derive
from halab.components.variant import CONFIG_KEY, parse
from halab.components.variant.document import tree
from halab.debug import ignoring
from halab.errors import HalabError, RefusedError
from halab.host.budget import QEMU_OVERHEAD
from halab.host.files import write_text
from halab.host.machine import meminfo
from halab.host.waiting import Wait
from halab.project import own
from halab.stack.connection import Connection, account, connected
from halab.stack.connection.keystone import Rejected
from halab.stack.workspace import Workspace
from halab.verify.client import get_token
from halab.verify.context import Context

#: These variables select the user's stack, so they must not reach the benchmark's commands.
_NOT_OURS = ("HALAB_STACK", "HALAB_PROJECT")
#: Seconds in which a restored cloud must issue a token.
_TOKEN = 300.0


@dataclass(frozen=True, slots=True)
class Run:
    """The duration and standard output of a command that succeeded."""

    seconds: float
    stdout: str

    def json(self) -> dict[str, Any]:
        found: dict[str, Any] = json.loads(self.stdout)
        return found


class Lab:
    """Its project is a folder of links to the checkout, with one stack file. `described` is its `halab:stack`."""

    def __init__(self, stack: str, described: Mapping[str, Any], folder: Path) -> None:
        """Raises StackError for an invalid name or description."""
        self.stack, self.folder = stack, folder
        self.state, self.project = folder / "state", folder / "project"
        self.log = folder / f"{stack}.log"
        self.described = dict(described)
        self.topology: Topology = derive(parse(stack, self.described))

    def _prepare(self) -> None:
        for path in (self.state, self.project / "stacks"):
            path.mkdir(parents=True, exist_ok=True, mode=0o700)
        # Share libvirt's QEMU capabilities and the KVM probe's result, which a user's second `up` also finds cached.
        shared = self.folder.parent
        for name in ("cache", "probe.json"):
            if (shared / name).exists() and not (self.state / name).exists():
                (self.state / name).symlink_to(shared / name)
        for path in own().iterdir():
            if path.name not in ("stacks", ".git"):
                link = self.project / path.name
                link.unlink(missing_ok=True)
                link.symlink_to(path)
        self.describe(self.stack, self.described)

    def describe(self, stack: str, described: Mapping[str, Any]) -> Path:
        """Write a stack file into the benchmark's project."""
        path = self.project / "stacks" / f"Pulumi.{stack}.yaml"
        write_text(path, yaml.safe_dump({"config": {CONFIG_KEY: dict(described)}}, sort_keys=False))
        return path

    def peak(self) -> int:
        """The sum of the nodes' peak memory, in MiB."""
        mine = f"halab-{self.stack}-"
        return sum(machines.peak(one.pid) for one in machines.running() if one.domain.startswith(mine)) >> 20

    @contextmanager
    def session(self) -> Iterator[Lab]:
        """Take the stack down before and after. Raises RefusedError if memory is short or another benchmark runs."""
        self.folder.mkdir(parents=True, exist_ok=True, mode=0o700)
        with (self.folder / ".lock").open("w") as lock:
            try:
                fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except OSError:
                raise RefusedError(f"another benchmark with a cloud is running on this host ({lock.name})") from None
            self._prepare()
            self.log.unlink(missing_ok=True)
            self.run("down")
            self._refuse_short_memory()
            try:
                yield self
            finally:
                self.run("down")

    def _refuse_short_memory(self) -> None:
        need, there = sum(node.memory + QEMU_OVERHEAD for node in self.topology.nodes), meminfo("MemAvailable")
        if need > there:
            raise RefusedError(
                f"bench: {need - there} MiB of memory short: the nodes of {self.stack} need {need}, "
                f"{there} are available; take a stack down (./halab down), or choose a smaller stack"
            )

    def run(self, name: str, *arguments: str, stack: str | None = None) -> Run:
        """Run ./halab NAME --stack STACK ARGUMENTS. NAME may have two words, like "snapshot save"."""
        return self.execute([str(own() / "halab"), *name.split(), "--stack", stack or self.stack, *arguments])

    def execute(self, command: Sequence[str]) -> Run:
        """Raises HalabError with the last line of a command that fails. All output goes to `log`."""
        with self.log.open("a", encoding="utf-8") as log:
            log.write(f"{time.strftime('%H:%M:%S')} {' '.join(command[:12])}\n")
            log.flush()
            began = time.monotonic()
            done = children.run(command, stdout=subprocess.PIPE, stderr=log, env=self.environment(), cwd=own())
            seconds = time.monotonic() - began
            log.write(f"{done.stdout}\n-- exit {done.returncode} after {seconds:.1f} s\n")
        if done.returncode:
            raise HalabError(
                f"bench: {Path(command[0]).name} {' '.join(command[1:8])} exited with {done.returncode}: "
                f"{self._last_line()} (log: {self.log})"
            )
        return Run(seconds, done.stdout)

    def token(self, stack: str) -> float:
        """Seconds until keystone issues a token through the VIP. Raises HalabError if it does not."""
        began = time.monotonic()
        return connected(Workspace.load(self.project, stack, self.state), _first_token) - began

    def environment(self) -> dict[str, str]:
        kept = {name: value for name, value in children.environment().items() if name not in _NOT_OURS}
        own = {"HALAB_STATE": self.state, "HALAB_PROJECT": self.project}
        return {**kept, **{name: str(path) for name, path in own.items()}, **children.modules()}

    def _last_line(self) -> str:
        lines = [line for line in self.log.read_text(errors="replace").splitlines() if line.strip()]
        return lines[-2].strip() if len(lines) > 1 else "no output"


async def _first_token(connection: Connection) -> float:
    """The monotonic time of the first token."""
    keys, login = connection.keys, account.login(connection.workspace)
    context = Context(connection.topology, connection.remote.run, keys.secrets, keys.ca, timeout=_TOKEN, login=login)
    wait = Wait("keystone's first token", _TOKEN, interval=0.25)
    while True:
        try:
            await get_token(context, None)
            return time.monotonic()
        except (OSError, ValueError) as error:
            if isinstance(error, Rejected) or not await wait.again_async(error):
                raise HalabError(f"bench: keystone of {connection.workspace.stack} issued no token: {error}") from None


def described(path: Path) -> dict[str, Any]:
    """The file's `halab:stack` without networks, which follow from the benchmark's name. Raises RefusedError."""
    document: Any = None
    with ignoring(OSError, ValueError):
        document = tree(path.read_bytes())
    try:
        found = dict(document["config"][CONFIG_KEY])
    except KeyError, TypeError, ValueError:
        raise RefusedError(f"{path}: not a stack file with {CONFIG_KEY}") from None
    return {key: value for key, value in found.items() if key not in ("networks", "cloud")}
