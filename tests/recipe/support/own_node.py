"""A folder that stands for a node on which the user's changes are applied."""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

from halab.components.own.steps import wanted_in
from halab.components.plan import plan
from halab.overlay import bundles
from halab.project import ROOT
from tests.pure.support.own_files import put
from tests.pure.support.own_settings import DEBUG, having

OWN, DEBIAN = "var/lib/halab/own-1", "usr/lib/python3/dist-packages"


@dataclass
class Node:
    root: Path

    def run(self, *arguments: str, code: int = 0, given: str = "") -> str:
        command = [sys.executable, "-Bm", "node", *arguments]
        variables = {"HALAB_NODE_ROOT": str(self.root), "PATH": os.environ["PATH"] + ":/usr/sbin"}
        done = subprocess.run(
            command, cwd=ROOT / "components/own", env=variables, input=given, capture_output=True, text=True
        )
        assert done.returncode == code, done.stderr
        return done.stdout + done.stderr

    def want(self, packed: dict[str, str], settings: str = "") -> None:
        wanted = wanted_in(plan(having(settings or DEBUG)).by_name["own.prepare@controller-1"].script())
        wanted |= {"bundles": packed} | ({} if settings else {"settings": {}})
        put(self.root, {f"{OWN}/wanted.json": json.dumps(wanted), f"{OWN}/stale": "", f"{OWN}/bundles/.new": ""})
        for digest in packed.values():
            shutil.copy(bundles.path(digest), self.root / OWN / "bundles")

    def apply(self, packed: dict[str, str], settings: str = "") -> list[str]:
        """Returns the services that have to restart."""
        self.want(packed, settings)
        self.run("unpack")
        self.run("place", "wanted")
        return [line.partition("|")[0] for line in self.run("services", "stale").splitlines()]


def deb(folder: Path, name: str, version: str, files: dict[str, str]) -> Path:
    control = f"Package: {name}\nVersion: {version}\nArchitecture: all\nMaintainer: halab\nDescription: a test\n"
    put(tree := folder / f"{name}-{version}", {"DEBIAN/control": control, **files})
    subprocess.run(["dpkg-deb", "--build", tree], check=True, capture_output=True)
    return folder / f"{tree.name}.deb"
