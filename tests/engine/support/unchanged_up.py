"""What an unchanged up of a whole cloud's worth of resources costs."""

from __future__ import annotations

import json
import os
import subprocess
import sys
from pathlib import Path
from typing import Any

from halab.project import ROOT
from tests.engine.harness import Lab
from tests.engine.support.previews import Cost


def unchanged_up(folder: Path) -> Cost:
    """The second of two ups of 200 resources, which must change nothing."""
    lab = Lab(folder)
    text = "x" * 2000
    items: list[dict[str, Any]] = [{"name": f"g{n}", "kind": "group"} for n in range(10)]
    items += [
        {
            "name": f"s{n}",
            "parent": f"g{n % 10}",
            "env": {"SCRIPT": text},
            "secret_env": {"KEY": f"secret-{n}"},
            "triggers": [n],
            **({"depends_on": [f"s{n - 10}"]} if n >= 10 else {}),
        }
        for n in range(190)
    ]
    lab.write(*items)
    done = subprocess.run(
        # By a shell: a process begins with the peak memory of the one that started it.
        [
            "sh",
            "-c",
            '"$@"; exit',
            "sh",
            sys.executable,
            str(ROOT / "tests" / "engine" / "run_engine.py"),
            str(lab.directory),
        ],
        env={**os.environ, "PYTHONPATH": f"{ROOT}:{ROOT / 'src'}"},
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 0, done.stderr
    cost = json.loads(done.stdout)
    print(f"unchanged up of 200 resources: {cost}")
    assert cost["same"] == 201
    assert not cost["changed"]
    return Cost(cost["cpu_seconds"], cost["kib"] // 1024)
