"""The pytest plugin, in pytest runs of their own, with a stand-in for halab.Cloud."""

from __future__ import annotations

import os
import re
import tempfile
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import pytest

from halab import children
from halab.project import MODULES
from tests.warm_python import Fork

_PYTEST = str(Path(pytest.__file__).with_name("__main__.py"))
HEAD = """
import os, signal, sys, time
from pathlib import Path
import pytest
from conftest import note
halab = pytest.mark.halab

def until(text, times=1):
    while Path("calls.txt").read_text().count(text) < times:
        time.sleep(0.02)
"""


@dataclass
class Project:
    pytester: pytest.Pytester
    state: Path

    def run(self, tests: str, *options: str) -> pytest.RunResult:
        (self.pytester.path / "calls.txt").write_text("")
        (self.pytester.path / "test_it.py").write_text(HEAD + tests)
        folder = self.pytester.path
        command = [_PYTEST, f"--basetemp={folder}/tmp", "-p", "halab.pytest_plugin", *options]
        process = Fork(command, folder, os.environ)
        with process.stdin, process.stdout, process.stderr:
            readers = [children.in_thread(stream.read) for stream in (process.stdout, process.stderr)]
            try:
                said = [reader.result(timeout=100) for reader in readers]
            except TimeoutError:
                process.kill()
                raise
        print(*said)
        return pytest.RunResult(process.wait(), *(text.splitlines() for text in said), duration=0.0)

    @property
    def calls(self) -> list[str]:
        """Of the last run. "up pytest-collapsed-0a1b2c3d-1" is shortened to "up collapsed-1"."""
        return re.sub(r"pytest-(\w+)-[0-9a-f]{8}", r"\1", (self.pytester.path / "calls.txt").read_text()).splitlines()

    @property
    def clouds(self) -> list[str]:
        return [stack.name for stack in self.state.glob("stacks/[!.]*")]


@pytest.fixture
def project(pytester: pytest.Pytester, monkeypatch: pytest.MonkeyPatch) -> Iterator[Project]:
    pytester.makeconftest((Path(__file__).parent / "standins/pytest_cloud.py").read_text())
    with tempfile.TemporaryDirectory(prefix="hl") as folder:
        monkeypatch.setenv("HALAB_STATE", f"{folder}/s")
        monkeypatch.setenv("HALAB_CACHE", f"{folder}/c")
        monkeypatch.setenv("PYTHONPATH", os.pathsep.join(map(str, MODULES)))
        monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
        yield Project(pytester, Path(folder, "s"))


def test_tests_keep_their_order_and_share_a_cloud_which_is_down_before_the_next_comes_up(project: Project) -> None:
    tests = """
def test_a(cloud): note("a")
def test_without_a_cloud(): note("between")
@halab("cloned")
def test_b(cloud): note("b")
@halab("keepalived")
def test_c(cloud): note("c")
@halab("keepalived")
@pytest.mark.skip
def test_skipped(cloud): ...
def test_after_the_skip(): note("after")
def test_d(cloud): note("d")
def test_last(): note("last")
"""
    project.run(tests, "--halab-stack=cloned").assert_outcomes(passed=7, skipped=1)
    assert project.calls == [
        *("up cloned-1", "a", "between", "b", "down cloned-1"),
        *("up keepalived-1", "c", "down keepalived-1", "after"),
        *("up cloned-1", "d", "down cloned-1", "last"),
    ]


def test_a_cloud_is_restored_only_after_a_fault_or_a_request_and_only_for_another_test(project: Project) -> None:
    tests = """
def test_fails(cloud): note("fails"); assert False
@halab(restore=False)
def test_forbids(cloud): note("forbids"); cloud.injections += 1
def test_reads(cloud): note("reads")
def test_injects(cloud): note("injects"); cloud.injections += 1
@halab(restore=True)
def test_requests(cloud): note("requests")
def test_removes(cloud): cloud.down()
def test_last(cloud): note("last"); cloud.injections += 1
"""
    project.run(tests).assert_outcomes(passed=6, failed=1)
    assert [call.split()[0] for call in project.calls] == [
        *("up", "fails", "forbids", "reads", "injects", "down"),
        *("up", "requests", "down", "up", "down", "up", "last", "down"),
    ]


