"""A dashboard over a recorded cloud: run as a program, this module replays files instead of reaching a cloud."""

from __future__ import annotations

import json
import os
import random
import re
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import make_dataclass
from pathlib import Path
from typing import Any

from halab import cli, status
from halab.components.model.topology import derive
from halab.components.variant import load
from halab.dashboard import feed
from halab.fault import experiment
from halab.host.files import write_json
from halab.stack.connection import running
from halab.stack.workspace import Workspace
from halab.status import NodeAnswer
from tests.pure.standins.hypervisor import StandIn
from tests.pure.status_answers import healthy

ROOT = Path(__file__).parents[2]


def _follow(workspace: Workspace, tell: Callable[[Any], None], ended: threading.Event) -> None:
    running(workspace)
    for line in (workspace.project / "feed.jsonl").read_text().splitlines():
        tell(json.loads(line))
    ended.wait()


def _run(cloud: Any, entries: Any, options: experiment.Options, say: Callable[[str], None]) -> Iterator[Any]:
    """Notes in `asked` what it was asked for. Without a result.json, it runs until it is cancelled."""
    project = cloud.workspace.project
    with (project / "asked").open("a", buffering=1) as asked:
        print(f"{entries[0].name}; restore {options.restore!r}; {options.confirmed}", file=asked)
        say(f"0.0 s  {options.confirmed}")
        if (project / "result.json").exists():
            result = json.loads((project / "result.json").read_text())
            yield make_dataclass("Result", list(result))(**result)
        else:
            options.cancel.wait()
            print("undone", file=asked)


def make(folder: Path, variant: str = "collapsed") -> tuple[Path, Path]:
    """A project and a state folder in which a stack of that name is up, on a libvirt that is not halab's own."""
    project, state = folder / "project", folder / "state"
    (project / "stacks").mkdir(parents=True)
    (project / "stacks" / f"Pulumi.{variant}.yaml").write_text((ROOT / "stacks" / f"Pulumi.{variant}.yaml").read_text())
    (project / "asked").touch()
    write_json(state / "stacks" / variant / "halab.json", {"hypervisor": "qemu:///system", "built": "2026-12-17"})
    return project, state


def record(project: Path, variant: str = "collapsed", off: str = "", clients: Mapping[str, Any] | None = None) -> None:
    """What the feed says: a cloud that is healthy, but for the node `off`; and samples by client."""
    topology = derive(load(ROOT, variant))
    answers = healthy(topology)
    if off:
        answers[off] = NodeAnswer("shut off", problem="shut off")
    proofs = {node.name: 13.4 for node in topology.nodes}

    cloud = StandIn(topology, project / "stand-in")
    cloud.status = lambda **_: status.report(topology, answers, proofs)
    seen = feed.observe(cloud)
    lines = [{"samples": clients or {}}, seen]
    (project / "feed.jsonl").write_text("".join(json.dumps(line) + "\n" for line in lines))


def samples(seconds: int, median: float, outage: Sequence[int] = (), seed: int = 1) -> list[tuple[float, float, str]]:
    """One a second until now; none of those in `outage`, seconds ago, was answered."""
    chance, now = random.Random(seed), time.monotonic()
    answers = (
        (2.0, "no answer in time") if ago in outage else (median * chance.lognormvariate(0, 0.2), "")
        for ago in range(seconds, 0, -1)
    )
    return [(now - ago, *answer) for ago, answer in zip(range(seconds, 0, -1), answers, strict=True)]


@contextmanager
def dashboard(project: Path, state: Path, module: str = __name__) -> Iterator[tuple[subprocess.Popen[str], str]]:
    """The command at work, and the address that it printed."""
    environment = {
        **os.environ,
        "PYTHONPATH": f"{ROOT}:{ROOT / 'src'}:{os.environ.get('PYTHONPATH', '')}",
        "HALAB_PROJECT": str(project),
        "HALAB_STATE": str(state),
    }
    command = [sys.executable, "-m", module, "dashboard", "--stack", "collapsed"]
    with subprocess.Popen(command, env=environment, stdout=subprocess.PIPE, text=True) as process:
        try:
            assert process.stdout is not None
            found = re.search(r"http://\S+", process.stdout.readline())
            assert found, "no address was printed"
            yield process, found[0]
        finally:
            if process.poll() is None:
                process.send_signal(signal.SIGTERM)  # a Ctrl-C that a shell's background ignores


if __name__ == "__main__":
    feed.follow, experiment.run = _follow, _run
    cli.main()
