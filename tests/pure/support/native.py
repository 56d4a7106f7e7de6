"""Runs `halab new --config` on files that a test writes."""

from __future__ import annotations

import shutil
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest

from halab.admission.native import choosing, files
from halab.admission.native.lab import Lab
from halab.admission.native.option import Reading
from halab.cli.app import run
from halab.components.model.topology import Topology, derive
from halab.components.own.node import haproxy
from halab.components.own.node.merge import merge
from halab.components.own.programs import of_each_role
from halab.components.plan import plan
from halab.components.variant import CONFIG_KEY, document, load
from halab.project import ROOT

SAMPLES = Path(__file__).parents[1] / "fixtures" / "native"
STYLES = ("by-hand", "kolla", "kolla-overrides", "osa", "tripleo")
INSTANCES = ("--services", "instances")
#: The first lines of a service's file as a node has it.
RENDERED = "[DEFAULT]\ntransport_url = rabbit://nova:S3CRET@203.0.113.1/\n"
Files = Mapping[str, str | bytes]


@dataclass(frozen=True)
class Imported:
    code: int
    said: str
    text: str
    topology: Topology | None

    @property
    def keys(self) -> dict[str, Any]:
        return dict(document.tree(self.text.encode())["config"][CONFIG_KEY])

    def __getitem__(self, service: str) -> Any:
        return self.keys["settings"].get(service, {})

    @property
    def differs(self) -> str:
        return "\n".join(self.keys.get("differs", ()))

    def file(self, name: str) -> str:
        """A program's first file as a node gets it."""
        assert self.topology, self.said
        program = next(one for one in of_each_role(self.topology, plan(self.topology).by_name) if one.name == name)
        first = program.files[0]
        settings = [setting for file, setting in program.settings(self.topology.stack.settings) if file == first]
        return merge(program.syntax, first.content, [(s.key, s.section, s.option, s.value) for s in settings])

    def proxy(self, heading: str) -> list[str]:
        return haproxy.sections(self.file("haproxy").splitlines())[heading]


New = Callable[..., Imported]


def write(folder: Path, contents: Files) -> Path:
    shutil.rmtree(folder, ignore_errors=True)
    for name, content in contents.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_bytes(content.encode() if isinstance(content, str) else content)
    return folder


@pytest.fixture
def new(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], state: Path) -> New:
    """Imports a folder, or files that are given by their names and contents."""
    project = tmp_path / "project"
    (project / "stacks").mkdir(parents=True)
    for variant in ("collapsed", "keepalived"):
        shutil.copy(ROOT / f"stacks/Pulumi.{variant}.yaml", project / "stacks")
    monkeypatch.setenv("HALAB_PROJECT", str(project))
    monkeypatch.setenv("HALAB_STATE", str(state))
    stack_file = project / "stacks/Pulumi.mine.yaml"

    def imported(source: Path | Files, *options: str) -> Imported:
        folder = source if isinstance(source, Path) else write(tmp_path / "config", source)
        stack_file.unlink(missing_ok=True)
        code = run(["new", "mine", "--config", str(folder), *options])
        said = capsys.readouterr()
        is_made = code == 0 and "--list-only" not in options
        assert stack_file.exists() == is_made, said.err
        if not is_made:
            return Imported(code, said.out + said.err, "", None)
        return Imported(code, said.out + said.err, stack_file.read_text(), derive(load(project, "mine")))

    return imported


@pytest.fixture(scope="session")
def lab() -> Lab:
    """A stack with instances, before an import."""
    return Lab.of(derive(load(ROOT, "instances")))


def read(folder: Path, lab: Lab) -> Reading:
    return choosing.reading(files.read(folder).sources, lab)


def proxies(*sections: str, defaults: str = "timeout connect 5s") -> Files:
    """A haproxy.cfg. In the texts, " / " separates lines."""
    text = "\n".join((f"defaults / {defaults}", *sections))
    return {"haproxy.cfg": text.replace(" / ", "\n    ") + "\n"}


def instance(*lines: str, above: str = "") -> Files:
    """A keepalived.conf with one instance."""
    return {"keepalived.conf": "\n".join((above, "vrrp_instance a {", *lines, "}", "")).replace(" / ", "\n")}