def test_a_test_that_asks_for_it_gets_a_cloud_that_is_reset_or_else_a_new_one(project: Project) -> None:
    tests = """
@halab(reset=True)
def test_first(cloud): note("first")
def test_plain(cloud): note("plain")
@halab(reset=True)
def test_drifts(cloud): note("drifts"); cloud.has_drifted = True
@halab(reset=True)
def test_last(cloud): note("last")
"""
    project.run(tests).assert_outcomes(passed=4)
    assert [call.split()[0] for call in project.calls] == [
        *("up", "reset", "first", "plain", "reset", "drifts"),
        *("reset", "down", "up", "reset", "last", "down"),
    ]


@pytest.mark.parametrize(
    "damage",
    [
        "cloud.disruptions += 1",
        "cloud.report = replace(cloud.report, problems=(Trouble('glance-api is inactive', Reason.UNIT_STOPPED),))",
        "cloud.report = None",
    ],
    ids=["a node was powered off", "a command stopped a service", "no node answers"],
)
def test_a_cloud_that_a_test_broke_without_a_scenario_is_restored_for_the_next(project: Project, damage: str) -> None:
    tests = f"""
from dataclasses import replace
from halab.status import Reason, Trouble
def test_breaks(cloud): {damage}
def test_next(cloud): assert cloud.status().healthy
"""
    project.run(tests).assert_outcomes(passed=2)
    assert [call.split()[0] for call in project.calls] == ["up", "down", "up", "down"]


def test_a_test_s_marker_adds_to_its_module_s_unless_it_names_a_stack(project: Project) -> None:
    tests = """
pytestmark = halab("collapsed", set={"timers.token": 4000, "timers.recheck": 77}, golden=False)
def seen(cloud):
    timers = cloud.workspace.topology.stack.timers
    return timers.token == 5000, timers.recheck == 77, cloud.options
@halab(set={"timers.token": 5000}, overcommit=True)
def test_adds(cloud): assert seen(cloud) == (True, True, {"golden": False, "overcommit": True})
def test_module(cloud): assert seen(cloud) == (False, True, {"golden": False})
@halab("collapsed")
def test_own(cloud): assert seen(cloud) == (False, False, {})
"""
    project.run(tests).assert_outcomes(passed=3)
    assert len(set((project.pytester.path / "calls.txt").read_text().split()) - {"up", "down"}) == 3


def test_a_failed_test_s_report_names_a_folder_with_status_logs_and_its_own_masked_histories(project: Project) -> None:
    tests = """
def write(cloud, name):
    folder = cloud.workspace.state / "faults" / cloud.name
    folder.mkdir(parents=True, exist_ok=True)
    (folder / f"{name}.history.jsonl").write_text("X-Auth-Token: hunter2")
def test_passes(cloud): write(cloud, "earlier")
@pytest.mark.parametrize("path", ["../a"])
def test_fails(cloud, path): write(cloud, "own"); cloud.report = None; assert False
"""
    result = project.run(tests)
    (folder,) = (project.pytester.path / "halab-logs").iterdir()
    result.stdout.fnmatch_lines([f"the status, logs and histories of pytest-collapsed-* are in {folder}"])
    assert {file.name: file.read_text() for file in folder.iterdir()} == {
        "node.log": "journal",
        "own.history.jsonl": "X-Auth-Token: [secret]",
        "status.json": '{\n "error": "no node answers"\n}',
    }


