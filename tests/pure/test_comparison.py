"""Results of faults side by side: the worst of all runs, goals missed, and what each architecture takes to come up."""

from __future__ import annotations

import io
import json
import re
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
from rich.console import Console, RenderableType

from halab import Cloud
from halab.backend.kinds import NodeKind
from halab.compare import command as action
from halab.compare import comparison, display, figures, headline, page
from halab.compare.campaign import Campaign
from halab.compare.comparison import Comparison, compare
from halab.compare.figures import Figures
from halab.components.model.topology import Topology, derive
from halab.components.variant import Variant, load
from halab.errors import RefusedError
from halab.fault import command, experiment, result
from halab.fault import display as display_fault
from halab.fault.catalog import FAULTS, find
from halab.fault.result import Result
from halab.host.files import write_json
from halab.stack import hypervisors
from halab.stack.parts import Parts
from halab.stack.timing import CpuTime, RunTimes, StepTime
from halab.stack.workspace import Workspace
from halab.up.report import note_times
from tests.pure.support.comparison import HOST, ROOT, probe, run
from tests.pure.support.scale import example

NAMES = ("collapsed", "keepalived")


URN = "urn:pulumi:x::halab::halab:command:Stage$command:remote:Command::{}"


def up(began: str, cpu: float, count: int = 60, names: Sequence[str] = (), **stages: float) -> dict[str, Any]:
    """What `up` notes: stages one after the other, seconds each, and short steps: `names`, or up to `count` in all."""
    ended, steps, after = 0.0, list[StepTime](), dict[str, frozenset[str]]()
    for stage, seconds in stages.items():
        urn = URN.format(f"{stage}.start@a")
        after[urn] = frozenset(step.urn for step in steps[-1:])
        steps.append(StepTime(urn, ended, ended + seconds))
        ended += seconds
    names = names or [f"short.{n}@a" for n in range(count - len(steps))]
    steps += [StepTime(URN.format(name), 0.0, 0.1) for name in names]
    times = RunTimes(tuple(steps), 2, after, CpuTime(cpu, 5.0)).as_json()
    return {**times, "parts": {}, "began": f"{began}T10:00:00Z", "host": HOST, "accelerator": "qemu", "versions": {}}


TIMES = {
    "collapsed": up("2026-11-20", 500.0, pacemaker=120, galera=80),
    "keepalived": up("2026-11-21", 450.0, galera=100, keystone=90),
}


def step_names(workspace: Workspace) -> list[str]:
    return [step.name for step in workspace.plan.steps]


@pytest.fixture
def topologies() -> dict[str, Topology]:
    return {name: derive(load(ROOT, name)) for name in NAMES}


@pytest.fixture
def found(topologies: dict[str, Topology]) -> Comparison:
    results = [
        run("collapsed", "vip-owner-off", 12.0),
        run("collapsed", "vip-owner-off", 40.5),
        run("keepalived", "vip-owner-off", 4.0, goals={"ping": 5}),
        run(
            "collapsed",
            "all-off",
            90.0,
            well=None,
            ok=False,
            problem="waited 1800 s for all to be well; seen: no quorum",
        ),
        run("elsewhere", "vip-owner-off", 999.0),
    ]
    return compare(topologies, results, dict.fromkeys(NAMES, 60), TIMES, Figures())


@pytest.fixture
def project(topologies: dict[str, Topology], tmp_path: Path) -> Path:
    """A folder of a checkout whose docs were written where both stacks had been up and through two faults."""
    (tmp_path / "project" / "docs").mkdir(parents=True)
    workspaces = on(tmp_path / "project", "first", topologies)
    for workspace in workspaces:
        write_json(workspace.build, up("2026-11-20", 400.0, names=step_names(workspace), galera=100.123, keystone=33.3))
        result.write(workspace, run(workspace.stack, "vip-owner-off", 12.0))
        result.write(workspace, run(workspace.stack, "vip-owner-off", 40.507, began="2026-11-22T15:00:00Z"))
        result.write(workspace, run(workspace.stack, "all-off", 90.0, well=None, ok=False, problem="no quorum"))
    assert action.run(workspaces, Campaign(), carry_out=False, written=workspaces, as_json=False) == 0
    return tmp_path / "project"


