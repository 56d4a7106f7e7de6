"""examples/pulumi in a folder of its own, with halab installed from a git URL, under the official Pulumi CLI."""

from __future__ import annotations

import json
import os
import re
import shutil
import subprocess
import time
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from halab.project import ROOT
from tests.engine.cli import home


@dataclass(frozen=True)
class Example:
    """`folder` has the project `p`, halab's state `s`, the backend `b` and Pulumi's home `h`."""

    folder: Path
    venv: Path
    settings: dict[str, str] = field(default_factory=dict)

    def __post_init__(self) -> None:
        shutil.copytree(ROOT / "examples/pulumi", self.project)
        (self.project / "components").mkdir()
        (self.project / "components/__init__.py").write_text("raise ImportError('the package of the user')\n")
        (self.project / ".venv").symlink_to(self.venv)
        (self.folder / "b").mkdir()
        home.make(self.folder / "h", python=self.venv / "bin/python")
        self.pulumi("stack init dev")

    @property
    def project(self) -> Path:
        return self.folder / "p"

    @property
    def state(self) -> Path:
        return self.folder / "s"

    def run(self, *command: str | Path, code: int = 0) -> subprocess.CompletedProcess[str]:
        inherited = {name: value for name, value in os.environ.items() if not name.startswith(("PYTHON", "HALAB_"))}
        environment = {
            **inherited,
            **({"HALAB_CACHE": os.environ["HALAB_CACHE"]} if "HALAB_CACHE" in os.environ else {}),
            "HALAB_STATE": str(self.state),
            "PULUMI_HOME": str(self.folder / "h"),
            "PULUMI_BACKEND_URL": f"file://{self.folder / 'b'}",
            "PULUMI_CONFIG_PASSPHRASE": "correct horse",
            "PULUMI_SKIP_UPDATE_CHECK": "true",
            "PULUMI_DISABLE_AUTOMATIC_PLUGIN_ACQUISITION": "true",
            **self.settings,
        }
        done = subprocess.run(command, cwd=self.project, env=environment, capture_output=True, text=True, check=False)
        assert done.returncode == code, done.stdout[-6000:] + done.stderr[-6000:]
        return done

    def pulumi(self, line: str, code: int = 0) -> str:
        began = time.monotonic()
        done = self.run(self.folder / "h/bin/pulumi", *line.split(), "--non-interactive", "--color=never", code=code)
        print(f"[lab] example: pulumi {line}: {time.monotonic() - began:.1f} s", flush=True)
        return done.stdout + (done.stderr if code else "")

    def json(self, line: str) -> Any:
        return json.loads(self.pulumi(f"{line} --json"))

    def halab(self, *arguments: str, code: int = 0) -> str:
        return self.run(self.venv / "bin/halab", *arguments, code=code).stdout

    def edit(self, old: str, new: str) -> None:
        main = self.project / "__main__.py"
        assert old in main.read_text()
        main.write_text(main.read_text().replace(old, new))


def changes(output: str) -> set[str]:
    """The kinds of change in the CLI's last summary."""
    summary = output.rpartition("Resources:")[2].partition("Duration")[0]
    return set(re.findall(r"\d+ (?:to )?([a-z]+)\b", summary)) - {"changes", "unchanged"}
