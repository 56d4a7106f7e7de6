"""A plain `pulumi up`: the checks and the preparations that ./halab up would make, made by the program itself."""

from __future__ import annotations

import atexit
import os
from contextlib import ExitStack, suppress
from dataclasses import dataclass
from pathlib import Path

from halab.admission import admission, impact, sharing
from halab.components import invocation
from halab.components.definition import define
from halab.components.seed import seed
from halab.components.topology import digest
from halab.components.variant import load, stack_file
from halab.embedded.engine.errors import LockedError
from halab.embedded.engine.lock import ancestors
from halab.errors import HalabError, RefusedError
from halab.host import pulumi_cli
from halab.program import placement
from halab.stack import consistency, hypervisors, intent, networks, nodes, pinned, startup
from halab.stack.deployed import Deployed
from halab.stack.engines import config
from halab.stack.hypervisors import Choice
from halab.stack.keys import Keys
from halab.stack.power import Power
from halab.stack.record import refuse_newer
from halab.stack.workspace import Workspace


@dataclass(frozen=True, slots=True)
class Update:
    """`deployed`: the stack's state before the update."""

    workspace: Workspace
    choice: Choice
    domain_type: str
    deployed: Deployed
    images: pinned.Images

    @classmethod
    def plan(cls, workspace: Workspace, preview: bool) -> Update:
        """Raises StackError or RefusedError."""
        stack = workspace.stack
        if (file := stack_file(workspace.project, stack)).exists():
            load(workspace.project, stack)  # Pulumi hands over `halab:stack` alone; mistakes beside it are in the file
            for line in config.lookalikes(file):
                invocation.warn(line)
        refuse_newer(workspace.state, stack)
        choice, domain_type = placement.choose(workspace, preview)
        deployed = Deployed.exported(_cli(), invocation.stack_reference())
        if deployed.uri not in ("", choice.uri):
            raise RefusedError(
                f"{stack}: its cloud is on {deployed.uri}, but this update would use {choice.uri}; nothing was "
                "changed; run it as the user, and with the HALAB_STATE, of the first up"
            )
        images = pinned.select(workspace, deployed, containers=domain_type == nodes.CONTAINERS, preview=preview)
        return cls(workspace, choice, domain_type, deployed, images)

    def check(self) -> None:
        """Raises RefusedError for what ./halab up refuses. Nothing is changed."""
        workspace, stack = self.workspace, self.workspace.stack
        keys = Keys.load(stack, workspace.state)
        consistency.require_keys(workspace, keys, len(self.deployed.domains))
        if intent.read(workspace) is not None:
            raise RefusedError(f"{stack}: a save or restore was interrupted; ./halab up --stack {stack} finishes it")
        emulated, overcommit = self.domain_type == nodes.EMULATED, _switch("overcommit")
        for line in admission.refuse(
            workspace, self.choice.name, emulated, overcommit=overcommit, deployed=self.deployed
        ):
            invocation.warn(line)
        if keys is not None:
            self._refuse_losses(keys)

    def _refuse_losses(self, keys: Keys) -> None:
        topology, secrets, built = self.workspace.topology, keys.secrets, self.deployed.epochs
        wanted = {}
        for node in topology.nodes:
            image, first_boot = self.images[node.image], seed(topology, node, secrets)
            wanted[node.name] = define(topology, node, image, first_boot, self.domain_type, secrets.cloud_id).epoch
        change = impact.between(built, wanted)
        # A config key stays in the stack file, so the usual value accepts this one target and no later edit.
        consent = f"loss-{digest(*(f'{node}={epoch}' for node, epoch in sorted(wanted.items()))).hex()[:8]}"
        override = f"pulumi config set at-once {consent} -s {topology.stack.name}"
        before = self.workspace.as_it_stands().topology
        if invocation.setting("at-once") in (consent, "true"):
            for line in impact.losses(before, topology, change):
                invocation.warn(line)
        elif refusal := impact.refusal(before, topology, change, override):
            raise RefusedError(refusal)

    def announce(self) -> None:
        """Tell in a preview what the update will do that no resource shows."""
        for line in pinned.outdated(self.workspace, self.images) if self.deployed.disks else ():
            invocation.tell(line)
        if self.deployed.domains and not hypervisors.answers(self.choice.uri):
            invocation.warn("the stack's hypervisor is not running; the update starts it, the nodes and fencing")
        elif stopped := self._stopped():
            invocation.warn(f"{', '.join(stopped)}: not running; the update starts them and fencing")

    def begin(self, described: object) -> None:
        """Check the stack, note it, and start what is stopped. No other command changes it until this process ends."""
        workspace, until_the_end = self.workspace, ExitStack()

        def check() -> None:
            self.check()
            self._require_host()

        try:
            until_the_end.enter_context(admission.by_hand(workspace, described, self.choice.name, check))
        except LockedError as error:
            raise RefusedError(f"{workspace.stack}: {error}") from None
        atexit.register(until_the_end.close)
        pinned.record(workspace, self.images)
        startup.hypervisor(workspace, self.choice, self.domain_type)
        if self.choice.embedded:
            workspace.note(nodes=self.choice.why)
        self._revive()

    def _require_host(self) -> None:
        """Raises RefusedError for what would fail only once the VMs are there."""
        if self.choice.embedded:
            return
        sharing.require(self.workspace, self.choice.uri, "cli")
        if (agent := os.environ.get("SSH_AUTH_SOCK")) and not os.path.exists(agent):
            raise RefusedError(
                f"SSH_AUTH_SOCK: {agent!r}: no agent is there, and Pulumi's steps would ask it: unset it"
            )

    def _stopped(self) -> dict[str, str]:
        """The deployed nodes that do not run, with libvirt's word for each, or "absent"."""
        domains = self.deployed.domains
        vms = Power(self.workspace.topology, self.choice.uri).vms() if domains else {}
        return {node: vm.state for node, vm in vms.items() if node in domains and not vm.runs}

    def _revive(self) -> None:
        """Pulumi compares the program with the state, so by itself it would leave a stopped cloud as it is."""
        stack, stopped = self.workspace.stack, self._stopped()
        if any(state != "absent" for state in stopped.values()):
            for line in networks.repair(self.workspace, self.choice, self.deployed):
                invocation.warn(f"{line}; it was restored")
        power, started = Power(self.workspace.topology, self.choice.uri), []
        for node, state in stopped.items():
            try:
                (power.thaw if state == "paused" else power.on)(node)
                started.append(node)
            except HalabError as error:
                invocation.warn(f"{node} is {state} and did not start ({error}); pulumi up --refresh repairs it")
        if started:
            invocation.tell(f"started {', '.join(started)}; ./halab status -s {stack} shows when their services are up")


def _switch(key: str) -> bool:
    value = invocation.setting(key)
    if value not in ("", "true", "false"):
        raise RefusedError(f"halab:{key}: {value!r}: true or false is needed")
    return value == "true"


def _cli() -> str:
    """The Pulumi CLI that runs this program."""
    for pid in ancestors():
        with suppress(OSError):
            if (program := Path(f"/proc/{pid}/exe").readlink()).name == "pulumi":
                return str(program)
    return str(pulumi_cli.cli() or "pulumi")