def on(project: Path, machine: str, topologies: dict[str, Topology]) -> list[Workspace]:
    """The stacks as a machine has them, which knows of nothing that another one measured."""
    return [Workspace(project, topology, project.parent / machine) for topology in topologies.values()]


def documents(project: Path) -> dict[str, str]:
    return {path.name: path.read_text() for path in (project / "docs").glob("comparison.*")}


def cell(found: Comparison, fault: str, measure: str, stack: str) -> Any:
    row = next(row for row in found.rows if (row.fault, row.measure) == (fault, measure))
    return row.cells[found.stacks.index(stack)]


def test_the_worst_of_all_runs_stands_beside_the_goal(found: Comparison) -> None:
    worst = cell(found, "vip-owner-off", "ping", "collapsed")
    assert (worst.seconds, worst.runs, worst.goal, worst.missed) == (40.5, 2, 5, True)
    assert display.words(worst) == "26/40 s ✗ (≤5), 2 runs"
    assert display.words(replace(worst, seconds=25.2, goal=25, median=None), usual_runs=2) == ">25 s ✗ (≤25)"
    other = cell(found, "vip-owner-off", "ping", "keepalived")
    assert (other.seconds, other.goal, other.missed) == (4.0, 5, False)
    assert display.words(other) == "4.0 s (≤5)"


def test_a_cloud_that_did_not_come_back_is_no_number(found: Comparison) -> None:
    gone = cell(found, "all-off", "well", "collapsed")
    assert (gone.seconds, gone.missed) == (None, True)
    assert display.words(gone).startswith("did not recover ✗")


def test_what_was_not_run_and_what_cannot_be_are_told_apart(found: Comparison) -> None:
    assert display.words(cell(found, "proxy-kill", "database", "collapsed")) == "not run"
    assert display.words(cell(found, "corosync-kill", "well", "keepalived")) == "no cluster has two members"


def test_faults_that_no_stack_has_gone_through_have_no_rows(topologies: dict[str, Topology]) -> None:
    found = compare(topologies, [run("keepalived", "vip-owner-off", 4.0)], dict.fromkeys(NAMES, 60), TIMES, Figures())
    assert "api-kill" not in printed(display.screen(found))
    assert re.search(r"vip-owner-off +ping +not run +4.0 s \(≤5\)", printed(display.screen(found)))


def test_a_user_s_own_fault_and_probe_are_compared_and_kept(topologies: dict[str, Topology]) -> None:
    results = [
        run("keepalived", "flood", 0.0, probes={"ping": probe(1.0)}),
        run("keepalived", "flood", 0.0, probes={"projects": probe(7.0)}),
    ]
    found = compare(topologies, results, dict.fromkeys(NAMES, 60), {}, Figures())
    assert "| `flood` |  | not measured | 7.0 s |" in page.markdown(found)
    assert "A figure is from 2 runs" in printed(display.screen(found))
    kept = figures.read(figures.write(comparison.to_keep(found, Figures())))
    assert compare(topologies, [], dict.fromkeys(NAMES, 60), {}, kept) == found


def test_the_main_source_of_many_faults_does_not_list_them(topologies: dict[str, Topology]) -> None:
    results = [run("collapsed", fault, 4.0) for fault in ("freeze", "partition", "reboot", "vip-move")]
    later: dict[str, Any] = {"versions": {"halab": "def"}, "began": "2026-12-01T00:00:00Z"}
    results += [run("collapsed", fault, 2.0, **later) for fault in ("api-kill", "proxy-kill")]
    screen = printed(display.screen(compare(topologies, results, dict.fromkeys(NAMES, 60), {}, Figures())))
    sources = [line.partition(":")[0] for line in screen.splitlines() if ", timers " in line]
    assert sources == ["api-kill, proxy-kill (collapsed)", "all other faults"]
    assert screen.count("commit def") == 1


