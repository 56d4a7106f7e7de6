"""Which kind of node a stack gets, and why."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

import pytest

from halab import engines
from halab.backend import selection
from halab.backend.deployed import DOMAIN, Deployed
from halab.backend.hypervisor import container
from halab.backend.kinds import NodeKind
from halab.components.model.topology import derive
from halab.components.variant import load
from halab.errors import RefusedError
from halab.fault.catalog import FAULTS
from halab.host import probe
from halab.host.files import write_json
from halab.host.probe import Probe
from halab.stack import hypervisors
from halab.stack.workspace import Workspace

PROJECT = Path(__file__).parents[2]


def stack(state: Path, domain_type: str = "auto", uri: str = "auto") -> Workspace:
    found = load(PROJECT, "collapsed")
    hypervisor = replace(found.hypervisor, domain_type=domain_type, uri=uri)
    return Workspace(PROJECT, derive(replace(found, hypervisor=hypervisor)), state)


def host(monkeypatch: pytest.MonkeyPatch, *, kvm: bool = False, lacks: str = "") -> None:
    monkeypatch.setattr(selection, "virt_type", lambda state: Probe(kvm, "", "it boots" if kvm else "no /dev/kvm", 0))
    monkeypatch.setattr(container, "lacking", lambda images, state: lacks)
    monkeypatch.setattr(hypervisors, "SOCKETS", ())


@pytest.mark.parametrize(
    ("kvm", "lacks", "line"),
    [
        (True, "", "nodes: VMs on KVM (it boots)"),
        (False, "", "nodes: containers (no KVM: no /dev/kvm)"),
        (False, "not root", "nodes: emulated VMs (no KVM: no /dev/kvm; no containers: not root)"),
    ],
)
def test_auto_takes_kvm_else_containers_else_emulation(
    state: Path, monkeypatch: pytest.MonkeyPatch, kvm: bool, lacks: str, line: str
) -> None:
    host(monkeypatch, kvm=kvm, lacks=lacks)
    assert f"nodes: {hypervisors.choose(stack(state)).nodes}" == line


def test_a_project_without_halab_s_plugins_and_a_system_libvirtd_get_vms_and_refuse_containers(
    state: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    host(monkeypatch)
    assert hypervisors.choose(stack(state), own_providers=False).backend.kind == "qemu"
    assert hypervisors.choose(stack(state, uri="system")).backend.kind == "qemu"
    assert (engines.has_plugins(PROJECT), engines.has_plugins(state)) == (True, False)
    with pytest.raises(RefusedError, match="only the embedded hypervisor"):
        hypervisors.choose(stack(state, "lxc", "system"))


def test_a_stack_of_containers_keeps_them_when_kvm_comes(state: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    host(monkeypatch, kvm=True)
    stack(state).paths.etc.mkdir(parents=True)
    stack(state).paths.lxc_conf.touch()
    assert hypervisors.choose(stack(state)).backend.kind == "lxc"
    with pytest.raises(RefusedError, match="up with containers, which it keeps"):
        hypervisors.choose(stack(state, "kvm"))


def test_a_stack_of_vms_keeps_them_where_containers_would_run(state: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    host(monkeypatch)
    stack(state).checkpoint.parent.mkdir(parents=True)
    stack(state).checkpoint.write_text('{"checkpoint": {"latest": {"resources": [{"type": "a:b:Domain"}]}}}')
    assert hypervisors.choose(stack(state)).backend.kind == "qemu"
    with pytest.raises(RefusedError, match="up with VMs, which it keeps"):
        hypervisors.choose(stack(state, "lxc"))


def test_containers_refuse_the_faults_that_need_a_disk_or_a_clock_of_their_own(state: Path) -> None:
    topology = stack(state).topology
    refused = [
        fault.name
        for fault in FAULTS
        if fault.why_not(topology, NodeKind.CONTAINERS) != fault.why_not(topology, NodeKind.KVM)
    ]
    assert refused == ["disk-full", "clock-jump"]


@pytest.mark.parametrize("domain_type", ["kvm", "qemu"])
def test_vms_keep_their_kind_whatever_a_later_probe_says(
    state: Path, monkeypatch: pytest.MonkeyPatch, domain_type: str
) -> None:
    host(monkeypatch, kvm=domain_type != "kvm")
    domain = {
        "type": DOMAIN,
        "urn": f"urn:pulumi:a::halab::{DOMAIN}::gateway-1-domain",
        "inputs": {"type": domain_type},
    }
    assert selection.choose(hypervisors.Situation(stack(state), Deployed([domain]))).backend.kind == domain_type
    write_json(stack(state).checkpoint, {"checkpoint": {"latest": {"resources": [domain]}}})
    assert hypervisors.choose(stack(state)).backend.kind == hypervisors.expected_kind(stack(state)) == domain_type


@pytest.mark.parametrize(("emulated_seconds", "usable"), [(3.0, False), (30.0, True), (300.0, True)])
def test_a_slow_kvm_counts_if_emulation_is_slower_still(
    monkeypatch: pytest.MonkeyPatch, emulated_seconds: float, usable: bool
) -> None:
    def boot(qemu: str, kernel: Path, work: Path, accelerator: str, limit: float) -> tuple[bool, str, float]:
        seconds = 12.0 if accelerator == "kvm" else emulated_seconds
        return seconds < limit, "", min(seconds, limit)

    monkeypatch.setattr(probe, "_boot_kernel", boot)
    assert probe.probe("qemu", [Path("vmlinux")]).kvm is usable
