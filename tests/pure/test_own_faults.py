"""The faults, probes and checkers of extensions, on a stand-in cloud."""

from __future__ import annotations

import json
import random
import shutil
from pathlib import Path
from typing import Any

import pytest

from halab import HalabError, RefusedError
from halab.cli import app
from halab.compare import command as compare
from halab.compare.campaign import Campaign
from halab.dashboard import feed
from halab.dashboard.command import Board
from halab.fault import (
    History,
    Operation,
    Track,
    Workload,
    additions,
    checkers,
    experiment,
    standard,
    watch,
    workloads,
)
from halab.fault.history import Outcome
from halab.fault.injection import Injection
from halab.fault.report import command as report
from halab.fault.result import Result
from halab.fault.scenario import Scenario
from halab.fault.targets import Targets
from halab.fault.verdict import judge
from halab.snapshot import golden
from halab.stack.connection import undo
from halab.stack.workspace import Workspace
from tests.pure.standins.hypervisor import StandIn
from tests.pure.support.faults import EXAMPLE, quicken_scenarios, with_extensions
from tests.pure.support.stacks import PROJECT

IMPORTS = "from halab.fault import *\n"
FAULT = 'NamedFault("mine", "a script", lambda cloud: faults.Script(cloud.nodes[0], "break", undo="mend"), lasts=0.1'
WHOLE = f"""
class Numbers(Workload):
    interval, timeout = 0.01, 1e4
    def invoke(self, n): return n
    def final_read(self): return KEPT

KEPT = 7
FAULTS = [{FAULT}, goals={{"numbers": 2, "healthy": 900}})]
PROBES = {{"numbers": Numbers}}
CHECKERS = {{"seven are kept": lambda history: Verdict(history["numbers"].final == 7, "counted")}}
"""
SERVICE = "name: designate\napi: {port: 9001, wsgi: /usr/bin/designate-wsgi, catalog_type: dns, listing: /v2/zones}\n"
GUIDE = (PROJECT / "docs/guides/own-faults.md").read_text()


def extension(folder: Path, code: str, service: str = "") -> Path:
    folder.mkdir(exist_ok=True)
    (folder / "faults.py").write_text(IMPORTS + code)
    if service:
        (folder / "service.yaml").write_text(service)
    return folder


class Steady(Workload):
    """Stands for each of halab's own probes."""

    interval, timeout = 0.05, 1e4

    def __init__(self, *arguments: object, **options: object) -> None: ...

    def invoke(self, n: int) -> int:
        return n

    def final_read(self) -> dict[str, list[int]]:
        return {}


@pytest.fixture(autouse=True)
def without_a_network(monkeypatch: pytest.MonkeyPatch, state: Path) -> None:
    quicken_scenarios(monkeypatch)
    for name in set(workloads.__all__) - {"Keystone", "ServiceClient"}:
        monkeypatch.setattr(workloads, name, Steady)
    monkeypatch.setattr(workloads.Keystone, "of", lambda cloud: None)
    monkeypatch.setattr(standard, "checks", lambda *_, **__: [checkers.recovered])
    monkeypatch.setattr(standard, "verified", lambda cloud: [])
    monkeypatch.setattr(standard, "clear_failures", lambda cloud: None)
    monkeypatch.setattr(golden, "known_key", lambda workspace: "")
    monkeypatch.setenv("HALAB_PROJECT", str(state))
    monkeypatch.setenv("HALAB_STATE", str(state))


def ran(cloud: StandIn) -> Result:
    entry = experiment.applicable(cloud.workspace, "mine")
    (result,) = experiment.run(cloud, [entry], experiment.Options(restore="", timeout=1e4), print)
    return result


def compared(workspace: Workspace, capsys: pytest.CaptureFixture[str], *others: Workspace) -> dict[str, list[Any]]:
    """The cells of the fault `mine`, by measure."""
    capsys.readouterr()
    assert compare.run([workspace, *others], Campaign(), carry_out=False, written=(), as_json=True) == 0
    rows = json.loads(capsys.readouterr().out)["rows"]
    return {row["measure"]: row["cells"] for row in rows if row["fault"] == "mine"}


