"""Start a cloud after `halab stop`. That comes before any change, whose steps need working clusters."""

from __future__ import annotations

from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

from halab.backend.power import Power
from halab.screen.text import counted
from halab.stack.connection import connected
from halab.stack.record import STOPPED
from halab.stack.workspace import Workspace
from halab.status import failures, waiting

#: In the mark of a cloud that did not serve when it was stopped. Waiting for it would only delay its repair.
NOT_SERVING = "not serving\n"


def run(deployed: Workspace, uri: str, say: Callable[[str], None]) -> None:
    """Does nothing unless the stack was stopped. Its hypervisor and networks must run.

    An unhealthy cloud is only reported, since the change that follows may be its repair.
    """
    if not (mark := deployed.paths.root / STOPPED).exists():
        return
    power = Power(deployed.topology, uri)
    states, actions = power.states(), {"shut off": power.on, "paused": power.resume}
    if stopped := [node for node, state in states.items() if state in actions]:
        say(f"{deployed.stack} was stopped: starting {counted(len(stopped), 'node')}")
    served = mark.read_text() != NOT_SERVING
    # If a node does not start, the next up must get as far as the engine, which can repair it.
    mark.unlink()
    with ThreadPoolExecutor(len(states)) as at_once:
        list(at_once.map(lambda node: actions[states[node]](node), stopped))
    if stopped and served and "absent" not in states.values():
        say("waiting for their services")
        report = waiting.health(deployed, wait=True)
        if not report.healthy:
            say(waiting.summary(deployed.topology, report))
        elif report.history:
            connected(deployed, lambda connection: failures.clear_history(deployed))
