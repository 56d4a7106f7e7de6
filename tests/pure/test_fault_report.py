"""`halab fault report` and the last line of a run."""

# The fixture `project` is imported, and each test that uses it names it again.

from __future__ import annotations

import shutil
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest

from halab.backend.kinds import NodeKind
from halab.cli.app import run as halab
from halab.fault import experiment, result, store
from halab.fault.report import charts
from halab.fault.result import Result
from halab.project import ROOT
from halab.stack import values
from halab.stack.keys import Keys
from halab.stack.workspace import Workspace
from halab.verify.browser import PROGRAM
from halab.verify.checks.messaging import SECRET
from tests.engine.browser import Browser
from tests.pure.support.comparison import run

RECORDED = ROOT / "tests/pure/fixtures/node-lost-collapsed.history.jsonl"
HOSTILE = "<img src=x onerror=document.title=1></script><a href='//example.invalid'>%{x}</a>"
pytestmark = pytest.mark.usefixtures("rivals")


def stored(folder: Path, state: Path, stack: str, planted: str = "") -> Path:
    """The result of a recorded run; `planted` becomes part of its log lines and of its requests' errors."""
    workspace = Workspace.load(folder, stack)
    history = result.folder(state, stack) / "20300101T000000Z-0000.history.jsonl"
    history.parent.mkdir(parents=True, exist_ok=True)
    text = RECORDED.read_text()
    for ordinary in ("A new membership", "no answer"):
        text = text.replace(ordinary, f"{ordinary} {planted}")
    history.write_text(text)
    measured = result.timeline(store.load(history)) | result.explanation(store.load(history))
    fields = {"history": str(history), "stack_digest": values.digest(workspace.file), **measured}
    return result.write(workspace, replace(run(stack, "node-lost", 0), **fields))


@pytest.fixture
def browser(tmp_path: Path) -> Iterator[Browser]:
    """It has no network: every name fails to resolve, and the page is told that it is offline."""
    if PROGRAM is None:
        pytest.skip("needs chromium: ./halab test --yes installs it")
    with Browser(tmp_path / "profile", "--host-resolver-rules=MAP * ~NOTFOUND") as opened:
        opened.call("Network.enable")
        offline = {"offline": True, "latency": 0, "downloadThroughput": -1, "uploadThroughput": -1}
        opened.call("Network.emulateNetworkConditions", **offline)
        opened.appear(width=1200)
        yield opened


def draw(browser: Browser, file: Path) -> None:
    browser.call("Page.navigate", url=file.as_uri())
    browser.until("document.body.dataset.drawn")
    assert browser.run("performance.getEntriesByType('resource').length") == 0


@pytest.mark.thorough
def test_the_reports_are_drawn_in_a_browser_without_a_network_and_log_lines_stay_text(
    rivals: Path,
    state: Path,
    browser: Browser,
) -> None:
    history = store.load(result.read(stored(rivals, state, "collapsed", HOSTILE)).history)
    assert halab(["fault", "report", "--output", str(rivals / "run.html")]) == 0
    draw(browser, rivals / "run.html")
    marks = "document.querySelectorAll('.chart')[1].querySelectorAll('.scatterlayer .point').length"
    assert browser.run(marks) > sum(len(track.operations) for track in history.tracks.values() if track.probe)
    labels = browser.run("[...document.querySelectorAll('.chart text')].map((label) => label.textContent.trim())")
    assert {"database", "controller-1", "fencing", "corosync waits for the token"} <= set(labels)
    assert "timers.token" in browser.run("document.querySelector('#phases').textContent")
    assert HOSTILE in browser.run("document.querySelector('#events').textContent")
    browser.run(
        """(() => {
          const chart = document.querySelectorAll('.chart')[1];
          const curveNumber = chart.data.findIndex((trace) => trace.name === 'membership');
          const pointNumber = chart.data[curveNumber].text.findIndex((text) => text.includes('onerror'));
          Plotly.Fx.hover(chart, [{ curveNumber, pointNumber }], `x${chart.data[curveNumber].yaxis}`);
        })()"""
    )
    browser.until("document.querySelector('.hovertext')?.textContent.includes('</script>')", 20)
    assert browser.run("document.querySelectorAll('img, a').length") == 0
    assert browser.run("document.title") == "node-lost on collapsed · halab"

    stored(rivals, state, "mine", HOSTILE)
    assert halab(["compare", "collapsed", "mine", "--report", str(rivals / "pair.html")]) == 0
    draw(browser, rivals / "pair.html")
    assert browser.run("document.body.dataset.drawn") == "4"
    assert "timers.token" in browser.run("document.querySelector('#files').textContent")


