"""The page of the comparison: a choice, what fails, and one table with one figure in each cell."""

# The fixture `project` is imported, and each test that uses it names it again.

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest

from halab.cli.app import run as halab
from halab.compare import figures, page
from halab.compare.comparison import compare, to_keep
from halab.compare.figures import Figures
from halab.components.model.topology import derive
from halab.components.variant import load
from halab.fault.result import RECOVER, Result
from halab.project import ROOT
from tests.pure.support.comparison import run
from tests.pure.support.comparison_roles import lost
from tests.pure.support.pair import FAST, store

STACKS = ("segregated", "collapsed", "keepalived")


def loses(stack: str, fault: str, seconds: float = 3.0, **more: Any) -> Result:
    return run(stack, fault, 0, probes={"ping": lost(0.5), "login": lost(seconds)}, accelerator="lxc", **more)


def on_every_stack(fault: str, **more: Any) -> list[Result]:
    return [loses(stack, fault, **more) for stack in STACKS]


def written(*results: Result) -> str:
    """The page as another machine writes it, from the figures that were kept of these results."""
    topologies = {stack: derive(load(ROOT, stack)) for stack in STACKS}
    steps = dict.fromkeys(STACKS, 0)
    kept = figures.read(figures.write(to_keep(compare(topologies, results, steps, {}, Figures()), Figures())))
    return page.markdown(compare(topologies, [], steps, {}, kept))


def table(text: str) -> dict[str, list[str]]:
    rows = [line.strip("| ").split(" | ") for line in text.splitlines() if line.startswith("|")]
    return {row[0].strip("`"): row[2:] for row in rows}


def opening(text: str) -> str:
    return " ".join(text.partition("## What fails")[0].split())


def test_a_cell_is_the_worst_probe_of_the_worst_run_and_not_the_time_until_health() -> None:
    text = written(*(loses("collapsed", "freeze", seconds, well=500.0) for seconds in (2.0, 7.5, 3.0)))
    assert table(text)["freeze"] == ["not measured", "7.5 s", "not measured"]
    assert "A cell stands for 3 runs." in text


def test_the_smallest_stack_that_survived_everything_is_the_choice() -> None:
    failed = loses("keepalived", "partition", ok=False, problem="fail: no VIP has two owners")
    text = written(*on_every_stack("partition"), failed)
    assert "**Choose `collapsed`.** With 6 nodes, it passed every check in 1 run" in opening(text)
    assert "The same is true of `segregated` with 15 nodes." in opening(text)
    assert "keepalived" not in opening(text)
    assert table(text)["partition"] == ["3.0 s", "3.0 s", "**fails**"]
    assert "- `partition` on `keepalived` failed in 1 of 2 runs. The last one said: `no VIP has two owners`" in text
    assert "A cell stands for 1 run, except `partition` on `keepalived` (2)." in text


def test_a_stack_is_not_the_choice_for_having_been_spared_a_fault() -> None:
    text = written(*on_every_stack("freeze"), loses("segregated", "partition"))
    assert "**Choose `segregated`.**" in opening(text)


def test_no_stack_is_the_choice_if_each_has_failed_or_never_ran() -> None:
    text = written(loses("collapsed", "freeze", ok=False, problem="no quorum"))
    assert "No architecture has survived all its runs" in opening(text)
    assert "Choose" not in text


@pytest.mark.parametrize(("steady", "cell"), [(81.0, "**needs `recover`**"), (12.0, "3.0 s")])
def test_recover_counts_as_needed_only_if_clients_still_failed(steady: float, cell: str) -> None:
    text = written(loses("keepalived", "all-databases-kill", hands=(RECOVER,), steady=steady))
    assert table(text)["all-databases-kill"][2] == cell
    assert ("clients failed until an operator ran" in text) == ("Choose" not in text) == (steady > 60)


def test_a_fault_that_a_stack_cannot_have_is_told_from_one_that_has_not_run() -> None:
    text = written(loses("collapsed", "corosync-kill"))
    assert table(text)["corosync-kill"] == ["not measured", "3.0 s", "does not apply"]


def test_other_timers_stand_directly_below_their_fault() -> None:
    text = written(
        *on_every_stack("freeze"), *on_every_stack("node-lost", profile="upstream"), *on_every_stack("node-lost")
    )
    assert list(table(text))[2:5] == ["node-lost", "node-lost (upstream)", "freeze"]


def test_figures_of_another_machine_or_measure_stay_in_the_one_table_with_a_mark() -> None:
    older = run("collapsed", "proxy-kill", 2.0, versions={"halab": "def"})
    text = written(*on_every_stack("freeze"), older)
    assert table(text)["proxy-kill"][1] == "2.0 s¹"
    assert "commit def. These figures are the longest outage" in text
    assert text.count("| --- |\n") == 1


def test_a_checker_s_message_does_not_become_markdown() -> None:
    text = written(loses("collapsed", "freeze", ok=False, problem="a `b`\n| c | <img>"))
    assert "The last one said: `a 'b' | c | <img>`\n" in text


def test_of_a_long_piece_of_a_log_only_the_beginning_is_quoted() -> None:
    text = written(loses("collapsed", "freeze", ok=False, problem="no daemon crashes: " + "got signal 11, " * 20))
    assert "The last one said: `no daemon crashes: got signal 11, " in text
    assert " …`; [the figures](comparison.json) have the rest." in text
    assert text.count("signal") < 10


def test_above_the_table_it_says_that_starved_runs_are_left_out() -> None:
    before_the_table = written(loses("collapsed", "freeze")).partition("| fault |")[0]
    assert "host are left out, unless they fail" in before_the_table


def test_a_failure_on_a_starved_host_is_published_without_its_seconds(rivals: Path) -> None:
    store(rivals, "collapsed", FAST, ok=False, problem="a write was lost", starved="saturated")
    assert halab(["compare", "--write"]) == 0
    assert table((rivals / "docs/comparison.md").read_text())["node-lost"][0] == "**fails**"
