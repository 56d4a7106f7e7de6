"""The first and the last step of a node's shutdown, with stand-ins for systemctl and ss."""

from __future__ import annotations

import os
import subprocess
import time
from pathlib import Path

import pytest

from components.cluster import shutdown
from components.topology import derive
from components.variant import load

PROJECT = Path(__file__).resolve().parents[2]
SCRIPT = Path(shutdown.__file__).parent / "files" / "shutdown.sh"


def run(folder: Path, action: str, seconds: int, system: str = "stopping", clients: str = "true") -> float:
    """Seconds that it takes. `clients`: a command that prints the database's connections."""
    for name, body in (("systemctl", f"echo {system}"), ("ss", clients)):
        (folder / name).write_text(f"#!/bin/sh\n{body}\n")
        (folder / name).chmod(0o755)
    environment = {"PATH": f"{folder}:{os.environ['PATH']}", "HALAB_DRAINING": str(folder / "draining")}
    began = time.monotonic()
    subprocess.run(["bash", SCRIPT, action, str(seconds)], env=environment, check=True, timeout=100)
    return time.monotonic() - began


@pytest.mark.parametrize("action", ["drain", "linger"])
def test_a_restart_of_the_unit_on_a_running_node_does_nothing(action: str, tmp_path: Path) -> None:
    run(tmp_path, action, 1000, system="running", clients="echo client")
    assert not (tmp_path / "draining").exists()


def test_draining_fails_the_check_and_ends_when_the_last_client_has_left(tmp_path: Path) -> None:
    run(tmp_path, "drain", 1000, clients=f"mkdir {tmp_path}/seen 2>/dev/null && echo client || touch {tmp_path}/left")
    assert (tmp_path / "draining").exists()
    assert (tmp_path / "left").exists()


@pytest.mark.parametrize("action", ["drain", "linger"])
def test_a_node_waits_as_long_as_haproxy_needs_even_for_a_client_that_stays(action: str, tmp_path: Path) -> None:
    assert run(tmp_path, action, 1, clients="echo client") >= 1


def test_every_node_with_a_backend_lingers_and_only_the_database_s_nodes_drain() -> None:
    steps = shutdown.steps(derive(load(PROJECT, "segregated")))
    assert {step.node: step.env["UNITS"] for step in steps} == {
        **{f"controller-{number}": "halab-linger.service" for number in (1, 2, 3)},
        **{f"database-{number}": "halab-linger.service halab-drain.service" for number in (1, 2, 3)},
    }
