"""docs/tutorial.md as its reader follows it: every command of the page, in order, in a copy of the checkout."""

from __future__ import annotations

import os
import re
import subprocess
import tempfile
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from halab.project import ROOT, cache_root
from halab.selftest.checkout import copy_checkout
from tests import snippets
from tests.lab.cli import LIMIT, require_host
from tests.learned import hand_on

pytestmark = [pytest.mark.long("tutorial"), pytest.mark.timeout(2 * LIMIT)]
#: What the page says that its reader will see, by command. Seconds vary, so only the settings have figures here.
PROMISED = {
    "./halab up": r"collapsed is up after",
    "./halab status": r"collapsed is healthy",
    "./halab env -- openstack service list": r"keystone +\| identity",
    "./halab fault run node-lost": r"timers\.token = 800 ms(?s:.*)node-lost: survived",
    "./halab fault run node-lost --stack slow": r"timers\.token = 3000 ms(?s:.*)node-lost: survived",
    "./halab compare collapsed slow": r"timers\.token .* 3000(?s:.*)^database .* \+\d+\.\d s",
    "./halab down --stack slow": r"none left: ",
}


@pytest.fixture
def folder() -> Iterator[Path]:
    require_host("lxc")
    with tempfile.TemporaryDirectory(prefix="hl", dir="/var/tmp") as name:
        copy_checkout(ROOT, Path(name, "halab"))
        hand_on(Path(name, "state"))
        yield Path(name)


@pytest.fixture
def shell(folder: Path) -> Iterator[Callable[[str], str]]:
    """Runs a command line that must succeed, and returns its output."""
    environment = {name: value for name, value in os.environ.items() if not name.startswith(("HALAB_", "PYTHON"))}
    environment |= {"HALAB_STATE": str(folder / "state"), "HALAB_CACHE": str(cache_root())}

    def run(command: str) -> str:
        process = subprocess.run(
            ["bash", "-c", command],
            cwd=folder / "halab",
            env=environment,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            check=False,
        )
        print(f"$ {command}\n{process.stdout}", flush=True)
        assert process.returncode == 0, command
        return process.stdout

    yield run
    for stack in folder.glob("state/stacks/[!.]*"):
        run(f"./halab down --stack {stack.name}")


def test_the_tutorial_leads_from_a_checkout_to_a_comparison_and_leaves_no_cloud(
    shell: Callable[[str], str], folder: Path
) -> None:
    outputs = {command: shell(command) for command in snippets.typed("docs/tutorial.md")}

    for command, promise in PROMISED.items():
        assert re.search(promise, outputs[command], re.MULTILINE), command
    assert "<svg" in (folder / "halab/node-lost.html").read_text()
    assert list(folder.glob("state/stacks/[!.]*")) == []