def test_what_was_measured_on_several_days_is_said_to_be(topologies: dict[str, Topology]) -> None:
    results = [
        run("keepalived", "vip-owner-off", 4.0),
        run("keepalived", "api-kill", 4.0),
        run("collapsed", "vip-owner-off", 12.0),
        run("collapsed", "api-kill", 2.0, began="2026-11-20T15:00:00Z", versions={"halab": "def"}, key="4567"),
    ]
    found = compare(topologies, results, dict.fromkeys(NAMES, 60), TIMES, Figures())
    machine = "Some CPU, 2 cores, 23.5 GiB, Linux 6.1, guests emulated (TCG)"
    screen = printed(display.screen(found))
    assert f"{machine}, commit def:" in screen
    assert "api-kill (collapsed): 2026-11-20, timers" in screen
    assert "vip-owner-off; api-kill (keepalived): 2026-11-21, timers" in screen


def test_what_is_there_is_written_without_a_run(topologies: dict[str, Topology], tmp_path: Path, state: Path) -> None:
    (tmp_path / "project" / "docs").mkdir(parents=True)
    workspaces = [Workspace(tmp_path / "project", topology, state) for topology in topologies.values()]
    with pytest.raises(RefusedError, match="no fault has run"):
        action.run(workspaces, Campaign(), carry_out=False, written=workspaces, as_json=False)
    for workspace in workspaces:
        write_json(workspace.build, up("2026-11-20", 400.0, names=step_names(workspace), galera=100))
        write_json(workspace.times, up("2026-11-21", 40.0, 5, galera=10))
        result.write(workspace, run(workspace.stack, "vip-owner-off", 12.0))
    assert action.run(workspaces, Campaign(), carry_out=False, written=workspaces, as_json=False) == 0
    docs = tmp_path / "project" / "docs"
    text = (docs / "comparison.md").read_text()
    assert "| 1 min 40 s | 1 min 40 s |" in text, "a later up that did a part is none to compare"
    assert "| 12 s | 12 s |" in text
    assert sorted(path.suffix for path in docs.glob("comparison.*")) == [".json", ".md"]


@pytest.mark.parametrize("wrong", ["a step failed", "a step is missing", "nothing is known of a step's end"])
def test_an_up_that_failed_or_did_a_part_is_no_build_also_where_its_file_says_so(
    topologies: dict[str, Topology], tmp_path: Path, state: Path, wrong: str
) -> None:
    workspace = Workspace(tmp_path, topologies["collapsed"], state)
    good = up("2026-11-20", 400.0, names=step_names(workspace), galera=100)
    bad = json.loads(json.dumps({**good, "makespan": 3.0}))
    if wrong == "a step is missing":
        bad["steps"].append(dict(bad["steps"].pop(), step="controller-1"))
    elif wrong == "a step failed":
        # of a node's VM, while every step of the plan is there
        bad["steps"].append(dict(bad["steps"][-1], step="controller-1", ok=False))
    else:
        del bad["steps"][-1]["ok"]
    write_json(workspace.times, bad)
    assert action._whole_up(workspace) is None
    if wrong != "a step is missing":
        write_json(workspace.build, bad)
        assert action._whole_up(workspace) is None
    write_json(workspace.times, good)
    found = action._whole_up(workspace)
    assert found is not None
    assert found["makespan"] == good["makespan"]


@pytest.mark.parametrize("ok", [True, False])
def test_an_up_that_built_everything_and_then_did_not_verify_is_noted_as_no_build(
    topologies: dict[str, Topology], tmp_path_factory: pytest.TempPathFactory, ok: bool
) -> None:
    folder = tmp_path_factory.mktemp("s")  # short enough for the hypervisor's socket
    workspace = Workspace(folder, topologies["collapsed"], folder / "state")
    steps = tuple(StepTime(URN.format(name), 0.0, 0.1) for name in step_names(workspace))
    note_times(workspace, RunTimes(steps, 2), "qemu", Parts(), ok=ok)
    assert workspace.times.exists()
    assert workspace.build.exists() is ok


def test_an_up_that_did_only_a_part_is_no_makespan(topologies: dict[str, Topology]) -> None:
    part = {"collapsed": up("2026-11-20", 10.0, 5, galera=10)}
    found = compare(topologies, [], dict.fromkeys(NAMES, 60), part, Figures())
    assert [cost.seconds for cost in found.costs] == [None, None]


def test_the_screen_and_the_page_show_the_same_figures(found: Comparison) -> None:
    for text in (page.markdown(found), printed(display.screen(found))):
        for part in ("40 s", "4.0 s", "Linux 6.1, guests emulated (TCG)", "no quorum", "times slower"):
            assert part in text
        assert "999" not in text, "that stack is not compared"


