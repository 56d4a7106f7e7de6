"""`compare --run` on live clouds. The scoreboard and the benchmark `measurement` are longer campaigns."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from halab.fault import result
from tests.lab.cli import LIMIT, Cli
from tests.lab.cloud import described, shipped

pytestmark = [pytest.mark.long("measures"), pytest.mark.timeout(LIMIT)]
STACKS = ["collapsed", "twin"]


def test_it_builds_each_stack_runs_the_fault_and_takes_it_down_and_the_same_seed_finds_that_done() -> None:
    with described("collapsed", shipped("collapsed")) as lab:
        lab.run("new", "twin")
        campaign = ("compare", *STACKS, "--run", "--fault", "api-kill", "--runs", "1", "--seed", "1", "--json")
        document = json.loads(lab.run(*campaign))
        runs = result.read_all(lab.folder / "s", STACKS)
        assert sorted((run.stack, run.verdict) for run in runs) == [(stack, "pass") for stack in STACKS]
        assert Path(document["report"]).is_file()
        assert [Cli(stack, lab.folder).containers() for stack in STACKS] == [{}, {}]
        lab.run(*campaign)
        assert len(result.read_all(lab.folder / "s", STACKS)) == len(STACKS)
