"""`stop`, export and import of single nodes under systemd, cgroup2, AppArmor and KVM."""

import json
import os
from pathlib import Path

import pytest

from halab.image import build, spec
from tests.stock.host import PYTHON, booted

pytestmark = [
    pytest.mark.long("stock-host"),
    pytest.mark.timeout(2400),
    pytest.mark.skipif(os.geteuid() != 0, reason="namespaces are made as root"),
]


def test_a_container_stops_without_a_goodbye_and_an_imported_vm_is_confined() -> None:
    with booted({build([spec.installed("base")])[0] / "root": Path("/srv/tree")}, memory=2048) as host:
        said = host.run(f"{PYTHON} -m tests.stock.portable")
        box, vm = map(json.loads, said.splitlines())
        assert box == {"stopped": ["gateway-1"], "processes": 0, "goodbye": False, "started": "running", "left": []}
        assert (vm["state"], vm["label"].split()[-1], vm["left"]) == ("paused", "(enforce)", [])
        assert host.denials() == []
