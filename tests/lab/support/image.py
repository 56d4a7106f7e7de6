"""Runs the programs of the nodes' image, without a cloud."""

from __future__ import annotations

import base64
import re
import shutil
from pathlib import Path

from halab import children
from halab.components.services import haproxy
from halab.image import build, spec
from tests.recipe.support.service_files import PLACED, PROJECT, SECRETS

INSIDE = Path(__file__).parents[1] / "inside"
OSLO = sorted(
    {one.file.path.split("/")[2] for one in PLACED if re.search(r"^\[oslo_|^\[keystone_", one.file.content, re.M)}
)


def in_image(folder: Path, script: str) -> list[str]:
    """The lines that a script prints."""
    (tree,) = build([spec.root("controller-full")])
    shutil.copytree(PROJECT / "components/own/node", folder / ".python/own", dirs_exist_ok=True)
    apart = ["unshare", "--mount", "--net", "--pid", "--fork", "--kill-child"]
    done = children.ask([*apart, "sh", INSIDE / "enter.sh", tree / "root", folder, "sh", "-ec", script], timeout=500)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout.splitlines()


def with_certificate(folder: Path, script: str) -> list[str]:
    (folder / ".pem").write_bytes(base64.b64decode(SECRETS.endpoint_pem(["a.halab"], [])))
    return in_image(folder, f"mkdir -p /run/haproxy; cp .pem {haproxy.CERTIFICATE}; {script}")
