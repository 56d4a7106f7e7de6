"""What the program's fencing resource runs says where the whole cloud goes without halab."""

from __future__ import annotations

from pathlib import Path

import pytest

from halab.backend import fence_daemon
from halab.cli.app import run

PLUGIN = ["/root/.pulumi/plugins/resource-command-v1.2.1/pulumi-resource-command", "127.0.0.1:4000", ""]
SHELL = ["/bin/sh", "-c", "./halab fence-daemon stop --stack mine", ""]


@pytest.mark.parametrize(
    ("callers", "told"),
    [
        ([["pulumi", "destroy", "-s", "mine", ""]], True),
        ([["/opt/pulumi/bin/pulumi", "down", "--yes", ""], ["-bash", ""]], True),
        ([["pulumi", "up", "--stack", "destroy", ""]], False),
        ([["pulumi", "destroy", "--target", "**::fencing", ""]], False),
        ([["pulumi", "destroy", "--yes", ""], ["/venv/bin/python", "-m", "halab", "down", ""]], False),
        ([["/venv/bin/python", "-m", "halab", "down", ""]], False),
        ([], False),
    ],
)
def test_who_destroys_a_cloud_by_pulumi_is_told_what_stays_and_what_removes_it(
    state: Path,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
    callers: list[list[str]],
    told: bool,
) -> None:
    lines = dict(enumerate([SHELL, PLUGIN, *callers]))
    monkeypatch.setenv("HALAB_STATE", str(state))
    monkeypatch.setattr(fence_daemon, "ancestors", lambda: iter(lines))
    monkeypatch.setattr(fence_daemon, "_command", lines.__getitem__)
    assert run(["fence-daemon", "stop", "--stack", "mine"]) == 0
    said = capsys.readouterr().err
    assert said.count("\n") == said.count("./halab down --stack mine") == int(told)
