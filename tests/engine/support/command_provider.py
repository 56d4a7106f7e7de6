"""Helpers for tests of the command provider."""

from __future__ import annotations

from pathlib import Path

LOCAL, REMOTE = "command:local:Command", "command:remote:Command"


def running(pid: int) -> bool:
    try:
        state = Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()[0]
    except FileNotFoundError, ProcessLookupError:
        return False
    return state != "Z"
