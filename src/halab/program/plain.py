"""A plain `pulumi up`: the program itself makes the checks and preparations of ./halab up."""

from __future__ import annotations

import atexit
import os
from collections.abc import Callable, Sequence
from contextlib import ExitStack
from dataclasses import dataclass, replace

from halab.admission import admission, hosts, impact, releases, sharing
from halab.backend import libvirt
from halab.backend.deployed import Deployed
from halab.backend.interface import Backend
from halab.backend.selection import Choice
from halab.components.model import naming
from halab.components.model.images import Images
from halab.components.nodes import definition
from halab.components.runtime import invocation
from halab.components.variant import load, stack_file
from halab.departure.departure import Departure, settle, unsettled
from halab.embedded.engine.errors import LockedError
from halab.engines import config
from halab.errors import HalabError, RefusedError
from halab.guests import files as guests
from halab.host.files import write_text
from halab.overlay import ineffective, packages
from halab.program import building, caller, placement, unconfigured
from halab.stack import consistency, hypervisors, intent, pinned
from halab.stack.connection import Connection, account, undo
from halab.stack.keys import Keys
from halab.stack.record import STOPPED, Record, now, refuse_newer
from halab.stack.workspace import Workspace
from halab.status import resume, upgrading
lazy from halab.verify import subjects


