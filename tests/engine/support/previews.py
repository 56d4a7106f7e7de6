"""Large stacks, and what their previews cost."""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

import yaml

from halab.project import ROOT
from tests.engine.cli import home
from tests.engine.notes import NOTES

FOLDERS = ("components", "src", "cloud-init", "images", "plugins", "stacks")


def with_large_stacks(made: Path) -> Path:
    """Make the folder a checkout whose stacks are the examples too, and some with instances on very many computes."""
    for folder in FOLDERS:
        shutil.copytree(ROOT / folder, made / folder, symlinks=True, ignore=shutil.ignore_patterns("__pycache__"))
    for file in ("Pulumi.yaml", "__main__.py", "pyproject.toml"):
        shutil.copy(ROOT / file, made / file)
    home.share_environment(made)
    for example in (made / "stacks" / "examples").glob("Pulumi.*.yaml"):
        shutil.copy(example, made / "stacks" / example.name)
    document = yaml.safe_load((made / "stacks" / "Pulumi.instances.yaml").read_text())
    roles = document["config"]["halab:stack"]["roles"]
    roles["controller"]["count"] = 15
    for computes in (100, 488):
        roles["compute"]["count"] = computes
        (made / "stacks" / f"Pulumi.computes-{computes}.yaml").write_text(yaml.safe_dump(document))
    roles["compute"]["count"] = 283
    hosts = {f"lab-{n}": {"address": f"192.0.2.{n}", "memory": 131072} for n in range(1, 11)}
    for name in list(hosts)[1:]:
        hosts[name]["uri"] = f"qemu+ssh://{name}.invalid/system"
    document["config"]["halab:stack"]["hypervisor"] = {"hosts": hosts}
    (made / "stacks" / "Pulumi.ten-hosts.yaml").write_text(yaml.safe_dump(document))
    return made


@dataclass(frozen=True)
class Cost:
    """`seconds` of processor time of a command and all it started; `mib` of the largest of these processes."""

    seconds: float
    mib: int


#: A process begins with the peak memory of the one that started it: so a small one does that, not pytest.
MEASURE = """import os, sys
_, status, spent = os.wait4(os.spawnv(os.P_NOWAIT, sys.argv[1], sys.argv[1:]), 0)
print(status, spent.ru_utime + spent.ru_stime, spent.ru_maxrss // 1024)
"""


def run(project: Path, command: list[str], environment: Mapping[str, str]) -> tuple[str, Cost]:
    """What a command said, which must succeed."""
    measured = [sys.executable, "-c", MEASURE, *command]
    said = subprocess.check_output(
        measured, env={**os.environ, **environment}, cwd=project, stderr=subprocess.STDOUT, text=True
    )
    status, seconds, mib = said.split()[-3:]
    assert status == "0", said[-4000:]
    return said, Cost(float(seconds), int(mib))


def preview(project: Path, stack: str, nodes: int, state: Path) -> Cost:
    environment = {
        "PYTHONPATH": f"{project}:{project / 'src'}",
        "PYTHONSAFEPATH": "1",
        "HALAB_STATE": str(state),
    }
    said, cost = run(project, [sys.executable, "-m", "halab", "preview", "--stack", stack], environment)
    print(f"{stack}: {cost}")
    assert f"{nodes} nodes" in said
    assert "up would create everything" in said
    return cost


def preview_by_the_pulumi_cli(project: Path, state: Path, folder: Path) -> Cost:
    """The stack `large`, with a backend in `folder` that keeps no checkpoints."""
    environment = {
        "PULUMI_HOME": str(home.make(folder / "pulumi")),
        "PULUMI_BACKEND_URL": f"file://{folder}",
        "PULUMI_CONFIG_PASSPHRASE": "correct horse",
        "PULUMI_SKIP_UPDATE_CHECK": "true",
        "PULUMI_SKIP_CHECKPOINTS": "true",
        "HALAB_STATE": str(state),
        "HALAB_LIBVIRT_URI": "qemu:///system",
        "HALAB_DOMAIN_TYPE": "qemu",
        NOTES: str(folder / "notes"),
    }
    pulumi = f"{environment['PULUMI_HOME']}/bin/pulumi"
    run(project, [pulumi, "stack", "init", "large", "--non-interactive"], environment)
    run(project, [pulumi, "config", "set", "overcommit", "true", "-s", "large"], environment)
    said, cost = run(project, [pulumi, "preview", "-s", "large", "--non-interactive"], environment)
    print(f"large under the Pulumi CLI: {cost}")
    assert "to create" in said
    return cost
