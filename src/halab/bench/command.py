"""`halab bench`: runs the benchmarks, then prints and stores their results."""

from __future__ import annotations

import json
import time
from collections.abc import Callable, Sequence
from pathlib import Path

from rich.console import Console

from halab.bench import builds, cluster, commands, failover, life
from halab.bench.display import screen
from halab.bench.figures import Result
from halab.bench.host import describe
from halab.bench.lab import Lab, described
from halab.components.variant import stack_file
from halab.errors import DONE, RefusedError
from halab.host.files import write_json
from halab.project import own
from halab.screen import text
from halab.stack import hypervisors
from halab.stack.record import now
from halab.stack.workspace import Workspace

#: The benchmarks in the order in which they run: cheap ones first.
NAMES = ("preview", "graph", "cluster", "up", "restore", "fork", "requests", "evacuation")
#: The benchmarks of each group share a cloud.
_SHARING = (("up", "restore", "fork"), failover.NAMES)
#: The default of --repeat.
_REPEAT = {"preview": 7, "graph": 7, "cluster": 1, "up": 1, "restore": 3, "fork": 3, "requests": 5, "evacuation": 5}
PREFIX = "bench-"


def run(
    workspace: Workspace, names: Sequence[str], repeat: int | None, baseline: builds.Baseline, *, as_json: bool
) -> int:
    for name in names:
        if name not in NAMES:
            raise RefusedError(f"WHAT: {name!r}: one of {', '.join(NAMES)} is needed")
    asked = [name for name in NAMES if name in (names or ("preview", "graph"))]
    failover.require(workspace, asked)
    console = text.console(error=True)
    machine = describe(workspace.state) | {"virtualization": hypervisors.choose(workspace).backend.kind.value}
    results: list[Result] = []
    for part in _parts(asked):
        results += _take(workspace, part, repeat or _REPEAT[part[0]], baseline, console)
    path = workspace.state / "bench" / f"{time.strftime('%Y%m%dT%H%M%S')}-{'-'.join(asked)}.json"
    document = {"machine": machine, "results": [result.as_json() for result in results]}
    write_json(path, {"taken": now(), "stack": workspace.stack, **document})
    if as_json:
        print(json.dumps({**document, "file": str(path)}, indent=1))
    else:
        shown = text.console()
        shown.print(screen(results, machine))
        shown.print(f"saved in {path}")
    return DONE


def _parts(asked: Sequence[str]) -> list[tuple[str, ...]]:
    alone = [(name,) for name in asked if not any(name in group for group in _SHARING)]
    return [*alone, *filter(None, (tuple(name for name in asked if name in group) for group in _SHARING))]


def _take(
    workspace: Workspace, part: tuple[str, ...], repeat: int, baseline: builds.Baseline, console: Console
) -> list[Result]:
    def tell(what: str) -> None:
        console.print(f"{time.strftime('%H:%M:%S')} {part[0]}: {what}")

    simple: dict[str, Callable[..., list[Result]]] = {"preview": commands.preview, "graph": commands.graph}
    if part[0] in simple:
        return simple[part[0]](own() / "halab", workspace.project, workspace.stack, repeat, tell)
    if part == ("cluster",):
        lab = _lab(workspace, cluster.DESCRIPTION, f"{PREFIX}cluster")
        with lab.session():
            return cluster.run(lab, repeat, tell)
    lab = _lab(workspace, stack_file(workspace.project, workspace.stack), f"{PREFIX}{workspace.stack}")
    if part[0] in failover.NAMES:
        with lab.session():
            return failover.run(lab, part, repeat, tell)
    if baseline == "core" and "up" in part:
        builds.core(lab.described)
    with lab.session():
        if baseline in ("emulated", "none") and "up" in part:
            return life.run(lab, repeat, tell, emulated=baseline == "emulated")
        return builds.run(lab, part, baseline, repeat, tell)


def _lab(workspace: Workspace, file: Path, name: str) -> Lab:
    return Lab(name, described(file), workspace.state / "bench")
