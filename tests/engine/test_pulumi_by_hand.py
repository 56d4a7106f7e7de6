"""`pulumi up`, `preview` and `destroy` without ./halab, and what ./halab knows of the cloud afterwards."""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest

from halab.backend.hypervisor import Hypervisor
from halab.embedded.providers.libvirt.host import api, define
from halab.project import cache_root
from tests.engine.cli import build, home
from tests.engine.noted_stack import ROOT, Stack
from tests.engine.notes import NOTES
from tests.engine.private_libvirt import libvirtd, needs_libvirt
from tests.learned import hand_on, lend_tools

pytestmark = [pytest.mark.early(4), *build.needed(), pytest.mark.timeout(1800)]
#: The program of each release, of which users have copies. The other tests run today's.
RELEASED = [
    program
    for program in sorted(Path(__file__).with_name("programs").glob("released_main*.py"))
    if program.read_text() != (ROOT / "__main__.py").read_text()
]
#: One VM with the least that a cloud can have.
_SERVICES = ["galera", "rabbitmq", "haproxy", "keystone"]
SMALL = {
    "trial": True,
    "roles": {"controller": {"count": 1, "cluster": "core", "membership": "full", "services": _SERVICES}},
    "cluster": {"manages": _SERVICES[:3]},
}
ALL = ("--yes", "--skip-preview", "--parallel", "64")


@pytest.fixture
def folder() -> Iterator[Path]:
    """One whose path is short enough for sockets."""
    with tempfile.TemporaryDirectory(prefix="hl") as name:
        yield Path(name)


