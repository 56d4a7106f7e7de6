"""Following a node's journal across a power cut, with logs.sh and a journalctl that prints a file."""

from __future__ import annotations

import json
import os
import subprocess
from collections import Counter
from pathlib import Path

from halab.fault.explain import reading
from halab.project import ROOT

SCRIPT = (ROOT / "src/halab/fault/explain/logs.sh").read_text()


def follow(folder: Path, journal: list[tuple[str, str]], seen: Counter[str]) -> list[str]:
    """The messages that are new. They are added to `seen`."""
    entries = (json.dumps({"MESSAGE": message, "_BOOT_ID": boot}, separators=(",", ":")) for boot, message in journal)
    (folder / "journal").write_text("".join(f"{entry}\n" for entry in entries))
    for name, command in (("journalctl", f"cat {folder}/journal"), ("systemctl", "true")):
        (folder / name).write_text(f"#!/bin/sh\nexec {command}\n")
        (folder / name).chmod(0o755)
    variables = {"PATH": f"{folder}:{os.environ['PATH']}", "WAIT": "60", "SINCE": "0", "EVENTS": "."}
    variables["SEEN"] = " ".join(f"{boot}={count}" for boot, count in seen.items())
    done = subprocess.run(
        ["bash", "-c", f"{SCRIPT}\nfollow"], env=variables, capture_output=True, text=True, check=True
    )
    answer = reading.Answer(done.stdout, 0.0)
    seen += reading.lines_by_boot(answer)
    return [json.loads(line)["MESSAGE"] for line in answer.values("journal")]


def test_the_lines_that_a_power_cut_loses_hide_no_line_of_the_next_boot(tmp_path: Path) -> None:
    seen = Counter[str]()
    before = [("0a1", "synced"), ("0a1", "lost"), ("0a1", "lost too")]
    assert follow(tmp_path, before, seen) == ["synced", "lost", "lost too"]
    after = [before[0], ("9b2", "joiner")]
    assert follow(tmp_path, after, seen) == ["joiner"]
    assert follow(tmp_path, [*after, ("9b2", "synced again")], seen) == ["synced again"]
