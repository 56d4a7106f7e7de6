"""What `up` and `down` make of a host on which things went wrong, with three nodes that have no steps.

They are containers, except where a test is about disks or about the engine's destroy, which containers do not use.
"""

from __future__ import annotations

import json
import os
import re
import shutil
import signal
import subprocess
import time
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import pytest

from halab.host.waiting import wait_for
from tests.lab.trial import ALL, LIMIT, ROOT, UP, Trial, a_trial
from tests.learned import hand_on

pytestmark = [
    pytest.mark.thorough,
    pytest.mark.early(7),
    pytest.mark.timeout(900),
    pytest.mark.skipif(os.geteuid() != 0, reason="the embedded hypervisor needs root"),
]


@pytest.fixture
def trial() -> Iterator[Trial]:
    """A stack of VMs that is not up."""
    with a_trial("qemu") as made:
        yield made


@pytest.fixture(scope="module")
def stack() -> Iterator[Trial]:
    """A stack of containers that is up, and that each test leaves so."""
    with a_trial("lxc") as made:
        assert len(made.steps()) > 10
        yield made
        made.run("down")
        left = [path for path in made.state.rglob("*") if path.is_file()]
        assert not [path for path in left if "key" in path.name or path.name == "passphrase"]


def test_an_up_that_changes_nothing_runs_nothing(stack: Trial) -> None:
    assert stack.steps() == []


def test_a_vm_that_was_switched_off_is_started_and_nothing_else_is_touched(stack: Trial) -> None:
    stack.virsh("destroy", "halab-bare-controller-2")
    assert stack.steps() == ["VM controller-2"]
    assert stack.running() == ALL


def test_a_vm_that_was_removed_by_hand_is_made_again_with_its_disk(stack: Trial) -> None:
    before, disk = stack.vms(), (stack.pool / "halab-bare-controller-3").stat().st_ino
    stack.virsh("destroy", "halab-bare-controller-3")
    stack.virsh("undefine", "halab-bare-controller-3")
    assert "VM controller-3" in stack.steps()
    stack.check()
    assert (stack.pool / "halab-bare-controller-3").stat().st_ino == disk
    assert {name for name, pid in stack.vms().items() if before[name] != pid} == {"controller-3"}


def test_after_a_reboot_of_the_host_up_starts_vms_and_fencing_again(stack: Trial) -> None:
    for process in [*stack.hypervisor.processes(), *stack.hypervisor.fence.processes()]:
        with suppress(ProcessLookupError):
            os.kill(process.pid, signal.SIGKILL)
    assert wait_for(lambda: not stack.hypervisor.processes(), 60)
    shutil.rmtree(stack.hypervisor.paths.run)
    boot = stack.root / "namespaces.json"
    boot.write_text(json.dumps(json.loads(boot.read_text()) | {"boot": "another"}))
    assert "./halab up" in stack.run("status", code=2)
    assert stack.steps() == [f"VM {name}" for name in ALL]
    stack.check()
    assert stack.hypervisor.fence.listening()


@pytest.mark.long("engine")
def test_networks_that_were_taken_away_are_brought_back_under_the_vms_that_run(stack: Trial) -> None:
    before = stack.vms()
    bridge = stack.virsh("net-info", "halab-bare-cloud").split("Bridge:")[1].split()[0]
    inside = stack.hypervisor.inside()
    subprocess.run([*inside, "ip", "link", "delete", bridge], check=True)
    stack.virsh("net-undefine", "halab-bare-outer")
    stack.virsh("net-destroy", "halab-bare-outer")
    said = stack.run(*UP)
    assert "halab-bare-cloud had lost its bridge, had 3 of its nodes' interfaces off its bridge: repaired" in said
    assert "network halab-bare-outer was undefined, was stopped: repaired" in said
    assert "nothing to do" in said
    stack.check()
    assert stack.vms() == before
    links = subprocess.run([*inside, "ip", "-json", "link", "show", "master", bridge], check=True, capture_output=True)
    assert len(json.loads(links.stdout)) == len(ALL)
    assert stack.hypervisor.fence.listening()
    assert "network" not in stack.run(*UP)


