"""Refuses to begin an upgrade on a cloud that is not healthy."""

from __future__ import annotations

from halab.backend.deployed import Deployed
from halab.errors import RefusedError
from halab.stack import upgrades
from halab.stack.workspace import Workspace
from halab.status import waiting
from halab.status.advice import next_command


def require_healthy(wanted: Workspace, deployed: Workspace, state: Deployed, *, wait: bool = False) -> None:
    """Raises RefusedError. An upgrade that has expanded the schemas may go on, since its steps wait for their peers.

    With `wait`, services that are starting get their time.
    """
    topology = wanted.topology
    if not upgrades.can_be_dropped(topology, state):
        return
    report = waiting.health(deployed, wait=wait)
    if not (report.healthy or report.only_busy):
        previous, build = topology.stack.history[-2:]
        raise RefusedError(
            f"{wanted.stack}: release: {build.release}: only a healthy cloud is upgraded, but "
            f"{'; '.join(report.troubles[:3])}; nothing was changed; with release {previous.release}, run "
            f"{next_command(deployed.topology, report)}"
        )