def test_a_failed_test_s_report_says_what_is_wrong_with_the_cloud_and_how_long_its_nodes_have_run(
    project: Project,
) -> None:
    tests = """
from dataclasses import replace
from halab.status.model import NodeLine, Reason, Trouble
def test_fails(cloud):
    cloud.report = replace(
        cloud.report,
        nodes=(NodeLine("controller-1", "running", "online", 9, (), ""),),
        problems=(Trouble("X-Auth-Token: hunter2", Reason.REQUEST_FAILED),),
        history=("controller-1 was fenced",),
    )
    assert False
"""
    project.run(tests).stdout.fnmatch_lines(
        [
            "it is degraded",
            "X-Auth-Token: [[]secret]",
            "controller-1 was fenced",
            "its nodes have been up for: controller-1 9 s",
        ],
        consecutive=True,
    )


def test_the_logs_of_a_failed_test_go_to_the_folder_that_halab_logs_names(project: Project) -> None:
    project.run("def test_fails(cloud): assert False", "--halab-logs=reports/clouds").assert_outcomes(failed=1)
    (folder,) = (project.pytester.path / "reports/clouds").iterdir()
    assert (folder / "node.log").read_text() == "journal"
    assert not (project.pytester.path / "halab-logs").exists()


@pytest.mark.parametrize(
    ("passphrase", "said", "files"),
    [("ours", "*halab snapshot import */cloud.halab*", 1), ("fails", "*was not exported: the disk is full", 0)],
)
def test_only_a_failed_test_s_cloud_is_exported_and_its_snapshot_does_not_stay(
    project: Project, monkeypatch: pytest.MonkeyPatch, passphrase: str, said: str, files: int
) -> None:
    monkeypatch.setenv("HALAB_EXPORT_PASSPHRASE", passphrase)
    result = project.run("def test_passes(cloud): ...\ndef test_fails(cloud): assert False", "--halab-export")
    result.stdout.fnmatch_lines([said])
    assert project.calls == ["up collapsed-1", "save as_it_is=True", "delete", "down collapsed-1"]
    assert len(list(project.pytester.path.glob("halab-logs/*test_fails/cloud.halab"))) == files


def test_an_export_without_a_passphrase_is_refused_before_any_cloud_starts(project: Project) -> None:
    project.run("def test_it(cloud): ...", "--halab-export").stderr.fnmatch_lines(["*HALAB_EXPORT_PASSPHRASE is not*"])
    assert project.calls == []


def test_a_kept_cloud_is_named_reused_restored_after_a_fault_and_removed_by_a_run_without_keep(
    project: Project,
) -> None:
    reads, injects = "def test_it(cloud): ...", "def test_it(cloud): cloud.injections += 1"
    result = project.run(reads, "--halab-keep")
    (name,) = project.clouds
    result.stdout.fnmatch_lines([f"{name} is kept*", f"*halab ssh --stack {name}", f"*halab down --stack {name}"])
    project.run(injects, "--halab-keep")
    assert project.calls == ["reuse collapsed-1"]
    assert "is kept" not in project.run(reads).stdout.str()
    assert project.calls == ["down collapsed-1", "up collapsed-1", "down collapsed-1"]


def test_bad_markers_get_one_line_each_and_the_user_s_own_clouds_are_not_touched(project: Project) -> None:
    (project.state / "stacks/collapsed").mkdir(parents=True)
    tests = """
@pytest.mark.parametrize("_", [pytest.param(n, marks=mark) for n, mark in enumerate([
    halab("colapsed"), halab("collapsed", "cloned"), halab(3), halab(kepe=True), halab(restore="no"), halab(set={1: 2}),
    halab(set={"timers.tokn": 1}), halab(name="collapsed"), halab(name="collapsed", state=os.environ["HALAB_STATE"]),
    halab(),
])])
def test_it(cloud, _): ...
"""
    result = project.run(tests)
    result.assert_outcomes(passed=1, errors=9)
    lines = [
        "stack: 'colapsed': there are *collapsed, *",
        "marker: ('collapsed', 'cloned'): one stack is needed; *",
        "marker: stack: 3: a name is needed",
        "marker: kepe: no such option; there are stack, *",
        "marker: restore: 'no': True or False is needed",
        "marker: set: {1: 2}: a dict such as *",
        "*timers.tokn*",
        "marker: name: 'collapsed': a state folder for the tests is needed too (state=)",
        "marker: name: 'collapsed': * is up, and *",
    ]
    expected = [text for line in lines for text in ("*ERROR at setup of*", f"halab: {line}")]
    result.stdout.fnmatch_lines(expected, consecutive=True)
    assert (project.calls, project.clouds) == (["up collapsed-1", "down collapsed-1"], ["collapsed"])


