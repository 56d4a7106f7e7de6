"""halab's wrapper of the Galera agent, around a stand-in that waits for a state transfer as Debian's agent does."""

from __future__ import annotations

import os
import subprocess
from pathlib import Path

import pytest

WRAPPER = Path(__file__).resolve().parents[2] / "components" / "services" / "files" / "galera.ocf"


@pytest.mark.parametrize(
    ("state", "connected", "reason"),
    [
        ("Joining: receiving State Transfer", "ON", ""),
        ("Initialized", "ON", ""),
        ("Initialized", "OFF", "it left the cluster"),
        ("Inconsistent", "OFF", "its data differs"),
    ],
)
def test_a_promotion_waits_only_for_a_member_that_can_still_join(
    tmp_path: Path, state: str, connected: str, reason: str
) -> None:
    rows = f"wsrep_local_state_comment\t{state}\nwsrep_connected\t{connected}\nwsrep_ready\tOFF"
    for name, body in (("resource.d/heartbeat/galera", "sleep 1"), ("mysql", f"echo '{rows}'")):
        (program := tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        program.write_text(f"#!/bin/bash\n{body}\n")
        program.chmod(0o755)
    env = {"OCF_ROOT": str(tmp_path), "PATH": f"{tmp_path}:{os.environ['PATH']}"}
    done = subprocess.run(["bash", WRAPPER, "promote"], env=env, capture_output=True, text=True, timeout=100)
    assert done.returncode == (1 if reason else 0)
    assert (f"ocf-exit-reason:{reason}" in done.stderr) == bool(reason)
