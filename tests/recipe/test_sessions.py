"""Which of MariaDB's sessions count when `verify` looks for a second writer."""

from __future__ import annotations

import os
import subprocess
from pathlib import Path

import pytest

from halab.components.services.galera import checks as database

SESSIONS = "system user\t\nroot\tlocalhost\nglance\t10.0.0.64:4100\nkeystone\t10.0.0.64:41000"


@pytest.mark.parametrize(
    ("timer", "counts"),
    [
        pytest.param("timer:(keepalive,3.2sec,0)", True, id="idle"),
        pytest.param("timer:(on,204ms,0)", True, id="its answer is on the way"),
        pytest.param("timer:(on,44sec,8)", False, id="its client is silent"),
        pytest.param("timer:(on,1min59sec,10)", False, id="its client has been silent for long"),
    ],
)
def test_a_session_counts_unless_its_client_has_stopped_acknowledging(tmp_path: Path, timer: str, counts: bool) -> None:
    for name, output in {"mysql": SESSIONS, "ss": f"0 96 10.0.0.65:3306 10.0.0.64:41000 {timer}"}.items():
        (tmp_path / name).write_text(f"#!/bin/bash\necho '{output}'\n")
        (tmp_path / name).chmod(0o755)
    script = Path(database.__file__).with_name("sessions.sh")
    environment = {"PATH": f"{tmp_path}:{os.environ['PATH']}"}
    users = subprocess.check_output(["bash", "-euo", "pipefail", script], env=environment, text=True).splitlines()
    assert users == ["system user", "root", "glance", *(["keystone"] if counts else [])]
