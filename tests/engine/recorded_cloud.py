"""A dashboard over a recorded cloud: in the place of ./halab stands a script that plays what the real one would say."""

from __future__ import annotations

import asyncio
import json
import os
import random
import re
import signal
import subprocess
import sys
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from halab import status
from halab.components.topology import derive
from halab.components.variant import load
from halab.dashboard import feed
from halab.stack.workspace import write_json
from halab.status import NodeAnswer
from tests.pure.status_answers import healthy

ROOT = Path(__file__).parents[2]
_HALAB = """#!/bin/sh
cd "$(dirname "$0")" || exit 1
echo "$@" >>asked
echo $$ >>pids
case $1 in
dashboard-feed)
    cat feed.jsonl
    exec sleep 600
    ;;
fault)
    while read -r line; do
        echo "$line" >&2
        sleep "$PAUSE"
    done <course.txt
    cat result.json
    ;;
esac
"""


def make(folder: Path, variant: str = "collapsed") -> tuple[Path, Path]:
    """A project and a state folder in which a stack of that name is up, on a libvirt that is not halab's own."""
    project, state = folder / "project", folder / "state"
    (project / "stacks").mkdir(parents=True)
    (project / "stacks" / f"Pulumi.{variant}.yaml").write_text((ROOT / "stacks" / f"Pulumi.{variant}.yaml").read_text())
    (project / "halab").write_text(_HALAB)
    (project / "halab").chmod(0o755)
    write_json(state / "stacks" / variant / "halab.json", {"hypervisor": "qemu:///system", "built": "2026-12-17"})
    return project, state


def record(project: Path, variant: str = "collapsed", off: str = "", clients: Mapping[str, Any] | None = None) -> None:
    """What the feed says: a cloud that is healthy, but for the node `off`; and samples by client."""
    topology = derive(load(ROOT, variant))
    answers = healthy(topology)
    if off:
        answers[off] = NodeAnswer("shut off", problem="shut off")
    proofs = {node.name: 13.4 for node in topology.nodes}

    async def run(node: str, script: str) -> str:
        return ""

    seen = asyncio.run(feed.seen(topology, run, answers, status.report(topology, answers, proofs)))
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
def dashboard(project: Path, state: Path, pause: str = "0") -> Iterator[tuple[subprocess.Popen[str], str]]:
    """The command at work, and the address that it printed."""
    environment = {
        **os.environ,
        "PYTHONPATH": f"{ROOT}:{ROOT / 'src'}:{os.environ.get('PYTHONPATH', '')}",
        "HALAB_PROJECT": str(project),
        "HALAB_STATE": str(state),
        "PAUSE": pause,
    }
    command = [sys.executable, "-m", "halab", "dashboard", "--stack", "collapsed"]
    with subprocess.Popen(command, env=environment, stdout=subprocess.PIPE, text=True) as process:
        try:
            assert process.stdout is not None
            found = re.search(r"http://\S+", process.stdout.readline())
            assert found, "no address was printed"
            yield process, found[0]
        finally:
            if process.poll() is None:
                process.send_signal(signal.SIGTERM)  # a Ctrl-C that a shell's background ignores
