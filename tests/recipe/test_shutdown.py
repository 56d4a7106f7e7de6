"""The first step of a node's shutdown, with a stand-in for systemctl."""

from __future__ import annotations

import os
import subprocess
import time
from pathlib import Path

from halab.components.cluster import cib, shutdown
from halab.components.model.topology import derive
from halab.components.variant import load

PROJECT = Path(__file__).resolve().parents[2]
SCRIPT = Path(shutdown.__file__).parent / "files" / "shutdown.sh"


def run(folder: Path, seconds: int, system: str = "stopping") -> float:
    """Seconds that it takes."""
    (folder / "systemctl").write_text(f"#!/bin/sh\necho {system}\n")
    (folder / "attrd_updater").write_text(f'#!/bin/sh\necho "$*" >{folder}/attribute\n')
    for program in ("systemctl", "attrd_updater"):
        (folder / program).chmod(0o755)
    environment = {"PATH": f"{folder}:{os.environ['PATH']}", "HALAB_DRAINING": str(folder / "draining")}
    began = time.monotonic()
    subprocess.run(["bash", SCRIPT, str(seconds)], env=environment, check=True, timeout=100)
    return time.monotonic() - began


def test_a_restart_of_the_unit_on_a_running_node_does_nothing(tmp_path: Path) -> None:
    run(tmp_path, 1000, system="running")
    assert not (tmp_path / "draining").exists()


def test_a_shutdown_fails_the_checks_and_waits(tmp_path: Path) -> None:
    assert run(tmp_path, 1) >= 1
    assert (tmp_path / "draining").exists()
    assert (tmp_path / "attribute").read_text() == f"--name {cib.DRAINING} --update true\n"


def test_every_node_with_a_backend_drains_before_its_apis_stop_for_as_long_as_haproxy_needs() -> None:
    steps = {step.node: step for step in shutdown.steps(derive(load(PROJECT, "segregated")))}
    assert steps.keys() == {
        f"{role}-{number}" for role in ("controller", "database", "loadbalancer") for number in (1, 2, 3)
    }
    unit = steps["controller-1"].files[0].content
    assert " keystone.service glance-api.service placement-api.service\n" in unit
    assert "shutdown.sh 3\n" in unit
