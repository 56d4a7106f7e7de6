"""Runs on the stock host: stops a container, and exports and imports a VM on KVM. Prints what it saw, as JSON."""

import json
from pathlib import Path

from halab import Cloud
from halab.embedded.engine.state import Resource
from halab.embedded.engine.storage.checkpoint import Sealer, Store
from halab.embedded.engine.storage.cipher import Cipher
from halab.project import ROOT
from halab.snapshot import store
from tests.stock import scenarios

TEXT = (ROOT / "stacks/Pulumi.cloned.yaml").read_text()


def stopped_container() -> dict[str, object]:
    box, written = scenarios.start_container("box")
    box.workspace.describe(TEXT)
    seen = {"stopped": Cloud(box.workspace).stop().nodes, "processes": len(box.own.processes())}
    box.backend.start()
    box.power.on(box.node.name)
    seen |= {"goodbye": (written / "goodbye").exists(), "started": box.power.states()[box.node.name]}
    return seen | {"left": box.down()}


def imported_vm() -> dict[str, object]:
    vm, file = scenarios.start_vm("vm"), Path("/var/tmp/vm.halab")
    vm.workspace.describe(f"{TEXT}    hypervisor: {{domain_type: kvm}}\n")
    lab = Resource("urn:pulumi:vm::halab::halab:lab:Lab::vm", "halab:lab:Lab", False)
    Store(vm.workspace.checkpoint, "vm").write(Sealer(Cipher.new(vm.workspace.passphrase())), (lab,), ())
    vm.power.pause(vm.node.name)  # so that nothing waits for a login to set its clock
    saved = Cloud(vm.workspace).snapshot("there", as_it_is=True)
    Cloud(vm.workspace).export_snapshot("there", file, "ours")
    vm.down()
    store.remove(saved.snapshot)
    Cloud.import_snapshot(file, "ours", restore=False).restore("there", overcommit=True)
    seen = {"state": vm.power.states()[vm.node.name], "label": scenarios.label(scenarios.qemu(vm.own).pid)}
    return seen | {"left": vm.down()}


if __name__ == "__main__":
    print(json.dumps(stopped_container()), flush=True)
    print(json.dumps(imported_vm()))
