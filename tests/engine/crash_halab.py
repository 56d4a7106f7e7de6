"""A command of halab's in which something happens at a point: `python crash_halab.py NOTE WHO AT COMMAND…`; AT 0:
nothing.

WHO: "halab" or "libvirtd" is killed, that of the stack `tiny`, in a fork of the stack `mine`; "Ctrl-C": halab is
interrupted; "disk": the file system of the state is full from then on. NOTE gets the name of the point, or how many
there were. `settle` is what every command does first for a stack whose save or restore was cut short.
"""

from __future__ import annotations

import os
import signal
import sys
from contextlib import suppress
from pathlib import Path

from halab.backend.hypervisor import Fence, Hypervisor
from halab.backend.hypervisor.paths import state_folder
from halab.cli.app import run
from halab.cli.options import reporter, workspace
from halab.snapshot import fork, golden, manifest, state
from halab.snapshot.storage import disks
from halab.stack import hypervisors, intent
from halab.stack.workspace import Workspace
from tests.engine.crash_points import Points


def fill(folder: Path) -> None:
    """Until there is no room at all."""
    with suppress(OSError), (folder / "ballast").open("wb", buffering=0) as file:
        while True:
            file.write(bytes(1 << 16))


def main(note: Path, who: str, at: int, *command: str) -> int:
    stack = "mine" if command[0] == "fork" else "tiny"

    def act(name: str) -> None:
        note.write_text(name)
        if who == "disk":
            fill(state_folder())
            return
        daemons = [one.pid for one in Hypervisor(stack).processes() if one.role == "libvirtd"]
        for pid in daemons if who == "libvirtd" else [os.getpid()]:
            os.kill(pid, signal.SIGINT if who == "Ctrl-C" else signal.SIGKILL)

    # what a shell has put into the background ignores it
    signal.signal(signal.SIGINT, signal.default_int_handler)
    if command[0] == "settle":
        found = workspace(command[1])
        golden.settle(found, hypervisors.expected(found), reporter())
        return 0
    points = Points(at, "", act)
    points.around_libvirt()
    for module, names in (
        (disks, ("fill", "overlay", "share")),
        (fork, ("write_text",)),
        (intent, ("forget", "note")),
        (manifest, ("write",)),
        (state, ("keep", "put_back")),
        (Fence, ("hold", "release")),
        (Hypervisor, ("start",)),
        (Workspace, ("note",)),
    ):
        for name in names:
            points.around(module, name, name)
    code = run(list(command))
    if not at or points.count < at:
        note.write_text(str(points.count))
    return code


if __name__ == "__main__":
    sys.exit(main(Path(sys.argv[1]), sys.argv[2], int(sys.argv[3]), *sys.argv[4:]))
