"""Today's code opens what released versions stored of explorations and upgrades, and can pin the next release."""

from __future__ import annotations

import json
from dataclasses import asdict
from pathlib import Path
from typing import Any

import pytest
from rich.console import Console

from halab.components.model.topology import derive
from halab.components.variant import Stack, load_deployed
from halab.fault import result, store
from halab.fault.explore import journal
from halab.image import locks
from halab.stack import pulumi_backend
from halab.upgrade import PhaseResult, Rehearsal, display
from tests.released import ORIGIN, RELEASES, STACK, UPGRADING_RELEASES, formats, record, surface, unpack


@pytest.fixture(params=UPGRADING_RELEASES)
def sample(request: pytest.FixtureRequest, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    unpack(request.param, "formats", tmp_path)
    monkeypatch.setenv("HALAB_CACHE", str(tmp_path / "cache"))
    return tmp_path


def expected(sample: Path) -> dict[str, Any]:
    return json.loads((sample / "expected.json").read_text())


def includes(read: Any, written: Any) -> bool:
    """Whether everything that was written has been read. Today's types may have more fields."""
    if isinstance(written, dict):
        return all(key in read and includes(read[key], value) for key, value in written.items())
    if isinstance(written, list):
        return len(read) == len(written) and all(map(includes, read, written, strict=True))
    return read == written


def deployed(sample: Path) -> Stack:
    stack = load_deployed(STACK, sample / "state/stacks" / STACK / "stack.yaml")
    assert stack
    return stack


def test_a_lost_or_changed_value_is_noticed_at_any_depth() -> None:
    written = {"a": [{"b": 1}]}
    assert includes({"a": ({"b": 1, "new": 2},)}, written)
    assert not any(includes(read, written) for read in ({}, {"a": []}, {"a": [{}]}, {"a": [{"b": 2}]}))


def test_a_history_is_read_whole(sample: Path) -> None:
    history = store.load(result.folder(sample / "state", STACK) / formats.HISTORY)
    assert includes(asdict(history), expected(sample)["history"])


def test_the_trials_of_an_exploration_are_read_whole(sample: Path) -> None:
    file = result.folder(sample / "state", STACK) / formats.TRIALS
    _, *written = map(json.loads, file.read_text().splitlines())
    assert includes([asdict(trial) for trial in journal.read(file)], written)


def test_a_rehearsal_s_result_fits_its_type_and_is_shown(sample: Path) -> None:
    (file,) = (sample / "state/upgrades" / STACK).iterdir()
    written = json.loads(file.read_text())
    phases = tuple(PhaseResult(**phase) for phase in written["phases"])
    rehearsal = Rehearsal(**written | {"phases": phases})
    assert includes(asdict(rehearsal), written)
    console = Console(width=200)
    with console.capture() as captured:
        console.print(*display.report(rehearsal, file))
    assert f"result: {file}" in captured.get()


def test_the_state_is_found_in_the_user_s_backend(sample: Path) -> None:
    note = sample / "state/stacks" / STACK / pulumi_backend.FILE
    note.write_text(note.read_text().replace(str(ORIGIN), str(sample)))
    assert pulumi_backend.of(sample / "state", STACK) == sample / formats.BACKEND


def test_a_cloud_keeps_its_builds_and_its_vcpus(sample: Path) -> None:
    stack = deployed(sample)
    assert [build.name for build in stack.history] == expected(sample)["builds"]
    assert {node.name: node.vcpus for node in derive(stack).nodes} == expected(sample)["vcpus"]


def test_a_user_s_lock_is_found_in_the_cache_and_keeps_its_digest(sample: Path) -> None:
    build = deployed(sample).history[-1]
    own = sample / formats.LOCK
    assert locks.versions(locks.path(build).read_text()) == locks.versions(own.read_text())
    assert locks.take(own) == build.lock


@pytest.mark.thorough
def test_the_recorder_describes_today_s_code_as_fully_as_the_last_release(state: Path) -> None:
    release = state.with_name("today")
    record.record(release, ("lxc", "qemu"), origin=state)
    today = json.loads((release / "surface.json").read_text())
    for section, rows in surface(list(RELEASES)[-1]).items():
        assert rows.keys() <= today[section].keys(), section
