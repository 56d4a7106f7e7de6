"""Stacks that really run beside each other, as the process table shows them: found, counted, and listed at once."""

from __future__ import annotations

import json
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack
from dataclasses import replace
from pathlib import Path

import pytest

from halab.admission import admission
from halab.admission.known import Condition
from halab.admission.survey import survey
from halab.backend.hypervisor import Hypervisor
from halab.backend.hypervisor.paths import EMBEDDED
from halab.backend.machines import running
from halab.components.model.topology import derive
from halab.components.variant import load
from halab.embedded.providers.libvirt.host import api, define
from halab.host import budget
from halab.stack.record import now
from halab.stack.workspace import Workspace
from tests.backends import backend_of
from tests.engine.private_libvirt import needs_libvirt
from tests.learned import hand_on

ROOT = Path(__file__).parents[2]
pytestmark = needs_libvirt
MEMORY, TRANSLATIONS = 48, 32


def stand(state: Path, name: str, running: int, cleanup: ExitStack) -> Workspace:
    """A stack as an up leaves it, with so many of its VMs defined and running, one more only defined."""
    workspace = Workspace(ROOT, derive(replace(load(ROOT, "collapsed"), name=name)), state)
    workspace.note(hypervisor=EMBEDDED, owner="somebody", since=now(), built=now())
    workspace.description.write_text((ROOT / "stacks" / "Pulumi.collapsed.yaml").read_text())
    workspace.checkpoint.parent.mkdir(parents=True, exist_ok=True)
    resources = [{"urn": f"urn:pulumi:{name}::halab::halab:lab:Lab::{name}", "type": "halab:lab:Lab"}]
    workspace.checkpoint.write_text(json.dumps({"version": 3, "checkpoint": {"latest": {"resources": resources}}}))
    if running:
        hand_on(state)
        hypervisor = Hypervisor(name, state, kvm=False)
        cleanup.callback(hypervisor.remove)
        hypervisor.start()
        connection = api().open(hypervisor.uri)
        for index, node in enumerate(workspace.topology.nodes[: running + 1]):
            domain = define(
                connection,
                f"<domain type='qemu'><name>{node.domain}</name><memory unit='MiB'>{MEMORY}</memory>"
                "<os><type arch='x86_64' machine='pc'>hvm</type></os><features><tcg>"
                f"<tb-cache unit='MiB'>{TRANSLATIONS}</tb-cache></tcg></features></domain>",
            )
            if index < running:
                domain.create()
        connection.close()
    return workspace


@pytest.fixture
def stacks() -> Iterator[dict[str, Workspace]]:
    """Two that run, three that are off."""
    with tempfile.TemporaryDirectory(prefix="hl") as folder, ExitStack() as cleanup:
        counts = {"left": 2, "right": 1, "off-1": 0, "off-2": 0, "off-3": 0}
        yield {name: stand(Path(folder), name, count, cleanup) for name, count in counts.items()}


def test_what_runs_is_told_apart_counted_and_held_against_the_host(
    stacks: dict[str, Workspace], monkeypatch: pytest.MonkeyPatch
) -> None:
    left, right = stacks["left"], stacks["right"]
    mine = [one for one in running() if one.root in (left.paths.root, right.paths.root)]
    vms = {(one.root, one.domain): (one.memory, one.translations) for one in mine if one.domain}
    assert vms == {
        (left.paths.root, left.topology.nodes[0].domain): (MEMORY, TRANSLATIONS),
        (left.paths.root, left.topology.nodes[1].domain): (MEMORY, TRANSLATIONS),
        (right.paths.root, right.topology.nodes[0].domain): (MEMORY, TRANSLATIONS),
    }

    began = time.process_time()
    rows = {row.name: row for row in survey(ROOT, left.state) if row.state == str(left.state)}
    # Seconds of CPU: on an idle host what a user waits.
    assert time.process_time() - began < 2
    assert {name: (rows[name].condition, rows[name].running, rows[name].defined) for name in stacks} == {
        "left": (Condition.UP, 2, 3),
        "right": (Condition.UP, 1, 2),
        "off-1": (Condition.STOPPED, 0, 0),
        "off-2": (Condition.STOPPED, 0, 0),
        "off-3": (Condition.STOPPED, 0, 0),
    }
    one = MEMORY + TRANSLATIONS + budget.QEMU_OVERHEAD
    assert rows["left"].promised == 2 * one
    assert rows["left"].memory > rows["off-1"].memory == 0
    assert rows["left"].disk > 0

    monkeypatch.setattr("halab.host.capacity.memory", lambda: 4096)
    monkeypatch.setattr("halab.host.capacity.free", lambda folder: 1 << 50)
    (line,) = admission.look(stacks["off-1"], backend_of(stacks["off-1"])).shortages
    assert f", stack left {2 * one} MiB" in line
    assert f", stack right {one} MiB" in line
    assert "off-2" not in line
