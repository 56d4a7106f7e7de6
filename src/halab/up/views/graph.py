"""halab graph: draws a stack's nodes, steps or constraints, or the times of its last `up`."""

from __future__ import annotations

import json
import subprocess
import sys
from typing import Any, Literal

from rich.console import RenderableType

from halab import children
from halab.components.cluster import constraints
from halab.components.documents import dot
from halab.components.plan import managed
from halab.errors import HalabError, RefusedError
from halab.host.equipment import own_tools
from halab.screen import model, text
from halab.stack.timing import History
from halab.stack.workspace import Workspace
from halab.up.views import gantt

Kind = Literal["topology", "steps", "constraints", "times"]
Format = Literal["text", "dot", "svg"]


def run(workspace: Workspace, kind: Kind, format_: Format) -> None:
    if kind == "times" and format_ == "dot":
        raise RefusedError("--format dot: --kind times is a drawing over time, not a graph: text or svg")
    if format_ == "text":
        text.console().print(_text(workspace, kind))
    elif kind == "times":
        sys.stdout.buffer.write(gantt.svg(_times(workspace), f"{workspace.stack}: the last up").encode())
    else:
        source = _dot(workspace, kind)
        sys.stdout.buffer.write((source if format_ == "dot" else svg(source)).encode())


def _text(workspace: Workspace, kind: Kind) -> RenderableType:
    if kind == "topology":
        return model.topology(workspace.topology)
    if kind == "steps":
        return model.steps(workspace.plan, History.read(workspace.history).seconds)
    if kind == "constraints":
        topology = workspace.topology
        return model.constraints(constraints.of(topology, managed(topology)), workspace.stack)
    return gantt.screen(_times(workspace))


def _dot(workspace: Workspace, kind: Kind) -> str:
    topology = workspace.topology
    if kind == "topology":
        return dot.topology(topology)
    if kind == "steps":
        return dot.steps(workspace.plan, f"{workspace.stack}: steps")
    return dot.constraints(constraints.of(topology, managed(topology)), f"{workspace.stack}: constraints")


def _times(workspace: Workspace) -> dict[str, Any]:
    """The stored times of the last `up`. Raises RefusedError if there are none, or if they cannot be drawn."""
    try:
        times: dict[str, Any] = json.loads(workspace.times.read_text())
        # Both raise if the document is malformed.
        gantt.bars(times)
        gantt.headline(times)
    except FileNotFoundError:
        raise RefusedError(
            f"{workspace.stack}: no up has been timed on this host yet ({workspace.times}); "
            f"run ./halab up --stack {workspace.stack}"
        ) from None
    except (OSError, ValueError, KeyError, TypeError) as error:
        raise RefusedError(f"{workspace.times}: cannot be read ({error}); the next ./halab up rewrites it") from None
    return times


def svg(source: str) -> str:
    """Render a graph in the DOT language as SVG. Raises HalabError."""
    dot = own_tools.program("dot")
    process = children.run([dot, "-Tsvg"], input=source, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
    if process.returncode:
        raise HalabError(f"dot ended with {process.returncode}: {process.stderr.strip().splitlines()[-1:]}")
    return process.stdout
