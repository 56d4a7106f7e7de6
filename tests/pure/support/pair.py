"""Two stacks that differ in a timer, with stored results for comparing them."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest

from halab.compare.pair import Side
from halab.fault import result
from halab.project import ROOT
from halab.stack import values
from halab.stack.workspace import Workspace
from tests.pure.support.comparison import run

SLOW, FAST = [7.0, 7.5, 8.0, 8.5, 9.0], [3.0, 3.1, 3.2, 3.3, 3.4]


def side(stack: str, seconds: list[float], day: int = 1, digest: str = "d", **more: Any) -> Side:
    runs = [
        run(stack, "node-lost", outage, began=f"2026-11-{day:02}T15:{n:02}:00Z", stack_digest=digest, **more)
        for n, outage in enumerate(seconds)
    ]
    return Side(stack, "fast", {}, digest, runs)


@pytest.fixture
def rivals(tmp_path: Path, state: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    (stacks := tmp_path / "stacks").mkdir()
    for file in (ROOT / "stacks").glob("*.yaml"):
        (stacks / file.name).write_text(file.read_text())
    plain = (stacks / "Pulumi.collapsed.yaml").read_text()
    (stacks / "Pulumi.mine.yaml").write_text(f"# Mine.\n{plain}    timers: {{token: 3000}}\n")
    monkeypatch.setenv("HALAB_PROJECT", str(tmp_path))
    monkeypatch.setenv("HALAB_STATE", str(state))
    return tmp_path


def store(rivals: Path, stack: str, seconds: list[float], **more: Any) -> None:
    workspace = Workspace.load(rivals, stack)
    for found in side(stack, seconds, **{"digest": values.digest(workspace.file), **more}).results:
        result.write(workspace, found)
