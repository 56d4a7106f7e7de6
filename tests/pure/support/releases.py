"""Stacks with a release, and a project in which an `up` only writes the files that a real one leaves."""

from __future__ import annotations

import textwrap
from dataclasses import dataclass
from itertools import takewhile
from pathlib import Path

from halab.backend.deployed import VOLUME
from halab.components.model.topology import Topology, derive
from halab.components.upgrade.steps import by_phase
from halab.components.variant import Stack, stack_file
from halab.components.variant.loading import described
from halab.components.variant.releases import Build, shipped
from halab.host.files import write_json
from halab.project import ROOT
from halab.stack.workspace import Workspace


def text_with(keys: str, stack: str = "collapsed") -> str:
    return stack_file(ROOT, stack).read_text() + textwrap.indent(keys, "    ") + "\n"


def stack_with(keys: str, stack: str = "collapsed") -> Stack:
    return described(stack, text_with(keys, stack).encode(), "file")


def upgraded(stack: str, keys: str = "") -> Topology:
    """A cloud that goes from Debian's packages to 2026.1."""
    return derive(stack_with(f"release: 2026.1\n{keys}", stack).with_history((Build(), shipped("2026.1"))))


@dataclass(frozen=True)
class Project:
    folder: Path
    state: Path

    @property
    def file(self) -> Path:
        return self.folder / "stacks/Pulumi.collapsed.yaml"

    def load(self) -> Workspace:
        return Workspace.load(self.folder, "collapsed", self.state)

    def edit(self, keys: str) -> Workspace:
        self.file.parent.mkdir(exist_ok=True)
        self.file.write_text(text_with(keys))
        return self.load()

    def up(self, keys: str, stopping_at: str = "") -> Workspace:
        """`stopping_at` is the first phase of the upgrade that does not run."""
        workspace = self.edit(keys).with_contents()
        workspace.note(hypervisor="embedded")
        workspace.describe()
        phases = takewhile(lambda item: item[0] != stopping_at, by_phase(workspace.plan).items())
        commands = {step.name: step.script() for _, steps in phases for step in steps}
        resources = [
            {"type": "command:local:Command", "urn": f"urn:pulumi:s::halab::c::{name}", "inputs": {"stdin": script}}
            for name, script in commands.items()
        ]
        resources.append({"type": VOLUME, "urn": "urn:pulumi:s::halab::c::controller-1-root"})
        write_json(workspace.checkpoint, {"version": 3, "checkpoint": {"latest": {"resources": resources}}})
        return workspace
