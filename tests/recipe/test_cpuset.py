"""The cpuset partition that containers inherit their processors from, on folders that stand in for cgroup1."""

import subprocess
from pathlib import Path

import pytest

from halab.backend.hypervisor import container

SCRIPT = Path(container.__file__).with_name("cpuset.sh")


@pytest.mark.parametrize(("before", "after"), [("\n", "0-7\n"), ("2-3\n", "2-3\n")])
def test_only_an_empty_partition_gets_the_host_s_processors(tmp_path: Path, before: str, after: str) -> None:
    (tmp_path / "machine").mkdir()
    for name, value in (("cpuset.cpus", "0-7\n"), ("cpuset.mems", "0\n")):
        (tmp_path / name).write_text(value)
    (tmp_path / "machine/cpuset.cpus").write_text(before)
    (tmp_path / "machine/cpuset.mems").write_text("\n")
    subprocess.run(["sh", SCRIPT, tmp_path], check=True)
    assert [(tmp_path / "machine" / name).read_text() for name in ("cpuset.cpus", "cpuset.mems")] == [after, "0\n"]


def test_a_host_without_that_hierarchy_gets_no_partition(tmp_path: Path) -> None:
    subprocess.run(["sh", SCRIPT, tmp_path], check=True)
    assert list(tmp_path.iterdir()) == []