def test_the_example_has_ten_lines_and_is_listed_with_its_goal(state: Path, capsys: pytest.CaptureFixture[str]) -> None:
    code = (EXAMPLE / "faults.py").read_text()
    assert len(code.splitlines()) == 10
    assert code in GUIDE
    with_extensions(state, EXAMPLE)
    assert app.run(["fault", "list", "--stack", "mine", "--json"]) == 0
    last = json.loads(capsys.readouterr().out)["faults"][-1]
    assert (last["name"], last["applies"], last["goals"]) == ("glance-hang", True, {"listing": 10})


def test_a_fault_runs_with_its_probe_and_its_checker_and_is_compared(
    state: Path, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    cloud = with_extensions(state, extension(tmp_path, WHOLE))
    result = ran(cloud)
    assert cloud.hypervisor.done == ["controller-1: break", "controller-1: mend"]
    assert (result.ok, result.goals) == (True, {"numbers": 2, "well": 900})
    assert result.probes["numbers"]["asked"] > 0
    assert {"check": "seven are kept", "ok": True, "verdict": "pass", "evidence": "counted"} in result.checks
    own, stock = compared(cloud.workspace, capsys, Workspace.load(PROJECT, "collapsed", state))["numbers"]
    assert (own["runs"], own["goal"]) == (1, 2)
    assert stock["note"] == "it lacks the extension with this fault"


@pytest.mark.parametrize(
    ("change", "verdict", "problem"),
    [
        ("KEPT = 6", "fail", "fail: seven are kept: counted"),
        ('CHECKERS = {"mine": lambda history: 1 / 0}', "unknown", "faults.py:12: ZeroDivisionError: division by zero"),
        ('CHECKERS = {"mine": lambda history: True}', "unknown", "the checker returned true: a Verdict is needed"),
    ],
)
def test_a_checker_that_fails_or_breaks_spoils_the_verdict_but_not_the_result(
    state: Path, tmp_path: Path, change: str, verdict: str, problem: str
) -> None:
    result = ran(with_extensions(state, extension(tmp_path, WHOLE + change)))
    assert result.verdict == verdict
    assert result.problem.endswith(problem)


def test_a_stored_run_is_compared_and_reported_after_its_extension_is_gone(
    state: Path, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    folder = extension(tmp_path / "mine", WHOLE)
    workspace = (cloud := with_extensions(state, folder)).workspace
    ran(cloud)
    shutil.rmtree(folder)
    assert compared(workspace, capsys)["numbers"][0]["runs"] == 1
    assert report.report(workspace, None, tmp_path / "run.html") == 0
    assert "seven are kept" in (tmp_path / "run.html").read_text()


def test_the_standard_report_of_a_scenario_has_the_extension_s_checks(state: Path, tmp_path: Path) -> None:
    cloud = with_extensions(state, extension(tmp_path, WHOLE + "KEPT = 6"))
    with Scenario(cloud, standard.clients(cloud)) as run:
        pass
    assert str(standard.report(run).verdicts[0]) == "fail: seven are kept: counted"


def test_an_interrupted_fault_is_undone_after_its_extension_is_gone(state: Path, tmp_path: Path) -> None:
    folder = extension(tmp_path / "mine", WHOLE)
    cloud = with_extensions(state, folder)
    journal = undo.Journal(cloud.connection)
    standard.named_fault(cloud, "mine").inject(Injection(cloud, random.Random(), journal))
    journal.close()
    shutil.rmtree(folder)
    undo.replay_interrupted(cloud.connection)
    assert cloud.hypervisor.done == ["controller-1: break", "controller-1: mend"]


@pytest.mark.parametrize(
    ("code", "reason"),
    [
        ("FAULTS = [", ":2: SyntaxError: '[' was never closed"),
        ("import no_such_module", ":2: ModuleNotFoundError: No module named 'no_such_module'"),
        ("FAULTS = 3", ": FAULTS: 3: a list of halab.fault.NamedFault is needed"),
        ("FAULTS = ['x']", ": FAULTS: 'x': each item must be a halab.fault.NamedFault"),
        ("FAULTS = [NamedFault('node-lost', 'x', id)]", ": FAULTS: 'node-lost': halab already has this name"),
        ("FAULTS = [NamedFault('../x', 'x', id)]", ": FAULTS: name: '../x': a name of up to 48"),
        ("FAULTS = [NamedFault('x', 'a\\nb', id)]", ": FAULTS: x: does: 'a\\nb': a line of text is needed"),
        ("FAULTS = [NamedFault('x', 'x', 3)]", ": FAULTS: x: make: 3: a function"),
        ("FAULTS = [NamedFault('x', 'x', id, lasts=-1)]", ": FAULTS: x: lasts: -1: seconds from 0 to 3600"),
        ("FAULTS = [NamedFault('x', 'x', id, goals={'api': '5'})]", ": FAULTS: x: goals: a mapping: a dict from"),
        ("FAULTS = [NamedFault('x', 'x', id, goals={'tokn': 5})]", ": FAULTS: x: goals: 'tokn': did you mean"),
        ("FAULTS = [NamedFault('x', 'x', id, goals={1: 5})]", ": FAULTS: x: goals: 1: one of ping"),
        ("PROBES = [Workload]", ": PROBES: a list: a dict is needed"),
        ("PROBES = {'x': dict}", ": PROBES: x: <class 'dict'>: a subclass of halab.fault.Workload is needed"),
        ("PROBES = {'token': Workload}", ": PROBES: 'token': halab already has this name"),
        ("PROBES = {'x.span': Workload}", ": PROBES: 'x.span': a name of up to 48"),
        ("CHECKERS = {'x': 3}", ": CHECKERS: x: 3: a function from a History to a Verdict is needed"),
        ("CHECKERS = {3: id}", ": CHECKERS: 3: each key must be a line of text"),
    ],
)
def test_a_mistake_is_one_line_with_the_file_and_the_reason(
    state: Path, tmp_path: Path, capsys: pytest.CaptureFixture[str], code: str, reason: str
) -> None:
    with_extensions(state, extension(tmp_path, code))
    for command in (["fault", "list"], ["fault", "run", "api-kill"], ["fault", "explore", "-o", str(tmp_path / "o")]):
        assert app.run([*command, "--stack", "mine"]) == 2
        (line,) = capsys.readouterr().err.splitlines()
        assert f"{tmp_path}/faults.py{reason}" in line


def test_two_extensions_cannot_share_a_name(state: Path, tmp_path: Path) -> None:
    first, second = extension(tmp_path / "a", WHOLE), extension(tmp_path / "b", WHOLE)
    with pytest.raises(RefusedError, match=f"{second}/faults.py: FAULTS: 'mine': {first}/faults.py already has"):
        additions.of(with_extensions(state, first, second).workspace)


def test_no_probe_can_take_the_place_of_one_of_halab_s(state: Path, tmp_path: Path) -> None:
    canary: Any = type("Canary", (), {"peer": True, "volume": True})
    for name in standard.clients(with_extensions(state), canary=canary):
        cloud = with_extensions(state, extension(tmp_path / name, f"PROBES = {{{name!r}: Workload}}"))
        with pytest.raises(RefusedError, match="halab already has this name"):
            standard.clients(cloud)


@pytest.mark.parametrize(
    ("change", "reason"),
    [
        ("FAULTS = [NamedFault('mine', 'x', lambda cloud: cloud.nothing)]", "faults.py:12: AttributeError"),
        ("FAULTS = [NamedFault('mine', 'x', lambda cloud: None)]", "make returned nothing: a Fault is needed"),
        ("Numbers.setup = lambda self, cloud: 1 / 0", "faults.py:12: ZeroDivisionError"),
        ("FAULTS = [NamedFault('mine', 'x', lambda cloud: Fault([], 'x'))]", "faults.py: NotImplementedError"),
    ],
)
def test_code_that_fails_before_the_fault_is_named_and_breaks_nothing(
    state: Path, tmp_path: Path, change: str, reason: str
) -> None:
    cloud = with_extensions(state, extension(tmp_path, WHOLE + change))
    with pytest.raises(HalabError, match=reason):
        ran(cloud)
    assert cloud.hypervisor.done == []


@pytest.mark.parametrize("command", [["status"], ["down"], ["fault", "run", "--help"]])
def test_status_down_and_help_import_no_faults(
    state: Path, tmp_path: Path, command: list[str], capsys: pytest.CaptureFixture[str]
) -> None:
    with_extensions(state, extension(tmp_path, "open(__file__ + '.imported', 'w').close()"))
    app.run([*command, "--stack", "mine"])
    assert "No such option" not in capsys.readouterr().err
    assert not (tmp_path / "faults.py.imported").exists()
    app.run(["fault", "list", "--stack", "mine"])
    assert (tmp_path / "faults.py.imported").exists()


def test_the_dashboard_offers_the_fault_and_names_its_victim(state: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    cloud = with_extensions(state, EXAMPLE)
    monkeypatch.setattr(feed, "document", lambda report: {})
    monkeypatch.setattr(feed, "next_command", lambda topology, report: "")
    assert Board(cloud.workspace).state()["faults"][-1]["name"] == "glance-hang"
    assert feed.observe(cloud)["hits"]["glance-hang"] == "glance-api on controller-3 stopped by SIGSTOP"


def test_a_watch_can_have_a_goal_for_the_probe_but_not_the_fault_s_name(state: Path, tmp_path: Path) -> None:
    cloud = with_extensions(state, extension(tmp_path, WHOLE))
    added = additions.of(cloud.workspace)
    assert watch.goals(["numbers=3"], cloud.topology, added) == {"numbers": 3}
    with pytest.raises(RefusedError, match="a fault of an extension has that name"):
        watch.watched(["true"], "mine", added=added)


def test_a_brought_service_gets_half_dead_faults_and_a_probe(state: Path, tmp_path: Path) -> None:
    cloud = with_extensions(state, extension(tmp_path, "", SERVICE), service="designate")
    entries = additions.of(cloud.workspace).faults
    assert {entry.name: str(entry.plan(Targets(cloud), random.Random())) for entry in entries} == {
        "designate-hang": "designate-api on controller-3 stopped by SIGSTOP",
        "designate-port-cut": "TCP ports 9001 blocked on controller-3",
        "designate-peer-cut": "the link between controller-3 and controller-1 cut",
        "designate-lossy": "controller-3 loses 10% of its packets, delays the rest 100 ms",
        "designate-slow": "designate-api on controller-3 stopped for 0.9 s of every second",
        "designate-large-frames": "controller-3 drops its frames of over 600 bytes",
    }
    assert all(entry.goals(cloud.topology)["designate-api"] == 10 for entry in entries)
    assert "designate" in standard.clients(cloud)["designate-api"].needs


def test_nothing_of_an_extension_applies_while_no_node_runs_its_service(state: Path, tmp_path: Path) -> None:
    cloud = with_extensions(state, extension(tmp_path, WHOLE, SERVICE))
    added = additions.of(cloud.workspace)
    assert (added.probes, added.checkers) == ({}, ())
    with pytest.raises(RefusedError, match="does not apply to stack mine: no node runs designate"):
        experiment.applicable(cloud.workspace, "mine")


@pytest.mark.parametrize(("listed", "verdict"), [(["a", "b"], "pass"), (["a"], "pass"), (["b"], "fail")])
def test_the_designate_example_s_checker_misses_only_what_was_acknowledged(
    state: Path, tmp_path: Path, listed: list[str], verdict: str
) -> None:
    code = (PROJECT / "examples/designate/faults.py").read_text()
    added = additions.of(with_extensions(state, extension(tmp_path, code)).workspace)
    operations = (Operation(1, 0, 1, value="a"), Operation(2, 1, 2, Outcome.UNKNOWN))
    history = History({name: Track(name, operations, final_value=listed) for name in added.probes})
    assert judge(history, added.checkers).state == verdict
