"""`halab step`: runs a step on its node, and again if the node goes away, as a fenced node does.

Pulumi's own remote commands fail when they lose their connection, which would end an upgrade at the first fault.
"""

from __future__ import annotations

import os
import socket
import sys
from collections.abc import Callable
from subprocess import CompletedProcess

from halab import children
from halab.access import ssh
from halab.errors import DONE, FAILED, HalabError
from halab.host.waiting import Wait
from halab.image import cache, spec
from halab.stack.connection import running
from halab.stack.keys import Keys
from halab.stack.workspace import Workspace

#: Names the socket of a rehearsal, which is told of each step and may hold it back.
OBSERVER = "HALAB_REHEARSAL"
BEGAN, ENDED_BADLY = "began", "failed"
#: What ssh exits with when it loses the connection; and a script that a shutdown has ended with SIGTERM.
_INTERRUPTED = (255, 143)
#: Seconds for a node to come back, and for a silent connection to be given up. Emulated nodes get ten times as long.
_ABSENCE, _SILENCE = 900.0, 15
#: It syncs after every 10 MB. One sync of all would hold up the database's commits for seconds.
_UNPACK = """set -e
if [ -x {folder}/bin/python3 ]; then exit 0; fi
rm -rf {new} {folder}
mkdir -p {new}
nice tar -xzC {new} --checkpoint=1000 --checkpoint-action='exec=sync -f {new}'
sync -f {new}
mv {new} {folder}"""


def run(workspace: Workspace, step: str, command: str, script: str) -> int:
    """Returns the step's exit code. Raises HalabError if its node stays away."""
    return _patiently(workspace, step, lambda login: children.ask([*login, command], stdin=None, input=script))


def upload(workspace: Workspace, step: str) -> int:
    """Copy the stack's build of OpenStack to the step's node, unless that has it."""
    build = workspace.topology.stack.build
    layer = cache.built(spec.release(build))
    if layer is None:
        raise HalabError(f"release {build.name} is missing from the cache; run ./halab up --stack {workspace.stack}")
    command = _UNPACK.format(folder=build.folder, new=build.folder.with_name(".new"))

    def attempt(login: list[str]) -> CompletedProcess[str]:
        with (layer / "release.tar.gz").open("rb") as archive:
            return children.ask([*login, command], stdin=archive)

    return _patiently(workspace, step, attempt)


def _patiently(workspace: Workspace, step: str, attempt: Callable[[list[str]], CompletedProcess[str]]) -> int:
    node = ssh.node(workspace.topology, step.partition("@")[2])
    backend = running(workspace)
    slower = backend.kind.paced(1, emulated=10)
    program, *options = ssh.command(Keys.of(workspace), node)
    silence = _SILENCE * slower
    login = [program, f"-oConnectTimeout={silence}", f"-oServerAliveInterval={silence // 3}", *options]
    _tell(BEGAN, step)
    with backend.inside():
        reply = attempt(login)
        wait = Wait(f"{node.name} to answer again", _ABSENCE * slower, interval=2.0)
        if reply.returncode in _INTERRUPTED:
            print(f"note: {node.name} does not answer; {step} waits for it", file=sys.stderr, flush=True)
        while reply.returncode in _INTERRUPTED:
            seen = reply.stderr.strip().rpartition("\n")[2]
            if not wait.again(seen):
                problem = f"waited {wait.elapsed:.0f} s for {node.name}; saw: {seen}"
                _tell(ENDED_BADLY, step, problem)
                raise HalabError(f"{problem}; see ./halab status --stack {workspace.stack}, then run up again")
            reply = attempt(login)
    sys.stdout.write(reply.stdout)
    sys.stderr.write(reply.stderr)
    if reply.returncode:
        complaints = [line for line in reply.stderr.splitlines() if line.startswith(f"{step}: ")]
        _tell(ENDED_BADLY, step, complaints[0].removeprefix(f"{step}: ") if complaints else reply.stderr[-300:])
        return FAILED
    return DONE


def _tell(event: str, step: str, problem: str = "") -> None:
    """Returns when the rehearsal, if there is one, closes the connection. An upgrade outlives its rehearsal."""
    if path := os.environ.get(OBSERVER):
        with socket.socket(socket.AF_UNIX) as observer:
            if observer.connect_ex(path) == 0:
                observer.sendall(f"{event} {step} {' '.join(problem.split())}\n".encode())
                observer.recv(1)