@pytest.mark.parametrize(
    ("variable", "message", "line", "calls"),
    [
        ("FAILURE", "galera did not start", "galera did not start", ["up collapsed-1", "down collapsed-1"]),
        ("REFUSAL", "no root\nno room: add --overcommit", "no root; no room: add overcommit=True to the marker", []),
    ],
)
def test_a_cloud_that_does_not_start_is_removed_and_not_tried_again(
    project: Project, monkeypatch: pytest.MonkeyPatch, variable: str, message: str, line: str, calls: list[str]
) -> None:
    monkeypatch.setenv(variable, message)
    result = project.run("def test_a(cloud): ...\ndef test_b(cloud): ...")
    result.stdout.fnmatch_lines([f"halab: {line}", f"halab: collapsed did not start for an earlier test: {line}"])
    assert (project.calls, project.clouds) == (calls, [])


@pytest.mark.parametrize("end", ["raise KeyboardInterrupt", "os.kill(os.getpid(), signal.SIGTERM); time.sleep(60)"])
def test_an_interrupted_run_takes_its_cloud_down(project: Project, end: str) -> None:
    result = project.run(f"def test_a(cloud): ...\ndef test_between(): {end}\ndef test_b(cloud): ...")
    assert (result.ret, project.calls) == (pytest.ExitCode.INTERRUPTED, ["up collapsed-1", "down collapsed-1"])


def test_the_next_run_removes_the_cloud_of_a_killed_run(project: Project) -> None:
    project.run("def test_it(cloud): os.kill(os.getpid(), signal.SIGKILL)")
    assert len(project.clouds) == 1
    project.run("def test_it(cloud): ...", "--halab-stack=cloned")
    assert project.calls == ["down collapsed-1", "up cloned-1", "down cloned-1"]


def test_workers_have_a_cloud_each_and_that_of_a_crashed_worker_is_removed(project: Project) -> None:
    tests = """
def test_passes(cloud): until("up", 2)
def test_crashes(cloud): until("down"); os._exit(1)
"""
    result = project.run(tests, "-p", "xdist", "-n2", "--max-worker-restart=0")
    result.assert_outcomes(passed=1, failed=1)
    result.stdout.fnmatch_lines(["pytest-collapsed-* was left by a killed process and is now down"])
    assert sorted(project.calls) == ["down collapsed-1", "down collapsed-2", "up collapsed-1", "up collapsed-2"]


def test_a_worker_waits_for_the_room_that_another_worker_s_cloud_takes(
    project: Project, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("ONE_CLOUD", str(project.pytester.path / "room"))
    tests = "@pytest.mark.parametrize('n', [1, 2])\ndef test_it(cloud, n): until('refused'); time.sleep(0.5)"
    project.run(tests, "-p", "xdist", "-n2").assert_outcomes(passed=2)
    assert [call.split()[0] for call in project.calls if "refused" not in call] == ["up", "down", "up", "down"]


def test_a_run_without_clouds_imports_nothing_of_the_api(project: Project) -> None:
    project.pytester.makeconftest("note = None")
    tests = """
def test_it():
    loaded = {name.split(".")[1] for name in sys.modules if name.startswith("halab.")}
    assert loaded == {"debug", "errors", "project", "pytest_plugin"}
"""
    project.run(tests).assert_outcomes(passed=1)
