"""The real program of a stack under either engine, with providers that only take notes: no VM, no node."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path
from typing import Any

import yaml

from halab.components.model.topology import Topology, derive
from halab.components.variant import load
from halab.engines.cli import PulumiCli
from halab.image import cache, spec
from halab.stack.workspace import Workspace
from tests.engine.cli import home
from tests.engine.harness import ReadableEngine
from tests.engine.notes import NOTES, Note, Notes, NotesFile

ROOT = Path(__file__).parents[2]


class Stack:
    """In a checkout of its own, whose stack file can be edited. `program`: the checkout that has the program."""

    def __init__(self, folder: Path, name: str, program: Path = ROOT) -> None:
        self.folder, self.name, self.done = folder, name, list[Note]()
        self.project = folder / "project"
        (self.project / "stacks").mkdir(parents=True)
        self.runs(program)
        home.share_environment(self.project)
        self.file.write_text((ROOT / "stacks" / self.file.name).read_text())
        for name in {node.image for node in self.topology.nodes}:
            image = folder / "cache" / "images" / f"{name}-{spec.image_key(name)[:12]}"
            image.mkdir(parents=True)
            for file in cache.FILES:
                (image / file).write_text(f"{name} {file}")
            cache.write_manifest(image, name, spec.image_key(name), {})

    def runs(self, program: Path) -> None:
        """The program is another checkout's from now on."""
        for part in ("Pulumi.yaml", "__main__.py", "components", "src", "cloud-init", "images", "plugins"):
            (self.project / part).unlink(missing_ok=True)
            (self.project / part).symlink_to(program / part)

    @property
    def file(self) -> Path:
        return self.project / "stacks" / f"Pulumi.{self.name}.yaml"

    @property
    def topology(self) -> Topology:
        return derive(load(self.project, self.name))

    @property
    def workspace(self) -> Workspace:
        return Workspace(self.project, self.topology, self.folder / "state")

    def edit(self, path: Sequence[str], value: Any) -> None:
        """A key of the stack's description."""
        document = yaml.safe_load(self.file.read_text())
        place = document["config"]["halab:stack"]
        for key in path[:-1]:
            place = place.setdefault(key, {})
        place[path[-1]] = value
        self.file.write_text(yaml.safe_dump(document))

    @property
    def environment(self) -> dict[str, str]:
        """What the program is told of its host."""
        return {
            "HALAB_STATE": str(self.folder / "state"),
            "HALAB_CACHE": str(self.folder / "cache"),
            "HALAB_LIBVIRT_URI": "qemu:///system",
            "HALAB_DOMAIN_TYPE": "qemu",
        }

    @property
    def notes(self) -> NotesFile:
        """What the plugins of the Pulumi CLI did."""
        return NotesFile(self.folder / "notes")

    def cli(self) -> PulumiCli:
        """The Pulumi CLI that $PULUMI_HOME has, as `./halab up` runs it."""
        return PulumiCli(self.workspace, {**self.environment, NOTES: str(self.notes.file)})

    def engine(self) -> ReadableEngine:
        factories = {name: (lambda name=name: Notes(name, self.done)) for name in ("libvirt", "command")}
        return ReadableEngine(
            self.project,
            self.name,
            self.folder / "pulumi",
            "correct horse",
            factories,
            env=self.environment,
        )