def test_a_damaged_state_goes_on_from_the_one_before_it(stack: Trial) -> None:
    before = stack.vms()
    text = stack.checkpoint.read_bytes()
    for damaged in (text[: len(text) // 2], b"", os.urandom(1000)):
        stack.checkpoint.write_bytes(damaged)
        said = stack.run(*UP, code=1)
        assert "is damaged" in said
        assert len(said.splitlines()) < 6
    command = re.search(r"cp (\S+) (\S+),", said)
    assert command
    shutil.copy(*command.groups())
    stack.up("--refresh")
    stack.check()
    assert stack.vms() == before
    assert stack.steps() == []


def test_what_a_stack_cannot_do_without_is_missed_before_anything_is_touched(stack: Trial) -> None:
    before = stack.vms()
    assert "passphrase does not open" in stack.run(*UP, code=2, PULUMI_CONFIG_PASSPHRASE="wrong")
    keys, aside = stack.hypervisor.paths.keys, stack.state / "keys-aside"
    keys.rename(aside)
    said = stack.run(*UP, code=2)
    assert "its keys are gone" in said
    assert "./halab down --stack bare, then ./halab up --stack bare" in said
    shutil.rmtree(keys, ignore_errors=True)
    aside.rename(keys)
    seed = (keys / "seed.json").read_text()
    (keys / "seed.json").write_text(seed[:20])
    assert "./halab down --stack bare" in stack.run(*UP, code=1)
    (keys / "seed.json").write_text(seed)
    record = stack.root / "halab.json"
    record.write_text(record.read_text()[:20])
    assert stack.steps() == []
    assert json.loads(record.read_text())["hypervisor"] == "embedded"
    assert stack.vms() == before
    stack.check()


def test_a_vm_that_does_not_answer_ends_an_up_at_its_limit_and_the_next_goes_on_when_it_does(stack: Trial) -> None:
    domain = "halab-bare-controller-2"
    (link,) = [line.split()[0] for line in stack.virsh("domiflist", domain).splitlines() if line.split()]
    subprocess.run([*stack.hypervisor.inside(), "ip", "link", "set", link, "down"], check=True)
    stack.program("machine.ready@controller-2", boot_limit="10s")
    said = stack.run(*UP, code=1)
    (failure,) = [line for line in said.splitlines() if line.startswith("failed: ")]
    assert "machine.ready@controller-2" in failure
    assert re.search(r"awaited an SSH login, timed out after 1\d s and \d+ attempts, last error: ", failure)
    assert "./halab console controller-2 --log --stack bare" in said
    assert "to continue: ./halab up --stack bare" in said
    assert stack.run("console", "controller-2", "--log")
    subprocess.run([*stack.hypervisor.inside(), "ip", "link", "set", link, "up"], check=True)
    stack.program("machine.ready@controller-2")
    assert stack.steps() == ["machine.ready@controller-2"]
    stack.check()
    stack.program()


def test_an_interrupted_up_ends_what_runs_and_the_next_one_goes_on_from_there_and_down_needs_no_state(
    trial: Trial,
) -> None:
    process = trial.start(*UP)
    assert process.stdout is not None
    seen = ""
    for line in process.stdout:
        seen += line
        if line.startswith("[ 1/"):
            process.send_signal(signal.SIGINT)
    assert process.wait(timeout=LIMIT) == 1, seen
    assert "interrupted" in seen
    assert "./halab up" in seen
    done = {line.split("] ")[1].rpartition("  ")[0] for line in seen.splitlines() if line.startswith("[")}
    rest = trial.steps()
    assert done
    assert not done & set(rest), "what was done before is not done again"
    assert trial.running() == ALL

    trial.checkpoint.unlink()
    (trial.root / "halab.json").unlink()
    said = trial.run(*UP, code=2)
    assert "its state is lost" in said
    assert "./halab down --stack bare" in said
    began = time.monotonic()
    assert "none left" in trial.run("down")
    print(f"[lab] down without a state: {time.monotonic() - began:.1f} s")
    assert not trial.root.exists()
    assert "is down" in trial.run("down"), "a second down has nothing to do"


@pytest.mark.long("engine")
def test_an_up_and_a_down_that_are_killed_at_any_moment_go_on_from_there(trial: Trial) -> None:
    first = trial.under_way(*UP, what="create volume controller")
    assert f"pid {first.pid} (up " in trial.run(*UP, code=2), "a second up at the same time"
    end(first)
    (libvirtd,) = (one.pid for one in trial.hypervisor.processes() if one.role == "libvirtd")
    bereaved = trial.under_way(*UP, what="create VM")
    os.kill(libvirtd, signal.SIGKILL)
    bereaved.send_signal(signal.SIGCONT)
    said, _ = bereaved.communicate(timeout=LIMIT)
    assert bereaved.returncode == 1, said
    assert "libvirt at" in said
    assert "to continue: ./halab up --stack bare" in said
    for what in ("create VM", "create fencing"):
        end(trial.under_way(*UP, what=what))
    trial.up()
    trial.check()
    assert trial.hypervisor.fence.listening()
    assert trial.steps() == []
    builds_the_vm_again_whose_disk_is_deleted(trial)
    refuses_an_image_that_was_cut_short(trial)

    interrupted = trial.under_way("down", what="delete VM")
    interrupted.send_signal(signal.SIGINT)
    interrupted.send_signal(signal.SIGCONT)
    said, _ = interrupted.communicate(timeout=LIMIT)
    assert interrupted.returncode == 1, said
    assert "./halab down --stack bare continues" in said
    trial.up()
    trial.check()
    end(trial.under_way("down", what="delete VM"))
    assert "none left" in trial.run("down", PULUMI_CONFIG_PASSPHRASE="wrong")
    assert not trial.root.exists()
    assert not trial.checkpoint.exists()


def builds_the_vm_again_whose_disk_is_deleted(stack: Trial) -> None:
    before = stack.vms()
    (stack.pool / "halab-bare-controller-1.qcow2").unlink()
    assert {step for step in stack.steps() if step.startswith("VM ")} == {"VM controller-1"}
    stack.check()
    assert {name for name, pid in stack.vms().items() if before[name] != pid} == {"controller-1"}


def refuses_an_image_that_was_cut_short(stack: Trial) -> None:
    image = next(stack.pool.glob("halab-bare-controller-????????????.qcow2"))
    size = image.stat().st_size
    with image.open("r+b") as file:
        file.seek(size - 4096)
        last = file.read()
        file.truncate(size - 4096)
        assert f"has {size - 4096} of its {size} bytes: it is truncated" in stack.run(*UP, code=1)
        file.seek(size - 4096)
        file.write(last)


def end(process: subprocess.Popen[str]) -> None:
    """kill -9."""
    process.kill()
    process.communicate(timeout=LIMIT)


FULL = """
mount -t tmpfs -o size=200m tmpfs "$HALAB_STATE" || exit 90
cp -a "$LEARNED"/. "$HALAB_STATE"
"$HALAB" up --no-verify --no-fence-proof --no-doctor --overcommit --stack bare && exit 91
dd if=/dev/zero of="$HALAB_STATE/ballast" bs=64k 2>/dev/null
"$HALAB" down --stack bare
"""


def test_an_up_on_a_full_disk_says_so_and_a_down_needs_no_room(trial: Trial, tmp_path: Path) -> None:
    hand_on(tmp_path)
    done = subprocess.run(
        ["unshare", "--mount", "sh", "-c", FULL],
        env=trial.environment | {"HALAB": str(ROOT / "halab"), "LEARNED": str(tmp_path)},
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        timeout=LIMIT,
    )
    assert done.returncode == 0, done.stdout
    assert "No space left on device" in done.stdout
    assert "make room" in done.stdout
    assert "bare is down" in done.stdout
