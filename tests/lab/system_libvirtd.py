"""A system libvirtd of a test's own: in its usual places, on a host that ends with the test."""

from __future__ import annotations

import os
import subprocess
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

from halab.host.processes import namespace_processes
from halab.host.waiting import wait_for
from tests.learned import CAPABILITIES, hand_on

INIT = Path(__file__).with_suffix(".sh")
#: Seconds for all that runs there to end: emulated VMs on a busy host.
END_LIMIT = 60.0


@contextmanager
def system_libvirtd(folder: Path, *, kvm: bool, hidden: Sequence[Path] = ()) -> Iterator[tuple[str, ...]]:
    """What to put before a command for it to run where that libvirtd is the system's: network, mount and process
    namespaces, whose init dies with this process. `folder` gets what libvirt keeps.
    """
    if not (folder / "var" / CAPABILITIES).exists():
        hand_on(folder / "var")
    unshare = ["unshare", "--net", "--mount", "--pid", "--mount-proc", "--kill-child", "--", str(INIT)]
    with subprocess.Popen(
        ["setpriv", "--pdeathsig", "KILL", "--", *unshare],
        env={**os.environ, "FOLDER": str(folder), "KVM": "yes" if kvm else "no", "HIDDEN": " ".join(map(str, hidden))},
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
    ) as process:
        assert process.stdout is not None
        try:
            said = process.stdout.readline()
            assert said == "ready\n", said + process.stdout.read()
            own = f"/proc/{process.pid}/ns"
            # open, its number is not given to another's namespace meanwhile
            with open(f"{own}/net", "rb") as network:
                try:
                    target = ("--target", str(process.pid), "--mount", "--net", f"--pid={own}/pid_for_children")
                    yield ("nsenter", *target, "--")
                finally:
                    process.kill()
                    number = os.fstat(network.fileno()).st_ino
                    assert wait_for(lambda: not namespace_processes(number), END_LIMIT), namespace_processes(number)
        finally:
            process.kill()
