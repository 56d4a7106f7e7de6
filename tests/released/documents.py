"""Every `--json` document, as its command prints it. Examples stand in for what a cloud or the host would answer."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import asdict
from pathlib import Path
from typing import Any
from unittest import mock

import halab
from halab.backend.kinds import NodeKind
from halab.bench import figures
from halab.cli.app import run
from halab.compare.comparison import Comparison
from halab.compare.pair import Pair
from halab.embedded.engine.events import Change, Failure, Summary
from halab.fault import Event, History, Operation, Outcome, Report, Track, Verdict, experiment, result
from halab.fault.explain.phases import Phase
from halab.fault.explore import trial
from halab.fault.history import Kind
from halab.fault.measure.pressure import Pressure
from halab.host.doctor import Check
from halab.snapshot import store
from halab.stack import provenance
from halab.stack.timing import RunTimes, StepTime
from halab.stack.workspace import Workspace
from halab.status.drift import Drift
from halab.up import own_diff
from halab.up.report import Accepted, Built
from halab.upgrade import Rehearsal
from tests.released import SNAPSHOT, STACK, observe
from tests.released.examples import example
from tests.released.json_keys import EACH_VALUE

_URN = "urn:pulumi:collapsed::halab::command:remote:Command::galera.start@controller-1"
_NODE_VERBS = ("off", "on", "reboot", "freeze", "thaw", "cut", "join")
_WITHOUT_ARGUMENTS = (
    *("list", "prune", "preview", "preview --model", "doctor", "status", "status --drift", "verify", "down"),
    *("snapshot list", "fault list", "image list", "release list", "up", "stop", "recover"),
)
_COMMAND_LINES = {
    **{command: f"{command} --json" for command in _WITHOUT_ARGUMENTS},
    **{f"node {verb}": f"node {verb} controller-1 --json" for verb in _NODE_VERBS},
    **{f"snapshot {verb}": f"snapshot {verb} {SNAPSHOT} -s {STACK} --json" for verb in ("show", "save", "restore")},
    "snapshot export": f"snapshot export {SNAPSHOT} example.halab -s {STACK} --json",
    "snapshot import": "snapshot import example.halab --json",
    "fork": f"fork {STACK} copy --json",
    "replace": "replace controller-1 --yes --json",
    "replace A B": "replace controller-1 storage-1 --yes --json",
    "fault run": "fault run proxy-kill --json",
    "fault run A B": "fault run proxy-kill api-kill --json",
    "fault watch": "fault watch --json -- true",
    "fault explore": "fault explore --first --output {folder}/findings --json",
    "upgrade": "upgrade 2026.1 --json",
    "upgrade --back": "upgrade --back --json",
    "compare": f"compare --stack {STACK} --json",
    "compare A B": f"compare {STACK} {observe.IDLE} --json",
    "bench": "bench graph --json",
}


def printed(project: Path, folder: Path) -> dict[str, Any]:
    """The documents by command. `folder` holds an unpacked sample, which this uses up."""
    with observe.without_clouds(project, folder) as workspace, _stand_ins(workspace):
        lines = {command: line.format(folder=folder) for command, line in _COMMAND_LINES.items()}
        return {command: observe.printed(run, line.split()) for command, line in lines.items()}


def fault_result(**given: object) -> result.Result:
    """The result of a fault after which pings fail for seven seconds."""
    pings = tuple(
        Operation(number, second, second + 0.0001, Outcome.FAILED if 5 <= second < 12 else Outcome.OK)
        for number, second in enumerate(range(25), 1)
    )
    tracks = {"ping": Track("ping", pings), "database": Track("database", probe=False, final_error="not read")}
    times = {Kind.INJECT: 5.0, Kind.HEALTHY: 17.0, Kind.RECOVERED: 25.0}
    history = History(tracks, tuple(Event(second, kind, str(kind)) for kind, second in times.items()))
    report = Report((Verdict(True, "25 samples", "single_vip_owner"),))
    measured = result.timeline(history) | experiment.findings(history, report)
    measured |= {"phases": {EACH_VALUE: [asdict(example(Phase))]}, "pressure": asdict(example(Pressure))}
    return example(result.Result, goals={"ping": 20}, host=provenance.host(), **measured, **given)


def rehearsal_result(**given: object) -> Rehearsal:
    return example(Rehearsal, verdict="pass", checks=fault_result().checks, host=provenance.host(), **given)


def _laboratory() -> mock.Mock:
    """The first schedule fails once and never again. All others always fail."""
    attempts: list[trial.Attempt] = []

    def run(attempt: trial.Attempt) -> trial.Trial:
        attempts.append(attempt)
        if attempt.restored and attempt.schedule == attempts[0].schedule:
            return trial.Trial(attempt, trial.Outcome.PASS)
        return trial.Trial(attempt, trial.Outcome.FAIL, {EACH_VALUE: "its evidence"})

    return mock.Mock(run=run)


@contextmanager
def _stand_ins(workspace: Workspace) -> Iterator[None]:
    steps = (("update", _URN, {EACH_VALUE: example(Change)}),)
    summary = example(Summary, steps=steps, failures=(Failure(_URN, "it failed"),))
    versions = {name: value for name, value in provenance.versions(workspace).items() if not name.startswith("image ")}
    fault = fault_result(versions=versions)
    answers = {
        "cli.options.cloud": (cloud := _cloud(workspace, summary)),
        "api.cloud.Cloud.import_snapshot": cloud,
        "admission.admission.under_fault": ExitStack(),
        "bench.command._take": [example(figures.Result)],
        "compare.command._found": example(Comparison),
        "compare.command.pair_page": "",
        "compare.pair.compare": example(Pair),
        "fault.experiment.applicable": None,
        "fault.explore.command.Cloud": cloud,
        "fault.explore.command.Laboratory": _laboratory(),
        "host.doctor.examine": [example(Check)],
        "snapshot.archive.header": None,
        "snapshot.passphrase.obtain": "a passphrase",
        "stack.connection.running": None,
        "status.advice.next_command": "",
        "status.drift.command.connected": example(Drift),
        "up.own_diff.differences": [example(own_diff.Difference)],
        "up.preview.changes": summary,
        "up.report.show": None,
        "upgrade.go_back": cloud.restore(),
        "upgrade.rehearsal.rehearse": rehearsal_result(),
        **{f"fault.verbs.Verbs.{verb}": None for verb in _NODE_VERBS},
    }
    with ExitStack() as patches:
        for target, answer in answers.items():
            patches.enter_context(mock.patch(f"halab.{target}", return_value=answer))
        patches.enter_context(mock.patch.object(experiment, "run", lambda _, entries, *__: (fault for _ in entries)))
        yield


def _cloud(workspace: Workspace, summary: Summary) -> mock.MagicMock:
    snapshot = store.find(workspace.state, STACK, SNAPSHOT)
    saved = example(halab.SnapshotResult, snapshot=snapshot)
    times = example(RunTimes, steps=(StepTime(_URN, 0.0, 1.0),))
    built = example(Built, summary=summary, times=times)
    up = example(halab.UpResult, built=built, accepted=example(Accepted, kept=snapshot), restored=snapshot)
    cloud = mock.MagicMock(workspace=workspace, source=saved)
    cloud.connection.kind = NodeKind.EMULATED
    results = {
        "__enter__": cloud,
        "connection.power.vms": {"controller-1": example(halab.PowerState)},
        "down": example(halab.DownResult, kept=(snapshot,)),
        "export_snapshot": example(halab.ExportResult),
        "fork": cloud,
        "recover": example(halab.Recovery),
        "replace": up,
        "restore": saved,
        "snapshot": saved,
        "status": example(halab.Status),
        "stop": example(halab.StopResult),
        "update": up,
        "verify": example(halab.Verification),
    }
    cloud.configure_mock(**{f"{method}.return_value": answer for method, answer in results.items()})
    return cloud