def test_without_a_run_the_screen_says_what_to_do(topologies: dict[str, Topology]) -> None:
    console = Console(width=200, record=True, file=io.StringIO())
    console.print(display.screen(compare(topologies, [], dict.fromkeys(NAMES, 60), {}, Figures())))
    assert "No fault has run yet: use ./halab fault run NAME" in console.export_text()


def test_a_result_is_read_as_it_was_written_and_nothing_else_is(tmp_path: Path) -> None:
    from dataclasses import asdict

    from halab.host.files import write_json

    written = run("collapsed", "vip-owner-off", 12.0)
    folder = result.folder(tmp_path, "collapsed")
    write_json(folder / "20261121T150000Z-vip-owner-off.json", asdict(written))
    write_json(folder / "old.json", {"version": 0})
    (folder / "broken.json").write_text("{")
    (read,) = result.read_all(tmp_path, ["collapsed", "keepalived"])
    assert read.measured("ping") == 12.0
    assert read.met("ping")
    assert asdict(read)["probes"] == asdict(written)["probes"]


def test_an_outcome_names_the_goals_that_were_missed_and_why() -> None:
    console = Console(width=200, record=True, file=io.StringIO())
    console.print(display_fault.outcome(run("collapsed", "vip-owner-off", 40.5)))
    text = console.export_text()
    assert "goals not met: ping, api, token, database (guests are emulated on this host)" in text
    assert "controller-1 was fenced or powered off, and ran again after 31 s" in text
    assert "200 writes confirmed, 0 lost" in text
    assert "vip-owner-off: survived" in text


NO_LOSS = find("all-off").limitation(NodeKind.CONTAINERS)


def printed(shown: RenderableType) -> str:
    console = Console(width=400, record=True, file=io.StringIO())
    console.print(shown)
    return console.export_text()


def test_two_faults_have_a_limitation_and_only_in_containers() -> None:
    limited = {kind: [fault.name for fault in FAULTS if fault.limitation(kind)] for kind in NodeKind}
    assert limited == {"lxc": ["all-off", "storage-cut"], "kvm": [], "qemu": []}