@dataclass(frozen=True, slots=True)
class Begun:
    """`built` is to be called after the last step. `turns`: the computes to rebuild one after the other."""

    built: Callable[[], None] = lambda: None
    turns: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class Update:
    """`deployed` is the cloud's part of the stack's state before the update. `verifies` is `halab:verify`."""

    workspace: Workspace
    choice: Choice
    deployed: Deployed
    images: Images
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
        choice = placement.choose(workspace, deployed, preview, add_plugins=add_plugins)
        uri = choice.backend.uri
        kind = choice.backend.kind
        if deployed.uri not in ("", uri):
            advice = "nothing was changed; run it as the user, and with the HALAB_STATE, of the first up"
            raise RefusedError(f"{stack}: the cloud is on {deployed.uri}, but this would use {uri}; {advice}")
        workspace = workspace.timed(kind, deployed)
        releases.require(workspace, deployed)
        if workspace.topology.stack.extensions:  # Only then is the import worth its time.
            subjects.require_sound_extensions(workspace.topology)
        for line in ineffective.warnings(workspace.topology):
            invocation.warn(line)
        if not deployed.disks:
            workspace = workspace.sized(kind)
        images = pinned.select(workspace.topology, workspace.paths, deployed, kind.images, preview=True)
        return cls(workspace, choice, deployed, images, verifies)

    @property
    def backend(self) -> Backend:
        return replace(self.choice.backend, topology=self.workspace.topology)

    def announce(self) -> None:
        """Say where the nodes run, what they are, and why."""
        cloud = f"{self.workspace.stack}: " if invocation.prefix(self.workspace.stack) else ""
        invocation.info(f"{cloud}hypervisor: {self.choice.hypervisor}")
        say = self.backend.kind.paced(invocation.info, emulated=invocation.warn)
        say(f"{cloud}nodes: {self.choice.nodes}")

    def with_images(self) -> Update:
        """The same with the missing images built, and the user's packages downloaded. Raises RefusedError."""
        backend = self.backend
        if missing := building.missing(backend, self.deployed):
            if not self.deployed.disks:  # A new cloud need not wait minutes for its refusal.
                self.check()
            building.build(self.workspace.stack, missing)
        images = pinned.select(backend.topology, backend.paths, self.deployed, backend.kind.images)
        packages.download(self.workspace.topology, images, invocation.info)
        return replace(self, images=images)

    def check(self) -> None:
        """Raises RefusedError for a change that ./halab up would refuse. Changes nothing."""
        workspace, stack = self.workspace, self.workspace.stack
        if not self.deployed.uri and not self.backend.own_hypervisor.is_empty():
            advice = f"choose another name, or delete that cloud with halab down --stack {stack}"
            raise RefusedError(f"{stack}: a cloud of this name exists, but not in this Pulumi stack; {advice}")
        keys = Keys.load(stack, workspace.state)
        if keys is None and self.deployed.domains and invocation.prefix(stack):
            raise RefusedError(f"{stack}: {workspace.paths.keys} is gone; run pulumi refresh, or pulumi destroy")
        consistency.require_keys(workspace, keys, len(self.deployed.domains))
        if intent.read(workspace.paths) is not None:
            raise RefusedError(f"{stack}: a save or restore was interrupted; ./halab up --stack {stack} finishes it")
        overcommit = invocation.flag("overcommit")
        override = f"run {invocation.set_command('overcommit', 'true')}"
        for line in admission.refuse(
            workspace, self.backend, overcommit=overcommit, deployed=self.deployed, override=override
        ):
            invocation.warn(line)
        if keys is not None:
            self._refuse_losses(keys)
            upgrading.require_healthy(workspace, workspace.as_deployed(), self.deployed)

    def _change(self, keys: Keys) -> tuple[impact.Change, str]:
        """What the update does to the nodes, and the command that accepts its losses; "" if the user has run that."""
        topology = self.workspace.topology
        wanted = definition.epochs(topology, self.images, keys.secrets, self.backend.kind.value)
        built = self.deployed.epochs
        replaced = {node: "" for node in built if caller.replaces(self._resources_of(node))}
        change = impact.between(built | replaced, wanted)
        return change, invocation.consent_command(topology, wanted)

    def _resources_of(self, node: str) -> list[str]:
        """Replacing any of them rebuilds the node."""
        return [f"{invocation.prefix(self.workspace.stack)}{node}-{part}" for part in ("root", "seed", "domain")]

    def _departure(self, before: Workspace) -> tuple[Departure, bool]:
        """What happens to the servers, and whether the user has accepted losses. Raises RefusedError otherwise."""
        topology, stack = self.workspace.topology, self.workspace.stack
        keys = Keys.load(stack, self.workspace.state)
        if keys is None or not caller.updates():
            return Departure(before, topology, impact.Change()), False
        change, override = self._change(keys)
        removed, rebuilt = (
            tuple(node for node in nodes if caller.touches(self._resources_of(node)))
            for nodes in (change.removed, change.rebuilt)
        )
        change = replace(change, removed=removed, rebuilt=rebuilt)
        in_turns = impact.allows_turns(topology, change) and bool(override)
        departure = Departure.foresee(before, topology, change, in_turns=in_turns)
        if override and (refusal := departure.refusal(override)):
            raise RefusedError("\n".join([f"{stack}: nothing was changed:", *refusal]))
        return departure, not override

    def _refuse_losses(self, keys: Keys) -> None:
        topology, before = self.workspace.topology, self.workspace.as_deployed().topology
        change, override = self._change(keys)
        losses = impact.losses(before, topology, change)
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
        if missing := building.missing(self.backend, self.deployed):
            invocation.info(f"the update first builds the images {', '.join(missing)}, which takes minutes")
        for line in pinned.outdated(self.workspace.stack, self.images) if self.deployed.disks else ():
            invocation.info(line)
        if self._runs():
            foreseen = self._departure(self.workspace.as_deployed())[0].plan
            for line in (*foreseen.lines, *foreseen.obstacles):
                invocation.info(line)
        if not self.backend.is_local:
            return
        if self.deployed.domains and not libvirt.answers(self.backend.uri):
            invocation.warn("the stack's hypervisor is not running; the update starts it, the nodes and fencing")
        elif stopped := self._stopped():
            invocation.warn(f"{', '.join(stopped)}: not running; the update starts them and fencing")

    def begin(self, description: object, *, verify: bool) -> Begun:
        """Check, lock and record the cloud, start its stopped parts, and prepare it for the nodes that go.

        With `verify`, the call after the last step verifies the stack's own cloud. A nested cloud has a resource
        for that.
        """
        workspace, lock = self.workspace, ExitStack()
        old_description = workspace.description.read_text() if workspace.description.exists() else ""
        before = workspace.as_deployed() if old_description else workspace
        stopped = before if (workspace.paths.root / STOPPED).exists() else None
        say = invocation.from_any_thread(invocation.info)
        guest_files = guests.obtain(workspace, self.backend.kind, invocation.info) if caller.updates() else []

        def check() -> None:
            self.check()
            self._require_host()
            if self._runs():
                self._departure(before)

        def built() -> None:
            if caller.updates():
                self._fill(guest_files, say)
            workspace.note(built=now())
            account.note(workspace)
            if self.deployed.domains and caller.updates():
                self._settle(departure, say)
            if invocation.prefix(workspace.stack):  # `pulumi destroy --run-program` goes on to `halab down`
                lock.close()
            elif verify and self.verifies and caller.updates():
                from halab.program.acceptance import accept  # The checks are slow to import.

                accept(workspace, self.deployed, booting=bool(stopped or started))

        state_backend = caller.file_backend(workspace.stack)
        try:
            lock.enter_context(admission.by_hand(workspace, description, self.backend.name, check, state_backend))
        except LockedError as error:
            raise RefusedError(f"{workspace.stack}: {error}") from None
        atexit.register(lock.close)
        pinned.record(workspace.paths, self.images)
        self.backend.start()
        workspace.note(nodes=self.choice.why_nodes, domain_type=self.backend.kind.value)
        if stopped:
            hypervisors.repair_networks(workspace, self.backend, self.deployed)
            resume.run(stopped, self.backend.uri, invocation.info)
        started = self._start_stopped()
        if undo.pending(workspace.paths):
            with Connection(workspace) as connection:
                for line in undo.replay(connection):
                    invocation.warn(line)
        try:
            departure, is_forced = self._departure(before)
        except RefusedError:  # Only a cloud that had to be started first is refused this late.
            write_text(workspace.description, old_description)
            raise
        departure.begin(say, forced=is_forced)
        departure.leave(say, only_removed=is_forced)
        return Begun(built, departure.turns)

    def _fill(self, guest_files: Sequence[guests.File], say: Callable[[str], None]) -> None:
        """Give the cloud its guests' images, and a new cloud its baseline."""
        from halab.baseline import marking  # Both are slow to import.
        from halab.guests import uploading

        uploading.run(self.workspace, guest_files, say)
        if (self.workspace.record() or Record()).is_new:
            marking.mark_new_cloud(self.workspace, say)

    def _settle(self, departure: Departure, say: Callable[[str], None]) -> None:
        """Pulumi deletes the removed nodes only after the program, so they are still there."""
        removed = departure.change.removed
        try:
            departure.power_off()
            settle(self.workspace, say, staying=self.deployed.domains.keys() - removed, evacuate=bool(removed))
        except HalabError as error:
            say(unsettled(self.workspace.stack, error))

    def _runs(self) -> bool:
        """Whether the cloud can be asked. Otherwise that waits until the update has started it."""
        if not self.deployed.domains or (self.workspace.paths.root / STOPPED).exists():
            return False
        if self.backend.is_local and not libvirt.answers(self.backend.uri):
            return False
        return any(vm.runs for vm in self.backend.power.vms().values())

    def _require_host(self) -> None:
        """Raises RefusedError for problems that would otherwise show only after the VMs were created."""
        if self.backend.is_isolated:
            return
        hosts.require(self.workspace, overcommit=invocation.flag("overcommit"), deployed=self.deployed)
        sharing.require(self.backend, "cli")
        if lacking := next(sharing.plugin_programs(self.backend), None):
            raise RefusedError(f"{self.workspace.stack}: {lacking.seen}; nothing was changed; {lacking.fix}")
        if (agent := os.environ.get("SSH_AUTH_SOCK")) and not os.path.exists(agent):
            raise RefusedError(f"SSH_AUTH_SOCK: {agent!r}: Pulumi would use this agent, which is gone; unset it")

    def _stopped(self) -> dict[str, str]:
        """The deployed nodes that do not run, each with its state in libvirt, or "absent"."""
        domains = self.deployed.domains
        vms = self.backend.power.vms() if domains else {}
        return {node: vm.state for node, vm in vms.items() if node in domains and not vm.runs}

    def _start_stopped(self) -> list[str]:
        """Pulumi compares the program with the state, so by itself it would leave a stopped cloud as it is."""
        stack, stopped = self.workspace.stack, self._stopped()
        if any(state != "absent" for state in stopped.values()):
            for line in hypervisors.repair_networks(self.workspace, self.backend, self.deployed):
                invocation.warn(f"{line}; it was restored")
        power, started = self.backend.power, []
        for node, state in stopped.items():
            try:
                (power.resume if state == "paused" else power.on)(node)
                started.append(node)
            except HalabError as error:
                invocation.warn(f"{node} is {state} and did not start ({error}); pulumi up --refresh repairs it")
        if started:
            invocation.info(f"started {', '.join(started)}; ./halab status -s {stack} shows when their services are up")
        return started
