"""The sample of what explorations, upgrades and a plain `pulumi up` store. Its measurements are made up.

It has a history, an exploration's trials, a rehearsal's result, `backend.json`, a user's lock, and the description of
a cloud that was upgraded to that lock on a host with eight cores.
"""

from __future__ import annotations

import json
from dataclasses import asdict, replace
from pathlib import Path
from unittest import mock

from halab.backend.kinds import NodeKind
from halab.components.model.topology import derive
from halab.components.variant import stack_file
from halab.components.variant.releases import RELEASES, Build
from halab.fault import Event, NodeEvent, Operation, Outcome, Track, result, store
from halab.fault.explore import trial
from halab.fault.explore.journal import Journal
from halab.fault.explore.schedule import Harm, Role, Step
from halab.fault.history import Kind, Logs, Timer
from halab.host.files import write_json, write_text
from halab.project import ROOT
from halab.stack import pulumi_backend
from halab.stack.workspace import Workspace
from halab.upgrade import rehearsal
from tests.released import STACK, documents
from tests.released.examples import example
from tests.released.sample import WHEN, archived

#: Below the stack's folder of faults.
HISTORY, TRIALS = "sample.history.jsonl", "explore-sample.trials"
#: In the sample's top folder.
LOCK, BACKEND = "my.lock", "backend"


def record(archive: Path, origin: Path) -> None:
    with (
        archived(origin, archive, "state", "cache", BACKEND, LOCK, "expected.json"),
        mock.patch.dict("os.environ", HALAB_CACHE=str(origin / "cache")),
    ):
        workspace = _upgraded(origin)
        faults = result.folder(workspace.state, STACK)
        _write_history(faults / HISTORY)
        _write_trials(faults / TRIALS)
        rehearsed = documents.rehearsal_result(stack=STACK, began=WHEN)
        write_json(rehearsal.path(workspace, rehearsed), asdict(rehearsed))
        write_json(pulumi_backend.state_file(origin / BACKEND, STACK), {"version": 3, "checkpoint": {}})
        pulumi_backend.note(workspace.state, STACK, origin / BACKEND)
        expected = {
            "builds": [build.name for build in workspace.topology.stack.history],
            "vcpus": {node.name: node.vcpus for node in workspace.topology.nodes},
            "history": asdict(store.load(faults / HISTORY)),
        }
        write_text(origin / "expected.json", json.dumps(expected, indent=1))


def _upgraded(origin: Path) -> Workspace:
    write_text(origin / LOCK, f"{RELEASES['2026.1'].lock.read_text()}mine==1.0 --hash=sha256:{'0' * 64}\n")
    keys = f"    release: 2026.1\n    release_lock: {LOCK}\n"
    write_text(origin / f"stacks/Pulumi.{STACK}.yaml", stack_file(ROOT, STACK).read_text() + keys)
    with mock.patch("os.sched_getaffinity", return_value=set(range(8))):
        workspace = Workspace.load(origin, STACK, origin / "state").timed(NodeKind.KVM).sized(NodeKind.KVM)
    stack = workspace.topology.stack
    workspace = replace(workspace, topology=derive(stack.with_history((Build(), stack.build))))
    workspace.describe()
    return workspace


def _write_history(file: Path) -> None:
    """It has a line of each kind, and no field with its default."""
    writer = store.Writer(file, [Track("rpc", usual=0.5, needs=("rabbitmq",)), Track("sql", probe=False)])
    writer.origin(1796126400.25)
    for number, outcome in enumerate(Outcome, 1):
        writer.operation("rpc", Operation(number, number, number + 0.5, outcome, [number], "its error"))
    for second, kind in enumerate(Kind):
        writer.event(Event(second, kind, f"the event {kind}", "controller-1"))
    writer.final("rpc", None, "not read")
    writer.final("sql", [1, 2])
    writer.logs(Logs((example(NodeEvent),), {"controller-2": "it is off"}, {"token": example(Timer)}, {"keystone": 2}))
    writer.close()


def _write_trials(file: Path) -> None:
    journal = Journal(file)
    schedule = tuple(Step("galera", harm, role, "fenced", overlaps=True) for harm in Harm for role in Role)
    journal.add(example(trial.Trial, attempt=trial.Attempt(schedule)))
    for outcome in trial.Outcome:
        attempt = trial.Attempt(schedule[:1], restored=True, only=("timers.token",))
        journal.add(example(trial.Trial, attempt=attempt, outcome=outcome))
