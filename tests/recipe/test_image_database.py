"""The database server of an image's build, with scripts in the place of MariaDB's programs."""

from __future__ import annotations

import os
import subprocess
from pathlib import Path

SCRIPT = Path(__file__).resolve().parents[2] / "images" / "controller" / "database.sh"
#: The real `unshare`, `ip` and `install` need root; `unshare` loses its option here.
PROGRAMS = {
    "unshare": 'shift; exec "$@"',
    "ip": "",
    "install": "",
    "mariadb": '[ -e "$HOME/synced" ] && echo Synced',
}


def start(folder: Path, server: str, *wrapper: str) -> subprocess.CompletedProcess[str]:
    for name, text in {**PROGRAMS, "mariadbd": server}.items():
        (folder / name).write_text(f"#!/bin/sh\n{text}\n")
        (folder / name).chmod(0o755)
    command = [*wrapper, "sh", "-euc", f'. "{SCRIPT}"; data=$HOME; start_database; echo started']
    environment = {"PATH": f"{folder}:{os.environ['PATH']}", "HOME": str(folder), "LC_ALL": "C"}
    return subprocess.run(command, env=environment, capture_output=True, text=True, timeout=30, check=False)


def test_a_server_that_dies_ends_the_build_at_once_with_its_status(tmp_path: Path) -> None:
    result = start(tmp_path, "exit 134")
    assert (result.returncode, result.stdout) == (1, "")
    assert result.stderr == "mariadbd exited with status 134 before it was Synced; its messages are above\n"


def test_the_server_gets_the_normal_scheduling_policy_in_a_build_with_the_idle_one(tmp_path: Path) -> None:
    # Only a privileged process may leave the idle policy; builds run as root.
    idle = ("chrt", "--idle", "0") if os.geteuid() == 0 else ("chrt", "--batch", "0")
    result = start(tmp_path, 'chrt -p $$; touch "$HOME/synced"; exec sleep 30', *idle)
    assert "SCHED_OTHER" in result.stdout
    assert result.stdout.endswith("started\n")
