"""A plain `pulumi up`: the program itself makes the checks and preparations of ./halab up."""

from __future__ import annotations

import atexit
import os
from collections.abc import Callable
from contextlib import ExitStack
from dataclasses import dataclass, replace

from halab.admission import admission, hosts, impact, sharing
from halab.components import definition, invocation, naming
from halab.components.variant import load, stack_file
from halab.embedded.engine.errors import LockedError
from halab.embedded.hypervisor import Hypervisor
from halab.errors import HalabError, RefusedError
from halab.program import building, caller, placement, unconfigured
from halab.stack import account, consistency, hypervisors, intent, networks, nodes, pinned, startup, undo
from halab.stack.connection import Connection
from halab.stack.deployed import Deployed
from halab.stack.engines import config
from halab.stack.hypervisors import Choice
from halab.stack.keys import Keys
from halab.stack.own import ineffective, packages
from halab.stack.power import Power
from halab.stack.record import STOPPED, refuse_newer
from halab.stack.workspace import Workspace, now
from halab.status import resume


@dataclass(frozen=True, slots=True)
class Update:
    """`deployed` is the cloud's part of the stack's state before the update. `verifies` is `halab:verify`."""

    workspace: Workspace
    choice: Choice
    kind: nodes.Kind
    deployed: Deployed
    images: pinned.Images
    verifies: bool

    @classmethod
    def plan(cls, workspace: Workspace, preview: bool, *, add_plugins: bool) -> Update:
        """Raises StackError or RefusedError."""
        stack = workspace.stack
        file = stack_file(workspace.project, stack)
        if file.exists() and not invocation.prefix(stack) and not unconfigured.is_blank(file):
            load(workspace.project, stack)  # Pulumi passes only `halab:stack`, but the rest can have mistakes too
            for line in config.lookalikes(file):
                invocation.warn(line)
        verifies = invocation.flag("verify", default=True)
        refuse_newer(workspace.state, stack)
        state = Deployed.exported(caller.cli(), invocation.stack_reference())
        deployed = Deployed(naming.resources_of(stack, state.resources))
        choice, kind = placement.choose(workspace, deployed, preview, add_plugins=add_plugins)
        if deployed.uri not in ("", choice.uri):
            advice = "nothing was changed; run it as the user, and with the HALAB_STATE, of the first up"
            raise RefusedError(f"{stack}: the cloud is on {deployed.uri}, but this would use {choice.uri}; {advice}")
        workspace = workspace.timed(kind.domain_type)
        for line in ineffective.warnings(workspace.topology):
            invocation.warn(line)
        if not deployed.disks:
            workspace = workspace.sized(kind.domain_type)
        images = pinned.select(workspace, deployed, containers=kind.domain_type == nodes.CONTAINERS, preview=True)
        return cls(workspace, choice, kind, deployed, images, verifies)

    @property
    def domain_type(self) -> str:
        return self.kind.domain_type

    def announce(self) -> None:
        """Say where the nodes run, what they are, and why."""
        cloud = f"{self.workspace.stack}: " if invocation.prefix(self.workspace.stack) else ""
        invocation.info(f"{cloud}{self.choice}")
        say = invocation.warn if self.domain_type == nodes.EMULATED else invocation.info
        say(f"{cloud}{self.kind}")

    def with_images(self) -> Update:
        """The same with the missing images built, and the user's packages downloaded. Raises RefusedError."""
        containers = self.domain_type == nodes.CONTAINERS
        if missing := building.missing(self.workspace, self.deployed, containers=containers):
            if not self.deployed.disks:  # A new cloud need not wait minutes for its refusal.
                self.check()
            building.build(self.workspace.stack, missing)
        images = pinned.select(self.workspace, self.deployed, containers=containers)
        packages.download(self.workspace.topology, images, invocation.info)
        return replace(self, images=images)

    def check(self) -> None:
        """Raises RefusedError for a change that ./halab up would refuse. Changes nothing."""
        workspace, stack = self.workspace, self.workspace.stack
        if self.choice.embedded and not self.deployed.uri and not Hypervisor(stack, workspace.state).is_empty():
            advice = f"choose another name, or delete that cloud with halab down --stack {stack}"
            raise RefusedError(f"{stack}: a cloud of this name exists, but not in this Pulumi stack; {advice}")
        keys = Keys.load(stack, workspace.state)
        if keys is None and self.deployed.domains and invocation.prefix(stack):
            raise RefusedError(f"{stack}: {workspace.paths.keys} is gone; run pulumi refresh, or pulumi destroy")
        consistency.require_keys(workspace, keys, len(self.deployed.domains))
        if intent.read(workspace) is not None:
            raise RefusedError(f"{stack}: a save or restore was interrupted; ./halab up --stack {stack} finishes it")
        emulated, overcommit = self.domain_type == nodes.EMULATED, invocation.flag("overcommit")
        override = f"run {invocation.set_command('overcommit', 'true')}"
        for line in admission.refuse(
            workspace, self.choice.name, emulated, overcommit=overcommit, deployed=self.deployed, override=override
        ):
            invocation.warn(line)
        if keys is not None:
            self._refuse_losses(keys)

    def _refuse_losses(self, keys: Keys) -> None:
        topology, before = self.workspace.topology, self.workspace.as_deployed().topology
        wanted = definition.epochs(topology, self.images, keys.secrets, self.domain_type)
        change = impact.between(self.deployed.epochs, wanted)
        losses, override = impact.losses(before, topology, change), invocation.consent_command(topology, wanted)
        if losses and override and invocation.prefix(topology.stack.name):
            advice = f"undo the change of the arguments, or accept the loss: {override}"
            raise RefusedError("\n".join([f"{topology.stack.name}: nothing was changed:", *losses, advice]))
        if losses and override:
            raise RefusedError(impact.refusal(before, topology, change, override))
        for line in losses:
            invocation.warn(line)

    def preview(self) -> None:
        """Check the update, and report those of its effects that no resource shows."""
        self.check()
        if missing := building.missing(self.workspace, self.deployed, containers=self.domain_type == nodes.CONTAINERS):
            invocation.info(f"the update first builds the images {', '.join(missing)}, which takes minutes")
        for line in pinned.outdated(self.workspace, self.images) if self.deployed.disks else ():
            invocation.info(line)
        if self.workspace.topology.stack.hosts:
            return
        if self.deployed.domains and not hypervisors.answers(self.choice.uri):
            invocation.warn("the stack's hypervisor is not running; the update starts it, the nodes and fencing")
        elif stopped := self._stopped():
            invocation.warn(f"{', '.join(stopped)}: not running; the update starts them and fencing")

    def begin(self, description: object, *, verify: bool) -> Callable[[], None]:
        """Check, lock and record the cloud, and start its stopped parts. Returns what to call after the last step.

        With `verify`, that call verifies the stack's own cloud. A nested cloud has a resource for that.
        """
        workspace, lock = self.workspace, ExitStack()
        stopped = workspace.as_deployed() if (workspace.paths.root / STOPPED).exists() else None

        def check() -> None:
            self.check()
            self._require_host()

        def built() -> None:
            workspace.note(built=now())
            account.note(workspace)
            if invocation.prefix(workspace.stack):  # `pulumi destroy --run-program` goes on to `halab down`
                lock.close()
            elif verify and self.verifies and caller.updates():
                from halab.program.acceptance import accept  # The checks are slow to import.

                accept(workspace, self.deployed, booting=bool(stopped or started))

        backend = caller.file_backend(workspace.stack)
        try:
            lock.enter_context(admission.by_hand(workspace, description, self.choice.name, check, backend))
        except LockedError as error:
            raise RefusedError(f"{workspace.stack}: {error}") from None
        atexit.register(lock.close)
        pinned.record(workspace, self.images)
        startup.hypervisor(workspace, self.choice, self.domain_type)
        workspace.note(nodes=self.kind.why, domain_type=self.domain_type)
        if stopped:
            networks.repair(workspace, self.choice, self.deployed)
            resume.run(stopped, self.choice.uri, invocation.info)
        started = self._start_stopped()
        if undo.pending(workspace):
            with Connection(workspace) as connection:
                for line in undo.replay(connection):
                    invocation.warn(line)
        return built

    def _require_host(self) -> None:
        """Raises RefusedError for problems that would otherwise show only after the VMs were created."""
        if self.choice.embedded:
            return
        hosts.require(self.workspace, overcommit=invocation.flag("overcommit"), deployed=self.deployed)
        sharing.require(self.workspace, self.choice.uri, "cli")
        if (agent := os.environ.get("SSH_AUTH_SOCK")) and not os.path.exists(agent):
            raise RefusedError(f"SSH_AUTH_SOCK: {agent!r}: Pulumi would use this agent, which is gone; unset it")

    def _stopped(self) -> dict[str, str]:
        """The deployed nodes that do not run, each with its state in libvirt, or "absent"."""
        domains = self.deployed.domains
        vms = Power(self.workspace.topology, self.choice.uri).vms() if domains else {}
        return {node: vm.state for node, vm in vms.items() if node in domains and not vm.runs}

    def _start_stopped(self) -> list[str]:
        """Pulumi compares the program with the state, so by itself it would leave a stopped cloud as it is."""
        stack, stopped = self.workspace.stack, self._stopped()
        if any(state != "absent" for state in stopped.values()):
            for line in networks.repair(self.workspace, self.choice, self.deployed):
                invocation.warn(f"{line}; it was restored")
        power, started = Power(self.workspace.topology, self.choice.uri), []
        for node, state in stopped.items():
            try:
                (power.resume if state == "paused" else power.on)(node)
                started.append(node)
            except HalabError as error:
                invocation.warn(f"{node} is {state} and did not start ({error}); pulumi up --refresh repairs it")
        if started:
            invocation.info(f"started {', '.join(started)}; ./halab status -s {stack} shows when their services are up")
        return started