@pytest.fixture(scope="module")
def installed(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return home.make(tmp_path_factory.mktemp("home") / "pulumi")


@dataclass
class Hand:
    """Somebody at a shell in a checkout with one stack; `libvirt` is what its stack file names."""

    stack: Stack
    home: Path
    libvirt: str
    backend: Path

    def __post_init__(self) -> None:
        (self.stack.project / "halab").symlink_to(ROOT / "halab")
        for key, value in {**SMALL, "hypervisor": {"uri": self.libvirt, "domain_type": "qemu"}}.items():
            self.stack.edit((key,), value)
        self.stack.file.write_text(self.stack.file.read_text() + "  halab:verify: false\n")  # No node exists.
        self.backend.mkdir(parents=True)
        hand_on(self.stack.folder / "state")
        self.pulumi("stack", "init", self.stack.name)

    @property
    def environment(self) -> dict[str, str]:
        folder = self.stack.folder
        return {
            **{key: value for key, value in os.environ.items() if not key.startswith(("HALAB_", "PULUMI_"))},
            "PATH": f"{self.home / 'bin'}:{os.environ['PATH']}",
            "PULUMI_HOME": str(self.home),
            "PULUMI_BACKEND_URL": f"file://{self.backend}",
            "PULUMI_CONFIG_PASSPHRASE": "correct horse",
            "PULUMI_SKIP_UPDATE_CHECK": "true",
            "PYTHONPATH": f"{ROOT}:{ROOT / 'src'}",
            "HALAB_PROJECT": str(self.stack.project),
            "HALAB_STATE": str(folder / "state"),
            "HALAB_CACHE": str(lend_tools(folder / "cache")),
            NOTES: str(self.stack.notes.file),
        }

    def _run(self, command: list[str], code: int) -> str:
        done = subprocess.run(
            command, cwd=self.stack.project, env=self.environment, capture_output=True, text=True, check=False
        )
        assert done.returncode == code, done.stdout + done.stderr
        return done.stdout + done.stderr

    def pulumi(self, *arguments: str, code: int = 0) -> str:
        return self._run(["pulumi", *arguments, "--non-interactive", "--color", "never"], code)

    def up(self, code: int = 0) -> str:
        return self.pulumi("up", *ALL, "--stack", self.stack.name, code=code)

    def halab(self, *arguments: str, code: int = 0) -> str:
        return self._run([sys.executable, "-m", "halab", *arguments], code)

    def row(self) -> dict[str, Any]:
        """What `./halab list` has of the stack."""
        rows = json.loads(self.halab("list", "--json"))["stacks"]
        (found,) = (one for one in rows if one["state"] == self.environment["HALAB_STATE"])
        return dict(found)


def errors(said: str) -> list[str]:
    """The lines with which the CLI ends, of what went wrong."""
    lines = [line.strip() for line in said.partition("Diagnostics:")[2].partition("Resources:")[0].splitlines()]
    return [line for line in lines if line and not line.startswith(("warning:", "hypervisor:", "pulumi:pulumi:Stack"))]


# What the program refuses.


@pytest.fixture
def hand(installed: Path, folder: Path) -> Hand:
    """On a host where halab needs nothing but to be asked."""
    return Hand(Stack(folder, "collapsed"), installed, "embedded", folder / "state" / "pulumi")


@needs_libvirt
def test_a_preview_of_vms_on_the_embedded_hypervisor_says_why_they_are_emulated_and_starts_nothing(hand: Hand) -> None:
    cache = hand.stack.folder / "cache"
    shutil.rmtree(cache / "images")
    (cache / "venv").symlink_to(cache_root() / "venv")
    said = hand.pulumi("preview", "--stack", "collapsed")
    assert "warning: nodes: emulated VMs (the stack file says so)" in said
    assert "the update first builds the images controller" in said
    assert not hand.stack.workspace.paths.root.exists()
    assert not (cache / "layers").exists()


def test_a_mistake_in_the_stack_file_is_one_line(hand: Hand) -> None:
    hand.stack.edit(("timers",), {"token": 1})
    (said,) = errors(hand.up(code=1))
    assert said.startswith("error: stacks/Pulumi.collapsed.yaml: timers.token: 1: ")


# What halab knows of the cloud.


@pytest.fixture(scope="module")
def host() -> Iterator[Hypervisor]:
    """A libvirtd that is not halab's, as the stack file sees it."""
    with libvirtd("host") as made:
        yield made


@needs_libvirt
def test_what_an_up_lacks_is_one_line(installed: Path, folder: Path, host: Hypervisor) -> None:
    hand = Hand(Stack(folder, "collapsed"), installed, host.uri, folder / "elsewhere")
    seed = hand.stack.workspace.paths.keys / "seed.json"
    seed.parent.mkdir(parents=True)
    seed.write_text("{")
    (said,) = errors(hand.up(code=1))
    assert said.startswith(f"error: {seed}: the keys of stack collapsed are damaged")
    shutil.rmtree(folder / "cache")
    (said,) = errors(hand.up(code=1))
    assert said.startswith(f"error: {seed}: "), "the refusal does not wait for the images"
    assert not (folder / "cache/layers").exists()


def vm(hand: Hand) -> Any:
    """One of the cloud's VMs, off."""
    owner = "<metadata><halab:owner xmlns:halab='urn:halab:owner' stack='collapsed'/></metadata>"
    return define(
        api().open(hand.libvirt),
        f"<domain type='qemu'><name>{hand.stack.topology.nodes[0].domain}</name><memory unit='MiB'>16</memory>{owner}"
        "<os><type arch='x86_64' machine='pc'>hvm</type></os></domain>",
    )


@needs_libvirt
@pytest.mark.parametrize("backend", [pytest.param("state/pulumi", marks=pytest.mark.long("engine")), "elsewhere"])
def test_a_cloud_that_pulumi_brought_up_and_destroyed_is_known(
    installed: Path, folder: Path, host: Hypervisor, backend: str
) -> None:
    hand = Hand(Stack(folder, "collapsed"), installed, host.uri, folder / backend)
    kept = hand.stack.workspace.paths.root
    assert hand.row()["condition"] == "down"
    hand.up()
    domain = vm(hand)
    row = hand.row()
    assert (row["condition"], row["hypervisor"], row["defined"]) == ("stopped", host.uri, 1)
    assert row["owner"]
    assert row["since"]
    domain.undefine()
    # the stack file goes too
    hand.pulumi("destroy", "--remove", *ALL, "--stack", "collapsed")
    assert hand.row()["condition"] == "destroyed"
    for command in (("status",), ("verify",), ("ssh", "controller-1", "true")):
        (said,) = hand.halab(*command, code=2).splitlines()
        assert "destroyed by pulumi" in said
        assert "./halab down --stack collapsed" in said
    assert "collapsed is down" in hand.halab("prune", "--yes")
    assert not kept.exists()


@needs_libvirt
@pytest.mark.parametrize("program", RELEASED, ids=lambda program: program.stem)
def test_a_copy_of_a_released_program_brings_up_a_cloud_that_is_known(
    installed: Path, folder: Path, host: Hypervisor, program: Path
) -> None:
    hand = Hand(Stack(folder, "collapsed"), installed, host.uri, folder / "state" / "pulumi")
    (hand.stack.project / "__main__.py").unlink()
    shutil.copy(program, hand.stack.project / "__main__.py")
    hand.up()
    row = hand.row()
    assert (row["condition"], row["hypervisor"]) == ("stopped", host.uri)
    assert row["since"]