@pytest.mark.parametrize("name", ["all-off", "storage-cut"])
def test_a_fault_with_a_limitation_is_accepted_and_listed_with_it(
    name: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(hypervisors, "expected_kind", lambda workspace: NodeKind.CONTAINERS)
    workspace = Workspace(ROOT, example("full"), tmp_path)
    limitation = experiment.applicable(workspace, name).limitation(NodeKind.CONTAINERS)
    (row,) = (row for row in command.listing(workspace, FAULTS) if row["name"] == name)
    assert (row["applies"], row["why_not"], row["limitation"]) == (True, "", limitation)
    assert f"inconclusive here: {limitation}" in printed(display_fault.listing(workspace.topology, NodeKind.CONTAINERS))


def test_a_run_with_a_limitation_is_inconclusive_and_never_survived() -> None:
    text = printed(display_fault.outcome(run("collapsed", "all-off", 1.0, accelerator="lxc", limitation=NO_LOSS)))
    assert text.splitlines()[-1] == f"all-off: inconclusive: nothing failed, but {NO_LOSS}"
    assert "survived" not in text


def test_a_run_with_a_limitation_can_still_fail() -> None:
    failed = run("collapsed", "all-off", 1.0, accelerator="lxc", limitation=NO_LOSS, ok=False, problem="no quorum")
    assert printed(display_fault.outcome(failed)).splitlines()[-2:] == [f"limitation: {NO_LOSS}", "all-off: no quorum"]


@pytest.mark.parametrize("ok", [True, False])
def test_a_run_with_a_limitation_changes_no_comparison(
    project: Path, topologies: dict[str, Topology], ok: bool
) -> None:
    before, workspaces = documents(project), on(project, "first", topologies)
    later = run("collapsed", "all-off", 999.0, began="2026-12-01T00:00:00Z", ok=ok, limitation=NO_LOSS)
    stored = result.read(result.write(workspaces[0], later))
    assert stored
    assert stored.limitation == NO_LOSS
    assert action.run(workspaces, Campaign(), carry_out=False, written=workspaces, as_json=False) == 0
    assert documents(project) == before


@pytest.mark.parametrize(("kind", "faults"), [("lxc", ["all-reset"]), ("kvm", ["all-off", "all-reset"])])
def test_compare_runs_no_fault_that_has_a_limitation(
    kind: str, faults: list[str], topologies: dict[str, Topology], state: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    done: list[str] = []

    def inject(cloud: Cloud, entries: Any, *_: object) -> list[Result]:
        done.append(entries[0].name)
        return [run("collapsed", entries[0].name, 1.0)]

    monkeypatch.setattr(hypervisors, "expected_kind", lambda workspace: NodeKind(kind))
    monkeypatch.setattr(experiment, "run", inject)
    monkeypatch.setattr(Cloud, "update", lambda cloud, **_: done.append("up"))
    monkeypatch.setattr(Cloud, "down", lambda cloud: done.append("down"))
    workspaces = [Workspace(state / "project", topologies["collapsed"], state)]
    assert action.run(workspaces, Campaign(["all-off", "all-reset"]), carry_out=True, written=[], as_json=False) == 0
    assert [done[0], *sorted(done[1:-1]), done[-1]] == ["up", *faults, "down"]


def test_a_machine_without_results_writes_the_same_documents_again(
    project: Path, topologies: dict[str, Topology]
) -> None:
    before = documents(project)
    assert sorted(before) == ["comparison.json", "comparison.md"]
    assert "| 41 s | 41 s |" in before["comparison.md"]
    assert "2 min 13 s" in before["comparison.md"]
    workspaces = on(project, "second", topologies)
    assert action.run(workspaces, Campaign(), carry_out=False, written=workspaces, as_json=False) == 0
    assert documents(project) == before


def test_the_table_and_the_chart_in_docs_are_those_of_the_figures_kept_there() -> None:
    docs = ROOT / "docs"
    kept = figures.read((docs / "comparison.json").read_text())
    topologies = {str(name): derive(load(ROOT, name)) for name in Variant}
    found = compare(topologies, [], dict.fromkeys(topologies, 0), {}, kept)
    assert (docs / "comparison.md").read_text() == page.markdown(found), "./halab compare --write"
    assert (docs / "headline.svg").read_text() == headline.chart(found, topologies)
    assert figures.write(comparison.to_keep(found, kept)) == (docs / "comparison.json").read_text()


def losses(outages: Sequence[float], **more: Any) -> list[Result]:
    """On each stack, controller-1 is lost with the first outage, controller-2 with the second, and so on."""
    return [
        run(stack, "node-lost", outage, victims=(f"controller-{number}",), **more)
        for stack in NAMES
        for number, outage in enumerate(outages, 1)
    ]


def chart(topologies: dict[str, Topology], results: Sequence[Result]) -> str | None:
    return headline.chart(compare(topologies, results, dict.fromkeys(topologies, 0), {}, Figures()), topologies)


def test_the_chart_shows_the_worst_loss_of_any_node_under_fast_beside_upstream(topologies: dict[str, Topology]) -> None:
    drawn = chart(topologies, [*losses([3.0, 4.5, 1.0], profile="fast"), *losses([9, 8, 50], profile="upstream")])
    assert re.findall(r">([^<]* runs\))<", drawn or "") == ["4.5 s (fast, 3 runs)", "50 s (upstream, 3 runs)"] * 2


@pytest.mark.parametrize(
    "results",
    [
        losses([3.0, 4.5]),
        losses([3.0, 4.5, 1.0])[:3],
        losses([3.0, 4.5, 1.0], ok=False, problem="a write was lost"),
        losses([3.0, 4.5, 1.0])[:3] + losses([3.0, 4.5, 1.0], versions={"halab": "def"})[3:],
        losses([9, 8, 50], profile="upstream")[:3] + losses([3.0, 4.5, 1.0], profile="fast")[3:],
    ],
    ids=["a spared node", "a missing stack", "a failed run", "two commits", "no profile in common"],
)
def test_no_chart_is_drawn_from_runs_that_are_not_alike(topologies: dict[str, Topology], results: list[Result]) -> None:
    assert chart(topologies, results) is None


def test_newer_runs_take_the_place_of_kept_ones_and_older_ones_do_not(
    project: Path, topologies: dict[str, Topology]
) -> None:
    workspaces = on(project, "second", topologies)
    newer: dict[str, Any] = {
        "began": "2026-12-17T08:00:00Z",
        "host": {**HOST, "cpu": "Other CPU"},
        "accelerator": "kvm",
    }
    result.write(workspaces[0], run("collapsed", "vip-owner-off", 3.0, **newer))
    result.write(workspaces[1], run("keepalived", "vip-owner-off", 1.0, began="2026-11-01T08:00:00Z"))
    assert action.run(workspaces, Campaign(), carry_out=False, written=workspaces, as_json=False) == 0
    text = documents(project)["comparison.md"]
    assert "| 3.0 s¹ | 41 s |" in text
    assert "- ¹ Other CPU, 2 cores, 23.5 GiB, Linux 6.1, KVM, commit abc." in text
    kept = figures.read(documents(project)["comparison.json"])
    screen = printed(display.screen(compare(topologies, [], dict.fromkeys(NAMES, 0), {}, kept)))
    assert re.search(r"vip-owner-off +ping +3.0 s \(≤5\) +another table", screen)
    assert re.search(r"vip-owner-off +ping +another table +26/41 s ✗ \(≤5\), 2 runs", screen)
    first = "Some CPU, 2 cores, 23.5 GiB, Linux 6.1, guests emulated (TCG)"
    assert [line.removesuffix(", timers patient") for line in screen.splitlines() if ": 2026" in line] == [
        f"up: 2026-11-20, {first}",
        "vip-owner-off (collapsed): 2026-12-17",
        "all-off; vip-owner-off (keepalived): 2026-11-21 to 2026-11-22",
    ]


def test_stacks_that_are_not_compared_keep_their_place_in_the_documents(
    project: Path, topologies: dict[str, Topology]
) -> None:
    before = documents(project)
    everything = on(project, "second", topologies)
    result.write(everything[1], run("keepalived", "vip-owner-off", 1.0, began="2026-12-17T08:00:00Z"))
    assert action.run(everything[:1], Campaign(), carry_out=False, written=everything, as_json=False) == 0
    assert documents(project) == before, "a newer run of a stack that was left out is not told"


def test_stacks_that_are_not_compared_keep_their_figures(project: Path, topologies: dict[str, Topology]) -> None:
    before = documents(project)
    everything = on(project, "second", topologies)
    assert action.run(everything[:1], Campaign(), carry_out=False, written=everything[:1], as_json=False) == 0
    assert "keepalived" not in documents(project)["comparison.md"]
    assert action.run(everything, Campaign(), carry_out=False, written=everything, as_json=False) == 0
    assert documents(project) == before


@pytest.mark.parametrize(
    ("text", "said"),
    [
        ("{", "Invalid JSON"),
        ("[]", "Input should be an object"),
        (
            '{"faults": {"a": {"b": {"seconds": {"well": "long"}}}}}',
            "b.seconds.well: 'long': Input should be a valid n",
        ),
        ('{"faults": {"a": {"b": {"seconds": {"well": -1}}}}}', "b.seconds.well: -1: Input should be greater than"),
        ('{"faults": {"a": {"b": {"seconds": {}, "runs": {}}}}}', "b.runs: a mapping: Dictionary should have"),
        ('{"ups": {"a": {"vms": 6, "memory": 1}}}', "ups.a.steps: a mapping: Field required"),
        ('{"ups": {"a": {"vms": 6, "memory": 1, "steps": 1, "cores": 1}}}', "ups.a.cores: 1: Unexpected"),
    ],
)
def test_a_damaged_file_of_figures_is_refused_in_a_line_before_anything_is_carried_out(
    topologies: dict[str, Topology], tmp_path: Path, text: str, said: str
) -> None:
    file = tmp_path / "docs" / "comparison.json"
    file.parent.mkdir()
    file.write_text(text)
    workspaces = on(tmp_path, "state", topologies)
    with pytest.raises(RefusedError) as refused:
        action.run(workspaces, Campaign(), carry_out=True, written=workspaces, as_json=False)
    assert str(refused.value).startswith(f"{file}: ")
    assert said in str(refused.value)
    assert "\n" not in str(refused.value)
    assert file.read_text() == text
