"""A new cloud's vCPUs suit its host, and an existing cloud keeps its own."""

from pathlib import Path

import pytest

from halab.backend.kinds import NodeKind
from halab.components.model.topology import derive
from halab.components.variant import load_deployed
from halab.project import ROOT
from halab.stack.workspace import Workspace


def planned(state: Path, cores: int, stack: str = "collapsed", domain_type: str = "kvm") -> Workspace:
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("os.sched_getaffinity", lambda _pid: set(range(cores)))
        return Workspace.load(ROOT, stack, state).timed(NodeKind(domain_type)).sized(NodeKind(domain_type))


def vcpus(workspace: Workspace) -> list[int]:
    return [workspace.topology.node(f"{role}-1").vcpus for role in ("controller", "compute", "gateway")]


@pytest.mark.parametrize(
    ("stack", "cores", "expected"),
    [
        ("collapsed", 2, [1, 1, 1]),
        ("collapsed", 8, [2, 1, 1]),
        ("collapsed", 256, [4, 1, 1]),
        ("instances", 16, [3, 3, 1]),
        ("instances", 256, [4, 8, 1]),
        ("trial", 256, [2, 8, 1]),
    ],
)
def test_the_busy_nodes_share_the_cores_unless_the_file_has_a_number(
    state: Path, stack: str, cores: int, expected: list[int]
) -> None:
    assert vcpus(planned(state, cores, stack)) == expected


def test_isolated_processors_do_not_count(state: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("os.cpu_count", lambda: 64)
    assert vcpus(planned(state, cores=8)) == [2, 1, 1]


@pytest.mark.parametrize("domain_type", ["lxc", "qemu"])
def test_only_kvm_gets_more_than_one(state: Path, domain_type: str) -> None:
    assert vcpus(planned(state, 64, domain_type=domain_type)) == [1, 1, 1]


@pytest.mark.parametrize("cores", [2, 8])
def test_a_cloud_keeps_its_vcpus_when_its_host_gets_more_cores(state: Path, cores: int) -> None:
    first = planned(state, cores)
    first.note(hypervisor="embedded")
    first.describe()
    later = planned(state, 64)
    later.describe()
    assert vcpus(later) == vcpus(later.as_deployed()) == vcpus(first)


def test_a_note_of_format_1_is_read(tmp_path: Path) -> None:
    note = """# The roles' default vCPUs, format 1: {"controller": 3}\n"""
    (tmp_path / "stack.yaml").write_text((ROOT / "stacks/Pulumi.collapsed.yaml").read_text() + note)
    stack = load_deployed("collapsed", tmp_path / "stack.yaml")
    assert stack
    assert derive(stack).node("controller-2").vcpus == 3
