"""The verification with which a plain `pulumi up` ends."""

from __future__ import annotations

from halab.backend.deployed import Deployed
from halab.components.runtime import invocation
from halab.errors import HalabError
from halab.screen.progress import Callback
from halab.stack.connection import Connection
from halab.stack.workspace import Workspace
from halab.status import waiting
from halab.verify import command as verify


def accept(workspace: Workspace, before: Deployed, *, booting: bool) -> None:
    """Raises HalabError unless the cloud passes every check. `booting`: whether the update has powered nodes on."""
    stack = workspace.stack
    if before.steps - workspace.plan.by_name.keys():
        # A cluster would still count the members that are about to go, and a failure here would keep them for good.
        invocation.warn(
            f"{stack} is not verified, because Pulumi removes nodes and services only after the program has ended; "
            f"next: ./halab verify --stack {stack}"
        )
        return
    show = invocation.progress()
    if booting:
        show("waiting for the services of the nodes that were started")
        waiting.health(workspace, wait=True)
    show("verifying the cloud")
    with Connection(workspace) as connection:
        report = verify.run(connection, Callback(None), settling=verify.SETTLING)
    if report.ok:
        invocation.info(f"{stack} is verified: {report.summary}")
        return
    lines = [f"{stack} is built, but failed its verification: {report.summary}"]
    lines += [f"FAILED {finding.check}: {finding.evidence}" for finding in report.findings if not finding.ok]
    lines += [f"next: {command}" for command in report.next_commands]
    raise HalabError("\n".join(lines))
