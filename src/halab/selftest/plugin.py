"""What `./halab test` adds to pytest: the selection of parts, and the journal of durations."""

from __future__ import annotations

from dataclasses import dataclass
from pathlib import Path

import pytest

from halab.selftest import durations, parts


@dataclass(frozen=True)
class _Recorder:
    journal: Path

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        # Not the report's location: for an imported class, that is the file that defines it.
        test_file = report.nodeid.partition("::")[0]
        durations.append(self.journal, test_file, report.duration)


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--selftest-journal", type=Path, help="Append each duration to this file.")
    parser.addoption("--selftest-part", action="append", default=[], help="Run only this part of the long tests.")


def pytest_configure(config: pytest.Config) -> None:
    journal = config.getoption("selftest_journal")
    # xdist repeats every report of its workers in the controlling process.
    if journal and not hasattr(config, "workerinput"):
        config.pluginmanager.register(_Recorder(journal))


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    chosen_parts = parts.named(config.getoption("selftest_part"))
    selections = [selection for part in chosen_parts for selection in part.selections]
    if not selections:
        return

    def is_selected(item: pytest.Item) -> bool:
        long = item.get_closest_marker("long") is not None
        return any(selection.runs(item.nodeid, long=long) for selection in selections)

    config.hook.pytest_deselected(items=[item for item in items if not is_selected(item)])
    items[:] = filter(is_selected, items)
