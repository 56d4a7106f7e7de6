"""halab.pulumi.Cloud in programs of a user's own, without any node: previews, and providers that only take notes."""

from __future__ import annotations

import os
import shutil
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest

from halab.components.model import naming
from halab.embedded.engine.engine import Engine
from halab.engines.cli import PulumiCli
from halab.engines.embedded import Embedded
from halab.errors import RefusedError
from halab.labels import name_of, type_of
from tests.engine import installation
from tests.engine.cli import build
from tests.engine.example_project import Example
from tests.engine.noted_stack import ROOT, Stack
from tests.engine.notes import Notes
from tests.released import PASSPHRASE, RELEASES, STACK, unpack

pytestmark = [*build.needed(), pytest.mark.timeout(600)]
needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="containers need root")
UNKNOWN = "04da6b54-80e4-46f7-96ec-b56ff0331ba9"
OUTPUTS = ("auth_url", "password", "ca_pem", "ca_file", "clouds_yaml", "openrc", "endpoints", "nodes", "vips")


@pytest.fixture
def folder() -> Iterator[Path]:
    with tempfile.TemporaryDirectory(prefix="hl") as name:
        yield Path(name)


@pytest.fixture(scope="module")
def venv(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return installation.shared(tmp_path_factory)


@pytest.fixture
def example(folder: Path, venv: Path) -> Example:
    made = Example(folder, venv, {"HALAB_DOMAIN_TYPE": "lxc"})
    made.pulumi("config set halab:overcommit true")
    return made


def with_program(stack: Stack, text: str) -> None:
    (stack.project / "__main__.py").unlink()
    (stack.project / "__main__.py").write_text(f"from halab.pulumi import Cloud\n{text}\n")


@needs_root
def test_a_first_preview_has_both_clouds_no_known_output_and_an_unpatched_sdk(example: Example) -> None:
    probe = f"""
assert pulumi.log.debug.__module__ == "pulumi.log"
for output in {OUTPUTS!r}:
    getattr(east, output).apply(lambda _: pulumi.log.error("an output is known"))
"""
    example.edit("\nproject = ", f"{probe}project = ")
    steps = {step["urn"].rpartition("::")[2]: step["newState"] for step in example.json("preview")["steps"]}
    for cloud in ("dev-east", "dev-west"):
        assert steps[f"{cloud}/controller-1-domain"]["inputs"]["name"] == f"halab-{cloud}-controller-1"
        assert steps[f"{cloud}/fencing"]["inputs"]["create"].startswith(f"{example.venv}/bin/python -P -m halab ")
    assert steps["project"]["inputs"]["create"] == UNKNOWN
    assert [urn.rpartition("::")[2] for urn in steps["project"]["dependencies"]] == ["dev-east/verify"]
    assert not (example.state / "stacks").exists()


def test_a_bad_argument_is_refused_without_a_traceback(example: Example) -> None:
    example.edit('"memory": 1536', '"memory": 1')
    output = example.pulumi("preview", 1)
    assert "error: Cloud('east'): roles.controller.memory: 1: a whole number from 256" in output
    assert "Traceback" not in output


def test_the_component_continues_a_stack_of_halabs_own_program_without_a_change(folder: Path) -> None:
    stack = Stack(folder, "keepalived")
    assert stack.engine().up().ok
    with_program(stack, 'Cloud("keepalived", {"variant": "keepalived"})')
    summary = stack.engine().preview()
    assert summary.ok
    assert {operation for operation, urn, _ in summary.steps if type_of(urn) != "pulumi:pulumi:Stack"} == {"same"}


@pytest.mark.parametrize("commit", RELEASES)
def test_a_released_stack_keeps_its_nodes_and_its_fence_daemon(commit: str, folder: Path) -> None:
    unpack(commit, "qemu", folder)
    shutil.copy(folder / "state/stacks" / STACK / "stack.yaml", folder / f"Pulumi.{STACK}.yaml")
    (folder / "Pulumi.yaml").write_text(f"name: halab\nruntime: python\nmain: {ROOT}/__main__.py\n")
    providers = {name: (lambda name=name: Notes(name, [])) for name in ("libvirt", "command")}
    host = {"HALAB_LIBVIRT_URI": "qemu:///system", "HALAB_DOMAIN_TYPE": "qemu"}
    host |= {"HALAB_STATE": str(folder / "state"), "HALAB_CACHE": str(folder / "cache")}
    summary = Engine(folder, STACK, folder / "state/pulumi/.pulumi/stacks", PASSPHRASE, providers, env=host).preview()
    assert summary.ok, summary.failures
    kept = ["libvirt:index/domain:Domain", "libvirt:index/volume:Volume"]
    kept += ["command:local:Command"] if commit != "3a86c31" else []  # 0.2.0 changed the daemon's configuration
    released = [step for step in summary.steps if name_of(step[1]) != naming.LAYERS]
    assert {(type_of(urn), operation) for operation, urn, _ in released if type_of(urn) in kept} == {
        (type_, "same") for type_ in kept
    }


def test_halab_up_refuses_a_nested_cloud(folder: Path) -> None:
    stack = Stack(folder, "collapsed")
    with_program(stack, 'Cloud("east", {"variant": "collapsed"})')
    failures = " ".join(failure.error for failure in stack.engine().preview().failures)
    assert "collapsed-east: halab up builds only the cloud named like its stack; use pulumi up" in failures


def test_halab_finds_the_state_of_a_renamed_project_and_refuses_the_cli_for_it(folder: Path) -> None:
    stack = Stack(folder, "collapsed")
    (stack.project / "Pulumi.yaml").unlink()
    (stack.project / "Pulumi.yaml").write_text((ROOT / "Pulumi.yaml").read_text().replace("name: halab", "name: mine"))
    Embedded(stack.workspace, "", {}).clear()
    assert stack.workspace.checkpoint.exists()
    with pytest.raises(RefusedError, match=r"Pulumi\.yaml: name: 'mine'"):
        PulumiCli(stack.workspace, {})
