"""A compute VM whose processor offers SVM, with the steps that concern its hardware: one VM, in order."""

import time
from collections.abc import Iterator

import pytest

from halab.components.model.topology import derive
from halab.components.plan import plan
from halab.components.variant import load
from halab.host.waiting import wait_for
from halab.project import ROOT
from halab.status.answers import NodeAnswer
from halab.status.assessment import instances
from halab.status.polling import script
from tests.lab.plain_qemu import LIMIT, Guest

pytestmark = [pytest.mark.long("vms"), pytest.mark.timeout(1500)]
TOPOLOGY = derive(load(ROOT, "instances"))
WITH_SVM, WITHOUT_SVM = "qemu64,+svm,+npt", "qemu64,-svm"


@pytest.fixture(scope="module")
def compute(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Guest]:
    guest = Guest(tmp_path_factory.mktemp("compute"), "compute-full", WITH_SVM)
    try:
        guest.booted()
        run_step(guest, "machine.ready")
        yield guest
    finally:
        guest.power_off()


def run_step(guest: Guest, name: str) -> None:
    step = plan(TOPOLOGY).by_name[f"{name}@compute-1"]
    guest.told(f"bash -s {step.action}", step.script())


def answers(guest: Guest) -> dict[str, NodeAnswer]:
    """What `status` would collect if both computes were this VM."""
    output = guest.told("bash -s", script.script(TOPOLOGY, TOPOLOGY.node("compute-1"), 30))
    return dict.fromkeys(("compute-1", "compute-2"), NodeAnswer("running", script.sections(output)))


def status(guest: Guest) -> list[str]:
    return instances.summary(instances.virtualization(TOPOLOGY, answers(guest)))


def clock_error(guest: Guest) -> float:
    """The least number of seconds by which its clock differs from this machine's."""
    before = time.time()
    theirs = float(guest.told("date +%s.%N"))
    return max(before - theirs, theirs - time.time(), 0)


def test_it_has_kvm_after_every_boot_and_nova_is_configured_for_it(compute: Guest) -> None:
    assert compute.ssh("test -e /dev/kvm").returncode == 1
    run_step(compute, "virtualization.configure")
    for _ in range(2):
        compute.cut_power()
        compute.booted()
        assert compute.told("stat -c %G /dev/kvm /dev/vhost-net").split() == ["kvm", "kvm"]
    assert status(compute) == ["instances: on KVM"]
    assert "<domain>kvm</domain>" in compute.told("systemctl start libvirtd; virsh domcapabilities --virttype kvm")


def test_its_clock_catches_up_after_a_pause_also_where_the_host_does_not_tell_the_time(compute: Guest) -> None:
    compute.monitor("stop")
    time.sleep(10)
    compute.monitor("cont")
    assert wait_for(lambda: clock_error(compute) < 2, LIMIT)
    assert "the clock was off by -" in compute.told("journalctl --boot --unit halab-time")


def test_a_fault_s_clock_jump_lasts_until_it_is_undone(compute: Guest) -> None:
    faults = "ID=halab-fault\n" + (ROOT / "src/halab/fault/faults.sh").read_text()
    compute.told("bash -s", f"{faults}\nskew_clock +600")
    assert not wait_for(lambda: clock_error(compute) < 500, 6)
    compute.told("bash -s", f"{faults}\nrestore_clock")
    assert wait_for(lambda: clock_error(compute) < 2, LIMIT)


def test_it_obeys_the_power_button(compute: Guest) -> None:
    compute.monitor("system_powerdown")
    assert compute.process.wait(LIMIT) == 0


def test_on_a_processor_without_svm_status_reports_the_loss_and_the_step_says_why_it_emulates(compute: Guest) -> None:
    compute.command[compute.command.index(WITH_SVM)] = WITHOUT_SVM
    compute.power_on()
    compute.booted()
    assert compute.told("systemctl --failed --no-legend") == ""
    assert "there is no /dev/kvm" in next(instances.lost_kvm(TOPOLOGY, answers(compute))).text
    run_step(compute, "virtualization.configure")
    assert status(compute) == ["instances: emulated (the nodes are emulated themselves)"]
