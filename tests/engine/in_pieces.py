"""What a fence proof may do to a cloud: `python in_pieces.py SNAPSHOT [killed]` ends all VMs of the stack `tiny`, notes
one fencing in the snapshot, and is killed then, or has the cloud brought back.
"""

from __future__ import annotations

import os
import signal
import subprocess
import sys

from halab.backend.hypervisor import Hypervisor
from halab.cli.options import reporter, workspace
from halab.snapshot import golden, store
from halab.stack import hypervisors


def main(name: str, *killed: str) -> None:
    tiny = workspace("tiny")
    hypervisor = Hypervisor("tiny", tiny.state, kvm=False)
    place = store.named(tiny.state, "tiny", name)
    with golden.returning(tiny, hypervisors.expected(tiny), place, reporter()):
        for node in tiny.topology.nodes:
            subprocess.run(["virsh", "--quiet", "-c", hypervisor.uri, "destroy", node.domain], check=True)
        store.note_fenced(place, {"controller-1": 8.5})
        if killed:
            os.kill(os.getpid(), signal.SIGKILL)


if __name__ == "__main__":
    main(*sys.argv[1:])
