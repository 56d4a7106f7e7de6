"""A VM without services on a system libvirtd: exported to the embedded hypervisor, and stopped."""

from __future__ import annotations

import shutil
import tempfile
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest

from halab import children
from halab.backend.hypervisor.paths import state_folder
from halab.host.probe import virt_type
from halab.host.waiting import wait_for
from halab.snapshot import manifest
from halab.snapshot.passphrase import VARIABLE
from tests.lab.cli import require_host
from tests.lab.support.system_libvirtd import SystemTrial
from tests.lab.system_libvirtd import system_libvirtd
from tests.lab.trial import LIMIT, ONE_NODE, Trial
from tests.learned import hand_on

pytestmark = [pytest.mark.long("api"), pytest.mark.timeout(1800)]


@pytest.fixture(scope="module")
def stack() -> Iterator[Trial]:
    require_host("qemu")
    with tempfile.TemporaryDirectory(prefix="hl", dir="/var/tmp") as name:
        folder = Path(name)
        if (learned := state_folder() / "cache/libvirt").exists():
            shutil.copytree(learned, folder / "host/var/cache/libvirt")
        hand_on(folder / "s")
        with system_libvirtd(folder / "host", kvm=virt_type(folder / "s").kvm) as inside:
            made = SystemTrial(folder, inside, ONE_NODE)
            made.up()
            yield made


def ssh(stack: Trial, command: str) -> str:
    """Waits for the VM to boot."""
    line = [*stack.inside, stack.project / "halab", "ssh", "-s", "bare", "controller-1", "--"]
    assert wait_for(lambda: children.ask([*line, "true"], env=stack.environment).returncode == 0, LIMIT)
    return children.ask([*line, command], env=stack.environment).stdout.strip()


def test_an_imported_vm_resumes_with_its_memory_and_boots_from_its_disk_under_another_qemu(stack: Trial) -> None:
    other, file = Trial(stack.state.parent / "b"), stack.state.parent / "cloud.halab"
    (other.project / "stacks/Pulumi.bare.yaml").unlink()
    hand_on(other.state)
    ssh(stack, "echo memory >/run/note; echo disk >/root/note; sync")
    stack.run("snapshot", "save", "there", "--as-it-is")
    print(stack.run("snapshot", "export", "there", str(file), **{VARIABLE: "ours"}))
    try:
        print(other.run("snapshot", "import", str(file), "--overcommit", **{VARIABLE: "ours"}))
        assert ssh(other, "cat /run/note /root/note").split() == ["memory", "disk"]
        assert other.steps() == []
        other.run("down")
        found = manifest.read(folder := other.state / "snapshots/bare/there")
        manifest.write(folder, replace(found, host=replace(found.host, qemu="0.1")))
        assert "boot from their disks" in other.run("snapshot", "restore", "there", "--overcommit")
        assert ssh(other, "cat /run/note /root/note") == "disk"
    finally:
        other.run("down")


def test_the_build_of_a_missing_golden_cloud_replaces_the_vm_but_no_foreign_volume(stack: SystemTrial) -> None:
    restore, identity = ("snapshot", "restore", "golden", "--overcommit"), ("domuuid", "halab-bare-controller-1")
    before = stack.virsh(*identity)
    stack.virsh("vol-create-as", "halab-bare", "mine.raw", "1M")
    assert "mine.raw" in stack.run(*restore, code=2)
    assert stack.virsh(*identity) == before
    stack.virsh("vol-delete", "mine.raw", "halab-bare")
    # A VM without services would fail its verification only after minutes.
    (stack.project / "__main__.py").write_text("raise SystemExit(1)")
    assert "present cloud removed" in stack.run(*restore, code=1)
    assert stack.kept() == ([], [], [])
    stack.program()
    stack.up()
    assert stack.virsh(*identity) != before


def test_stop_keeps_what_a_vm_had_not_yet_written_and_down_removes_a_stopped_stack(stack: Trial) -> None:
    ssh(stack, "echo kept >/root/unsynced")
    print(stack.run("stop"))
    assert not stack.running()
    assert not stack.hypervisor.fence.listening()
    stack.up()
    assert ssh(stack, "cat /root/unsynced") == "kept"
    assert stack.hypervisor.fence.listening()
    stack.run("stop")
    assert "bare is down" in stack.run("down")
