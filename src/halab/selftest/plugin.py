"""What `./halab test` adds to pytest: parts, the order of the files, the journal, and patience after an interrupt."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pytest

from halab.debug import ignoring
from halab.selftest import journal, parts


@dataclass(frozen=True)
class _Recorder:
    file: Path

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        # A test has passed when its call has. Its setup and its teardown count only if they do not pass.
        is_counted = (report.when == "call" or not report.passed) and not hasattr(report, "wasxfail")
        self._record(report.nodeid, report.duration, report.outcome if is_counted else "")

    def pytest_collectreport(self, report: pytest.CollectReport) -> None:
        if not report.passed:
            self._record(report.nodeid, 0.0, report.outcome)

    def _record(self, node_id: str, seconds: float, outcome: str) -> None:
        journal.append(self.file, journal.Entry(node_id, seconds, outcome))


@dataclass(frozen=True, eq=False)
class _EarlyFailures:
    """pytest explains a failure at the end of its run, which in a part can be an hour later."""

    terminal: pytest.TerminalReporter

    @pytest.hookimpl(trylast=True)
    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        if report.failed:
            self.terminal.write_sep("!", f"{report.nodeid} has failed")
            self.terminal.write_line(report.longreprtext)


@dataclass(frozen=True, eq=False)
class _Workers:
    """After an interrupt, xdist gives its workers ten seconds. They may need minutes to take their clouds down."""

    started: list[Any] = field(default_factory=list)

    @pytest.hookimpl(optionalhook=True)
    def pytest_testnodeready(self, node: Any) -> None:
        self.started.append(node)

    def pytest_keyboard_interrupt(self) -> None:
        for worker in self.started:
            worker.shutdown()
        for worker in self.started:
            with ignoring(EOFError, worker.channel.RemoteError):
                worker.channel.waitclose()


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--selftest-journal", type=Path, help="Append each result and duration to this file.")
    parser.addoption("--selftest-part", help="Run only this part of the long tests, or this benchmark.")


def pytest_configure(config: pytest.Config) -> None:
    file = config.getoption("selftest_journal")
    # xdist repeats every report of its workers in the controlling process.
    if file and not hasattr(config, "workerinput"):
        config.pluginmanager.register(_Recorder(file))
    config.pluginmanager.register(_Workers())


def pytest_sessionstart(session: pytest.Session) -> None:
    plugins = session.config.pluginmanager
    if session.config.getoption("selftest_part") and not hasattr(session.config, "workerinput"):
        plugins.register(_EarlyFailures(plugins.getplugin("terminalreporter")))


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    """It comes before `-m`, so that every level checks the markers of the long tests."""
    known = {part.name for part in (*parts.PARTS, *parts.BENCHMARKS)}
    for item in items:
        marker = item.get_closest_marker("long")
        if marker and not (marker.args and known.issuperset(marker.args)):
            raise pytest.UsageError(f"{item.nodeid}: long{marker.args}: a part of halab/selftest/parts.py is needed")
    if chosen := config.getoption("selftest_part"):
        selected = _of_part(items, chosen)
        config.hook.pytest_deselected(items=[item for item in items if item not in selected])
        items[:] = [item for item in items if item in selected]
    items[:] = _in_order(items)


def _of_part(items: Sequence[pytest.Item], chosen: str) -> set[pytest.Item]:
    """Many files are one story, so a long test runs with its file's shorter tests, unless it is marked `alone`."""
    markers = {item: item.get_closest_marker("long") for item in items}
    long_tests = {item: marker for item, marker in markers.items() if marker and chosen in marker.args}
    stories = {item.path for item, marker in long_tests.items() if not marker.kwargs.get("alone")}
    shorter_tests = {item for item, marker in markers.items() if marker is None and item.path in stories}
    return shorter_tests | long_tests.keys()


def _in_order(items: Sequence[pytest.Item]) -> list[pytest.Item]:
    """The files that are marked `early` come first, by their ranks. The others of each folder are spread evenly.

    Some tiers mostly compute and others mostly wait, so a mixture keeps the processors busy.
    """
    files = list(dict.fromkeys(item.path for item in items))
    folder_sizes = Counter(file.parent for file in files)
    placed = Counter[Path]()
    places = {}
    for file in files:
        places[file] = (1, placed[file.parent] / folder_sizes[file.parent])
        placed[file.parent] += 1
    for item in items:
        if marker := item.get_closest_marker("early"):
            places[item.path] = (0, marker.args[0])
    ranks = {file: rank for rank, file in enumerate(sorted(files, key=places.__getitem__))}
    return sorted(items, key=lambda item: ranks[item.path])