def test_requests_before_a_probe_s_first_answer_are_drawn_as_warm_up_and_later_ones_as_failures() -> None:
    history = store.load(RECORDED)
    sent: dict[str, list[float]] = {"warm-up": [], "failed": []}
    for trace in charts.timeline(history)["data"]:
        sent.get(trace["name"], []).extend(trace["x"])
    failures = [operation for track in history.tracks.values() for operation in track.operations if not operation.ok]
    starting = [operation for operation in failures if "is starting" in operation.error]
    assert len(sent["warm-up"]) >= len(starting) > 0
    assert max(sent["warm-up"]) < -1 < min(sent["failed"])


def test_a_report_has_none_of_the_stack_s_secrets(rivals: Path, state: Path) -> None:
    secret = Keys.create("collapsed", state).secrets.value(SECRET)
    stored(rivals, state, "collapsed", f"rabbit://nova:{secret}@controller-1")
    assert halab(["fault", "report", "-o", str(rivals / "run.html")]) == 0
    page = (rivals / "run.html").read_text()
    assert secret not in page
    assert "rabbit://nova:[secret]@controller-1" in page


def test_a_result_or_a_history_is_taken_from_any_folder(
    rivals: Path,
    state: Path,
    capsys: pytest.CaptureFixture[str],
) -> None:
    file = stored(rivals, state, "mine")
    moved = Path(shutil.move(file.parent, rivals / "artifacts"))
    (history,) = moved.glob("*.jsonl")
    for given in (moved / file.name, history):
        assert halab(["fault", "report", str(given)]) == 0
        assert "<h1>node-lost on mine</h1>" in Path(capsys.readouterr().out.strip()).read_text()
    (moved / file.name).unlink()
    assert halab(["fault", "report", str(history)]) == 0
    assert "<h1>A scenario</h1>" in Path(capsys.readouterr().out.strip()).read_text()


@pytest.mark.parametrize(
    ("arguments", "rule"),
    [
        ("--stack keepalived", "no fault has run on it"),
        ("absent.json", "a result or a history is needed"),
        ("stacks/Pulumi.mine.yaml", "a result of ./halab fault run"),
        ("cut.jsonl", "is not a readable history"),
        ("huge.jsonl", "at most 256 MiB"),
        ("--output stacks/Pulumi.mine.yaml", "a name with .html in an existing folder"),
        ("--output absent/run.html", "a name with .html in an existing folder"),
    ],
)
def test_bad_input_is_refused_in_one_line_and_nothing_is_written(
    rivals: Path,
    state: Path,
    capsys: pytest.CaptureFixture[str],
    monkeypatch: pytest.MonkeyPatch,
    arguments: str,
    rule: str,
) -> None:
    stored(rivals, state, "collapsed")
    monkeypatch.chdir(rivals)
    Path("cut.jsonl").write_text("{\n")
    with Path("huge.jsonl").open("w") as huge:
        huge.truncate(1 << 30)
    assert halab(["fault", "report", *arguments.split()]) == 2
    (line,) = capsys.readouterr().err.splitlines()
    assert rule in line
    assert not [*rivals.rglob("*.html"), *state.rglob("*.html")]


@pytest.mark.parametrize(("options", "code"), [([], 0), (["--json"], 0), (["--strict"], 1)])
@pytest.mark.parametrize("faults", [["freeze"], ["freeze", "api-kill"]])
def test_the_last_line_names_a_missed_goal_and_only_strict_fails_for_it(
    rivals: Path,
    capsys: pytest.CaptureFixture[str],
    monkeypatch: pytest.MonkeyPatch,
    faults: list[str],
    options: list[str],
    code: int,
) -> None:
    def runs(*_: object) -> Iterator[Result]:
        yield from (run("collapsed", name, 27 if name == "freeze" else 1) for name in faults)

    monkeypatch.setattr(experiment, "run", runs)
    monkeypatch.setattr("halab.stack.hypervisors.expected_kind", lambda workspace: NodeKind.CONTAINERS)
    monkeypatch.setattr("halab.cli.options.deployed", lambda stack: Workspace.load(rivals, stack))
    assert halab(["fault", "run", *faults, *options]) == code
    printed = capsys.readouterr()
    last = (printed.err if options else printed.out).splitlines()[-1]
    assert "freeze: " in last
    assert "goals not met: ping" in last
