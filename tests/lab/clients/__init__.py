"""Other projects' clients, built once in the cache."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

from halab.components.model.topology import digest
from halab.image import cache_root

HERE = Path(__file__).parent


def programs() -> Path:
    """The folder with `ansible` and with `images`, the program of main.go."""
    sources = [(HERE / name).read_text() for name in ("main.go", "go.mod", "requirements.txt")]
    key = digest(sys.version, *sources).hex()[:16]
    folder = cache_root() / "clients" / key / "bin"
    if not (folder / "images").exists():
        subprocess.run([sys.executable, "-m", "venv", folder.parent], check=True)
        subprocess.run([folder / "pip", "install", "-q", "--no-compile", "-r", HERE / "requirements.txt"], check=True)
        subprocess.run(["go", "build", "-buildvcs=false", "-o", folder / "images"], cwd=HERE, check=True)
    return folder
