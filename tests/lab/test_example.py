"""examples/test_writer_partition.py as a user runs it: from an empty folder, with halab installed by pip.

test_foreign_host.py runs it under plain pytest.
"""

from __future__ import annotations

import shutil
import tempfile
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path

import pytest

from halab.project import ROOT, cache_root
from tests.engine import installation
from tests.lab.cli import LIMIT, require_host
from tests.learned import hand_on

pytestmark = pytest.mark.timeout(LIMIT)
EXAMPLE = ROOT / "examples/test_writer_partition.py"
#: Adds options of `up` to every test. All runs overcommit, because the clouds of other lab tests run beside them.
CONFTEST = """
import pytest

def pytest_itemcollected(item):
    item.add_marker(pytest.mark.halab(overcommit=True, {}), append=False)
"""
SECOND = """
def test_keystone_answers(cloud):
    assert cloud.openstack().identity.find_project("admin")
"""


@pytest.fixture
def folder() -> Iterator[Path]:
    require_host("lxc")
    with tempfile.TemporaryDirectory(prefix="hl", dir="/var/tmp") as name:
        yield Path(name)


@pytest.fixture
def run(folder: Path) -> Iterator[Callable[..., str]]:
    settings = {"HALAB_STATE": f"{folder}/state", "HALAB_CACHE": str(cache_root()), "HALAB_DOMAIN_TYPE": "lxc"}
    python = partial(installation.run, installation.install(folder) / "bin/python", cwd=folder / "lab", **settings)
    (folder / "lab").mkdir()
    hand_on(folder / "state")
    shutil.copy(EXAMPLE, folder / "lab")
    (folder / "lab/conftest.py").write_text(CONFTEST.format(""))
    yield partial(python, "-m", "pytest")
    left = [stack.name for stack in folder.glob("state/stacks/[!.]*")]
    for stack in left:
        python("-m", "halab", "down", "--stack", stack)
    assert left == []


@pytest.mark.long("api", alone=True)
def test_the_example_passes_under_xdist(run: Callable[..., str], folder: Path) -> None:
    (folder / "lab/conftest.py").write_text(CONFTEST.format("golden=False, fence_proof=False"))
    assert " 1 passed" in run("-n", "2")


@pytest.mark.long("api", alone=True)
def test_two_workers_bring_up_a_cloud_each_at_the_same_moment(run: Callable[..., str], folder: Path) -> None:
    (folder / "lab/test_second.py").write_text(SECOND)
    said = run("-n", "2", "--dist=each", "test_second.py")
    assert " 2 passed" in said
    assert len(list(folder.glob("state/log/pytest-collapsed-*"))) == 2
