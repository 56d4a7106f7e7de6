"""One stack on this host: its topology, and the files in which halab keeps its state, history and logs."""

from __future__ import annotations

import time
from collections.abc import Callable
from dataclasses import asdict, dataclass, replace
from functools import cached_property
from pathlib import Path

from halab.backend.deployed import Deployed
from halab.backend.hypervisor.paths import Paths, state_folder
from halab.backend.kinds import NodeKind
from halab.components.model.topology import Topology, derive
from halab.components.recipes.steps import StepGraph
from halab.components.variant import CONFIG_KEY, StackError, document, load, load_deployed, stack_file
from halab.components.variant.extension import Extension
from halab.components.variant.extension.manifest import ExtensionError
from halab.components.variant.keys import STACK_NAME
from halab.components.variant.loading import described, noting_defaults, noting_placement
from halab.components.variant.own import Contents
from halab.components.variant.placement import slots
from halab.components.variant.reading import named_extensions
from halab.components.variant.timers import Profile
from halab.debug import ignoring
from halab.embedded.engine.storage.lock import held_above
from halab.errors import RefusedError
from halab.host.files import write_json, write_text
from halab.overlay import note
from halab.stack import passphrase, pulumi_backend, upgrades
from halab.stack.record import FILE, UNTOUCHED, Record, checkpoint, emptied, known_record, now, resources_in

#: The name of a stack's description: the copy of its stack file as of the last up.
DESCRIPTION = "stack.yaml"
#: Begins the description of a stack that has no file in the project. The description is then its stack file.
DERIVED = "# Written by halab.Cloud. This is the stack's file until the cloud is down.\n"
_LOGS_KEPT = 20


@dataclass(frozen=True)
class Workspace:
    #: The folder with Pulumi.yaml and stacks/.
    project: Path
    topology: Topology
    #: The folder of all stacks, $HALAB_STATE.
    state: Path
    #: The content of the stack file, for a stack whose file is not in the project.
    text: str = ""
    #: Whether a new cloud is about to take the place of the stack's present one, and so needs no upgrade.
    starts_anew: bool = False

    @classmethod
    def load(cls, project: Path, stack: str, state: Path | None = None) -> Workspace:
        """The stack as its file describes it. Raises StackError with every problem of that file."""
        state = state or state_folder()
        description = state / "stacks" / stack / DESCRIPTION
        text = _derived_text(description) if STACK_NAME.fullmatch(stack) else ""
        values = described(stack, text.encode(), str(description), project) if text else load(project, stack)
        return cls(project, derive(values), state, text).timed()

    @classmethod
    def deployed(cls, project: Path, stack: str, state: Path | None = None) -> Workspace:
        """The stack as it is deployed, even if today's rules would refuse that. One that is down is read from its file.

        Raises StackError if there is neither a cloud nor a file.
        """
        state = state or state_folder()
        description = Paths.of(stack, state).root / DESCRIPTION
        if values := load_deployed(stack, description):
            values = replace(values, contents=note.noted(description))
            return cls(project, derive(values), state, _derived_text(description))
        try:
            return cls(project, derive(load(project, stack)), state).timed()
        except StackError as error:
            has_cloud = known_record(state, stack) or checkpoint(state, stack).exists()
            is_tolerated = has_cloud or isinstance(error, ExtensionError)
            values = load_deployed(stack, stack_file(project, stack)) if is_tolerated else None
            if values is None:
                raise
            return cls(project, derive(values), state)

    def as_deployed(self) -> Workspace:
        """The same stack as it is deployed now."""
        return Workspace.deployed(self.project, self.stack, self.state)

    def timed(self, kind: NodeKind | None = None, state: Deployed | None = None) -> Workspace:
        """The same stack, with the timer profile, the lab hosts, the vCPUs and the earlier releases of its cloud.

        That applies where the file leaves them open. A new cloud gets the timer profile that suits `kind`. Giving a
        `kind` also reads the user's files, as `with_contents` does. `state` is that of a plain `pulumi up`.
        """
        stack = (self.with_contents() if kind else self).topology.stack
        deployed = None
        if self._is_new():
            kind = kind or NodeKind.named_by(stack)
            profile = kind.timer_profile if kind else Profile.FAST
        elif deployed := load_deployed(self.stack, self.description):
            profile = deployed.timers.timing.profile
            host_slots = tuple(slots(deployed).items())
            stack = replace(stack, placed=deployed.placed, slots=host_slots, default_vcpus=deployed.default_vcpus)
        else:
            profile = Profile.PATIENT
        predecessor = None if self.starts_anew else deployed
        stack = upgrades.continued(stack, predecessor, lambda: self.resources() if state is None else state)
        return replace(self, topology=derive(stack.with_auto(profile)))

    def sized(self, kind: NodeKind) -> Workspace:
        """The same stack, with vCPUs that suit this host if its cloud is new. `describe` records them."""
        return replace(self, topology=kind.sized(self.topology)) if self._is_new() else self

    def _is_new(self) -> bool:
        """Whether no cloud of this stack exists, and no `up` has recorded its choices for one."""
        return self.record() is None or (emptied(self.checkpoint) and not held_above(self.up_lock))

    def with_contents(self, project: Path | None = None, fetching: Callable[[str], None] | None = None) -> Workspace:
        """The same stack, with the user's code, packages, files, scripts and lock read. Raises RefusedError.

        With `fetching`, the git refs of its code are fetched anew, and that function gets the lines for the user.
        """
        stack = self.topology.stack
        if stack.release_lock and not stack.lock_digest:
            from halab.overlay.reading import lock_digest

            stack = replace(stack, lock_digest=lock_digest(stack.release_lock, project or self.project))
            return replace(self, topology=derive(stack)).timed().with_contents(project, fetching)
        deployed_contents = note.noted(self.description)
        names_files = stack.brought or any(spec.packages or spec.files or spec.script for spec in stack.roles)
        if stack.contents or not (deployed_contents or names_files or stack.code or stack.settings):
            return self
        from halab.overlay.reading import read  # It imports every service.

        deployed = deployed_contents or Contents()
        contents = read(self.topology, project or self.project, deployed.roles, deployed.bundles, fetching)
        return replace(self, topology=replace(self.topology, stack=replace(stack, contents=contents)))

    def extensions(self) -> tuple[Extension, ...]:
        """The extensions that the stack file names now; for a stack without a file, those of its cloud.

        An imported snapshot names none. Raises StackError for one that cannot be found.
        """
        if self.file != self.description:
            with ignoring(OSError, KeyError, TypeError):
                described_stack = document.read(self.file.read_bytes()).root["config"][CONFIG_KEY]  # type: ignore[index]
                return named_extensions(described_stack, self.project, str(self.file.relative_to(self.project)))
        return tuple(extension for extension in self.topology.stack.extensions if extension.source)

    @property
    def stack(self) -> str:
        return self.topology.stack.name

    @property
    def paths(self) -> Paths:
        return Paths.of(self.stack, self.state)

    @cached_property
    def plan(self) -> StepGraph:
        from halab.components.plan import plan  # It imports every service.

        return plan(self.topology)

    @cached_property
    def known_plan(self) -> StepGraph:
        """The plan, for commands that only look at a cloud. If an extension is broken or gone, it is an outline."""
        from halab.components.plan import outline

        with ignoring(StackError):
            return self.plan
        return outline(self.topology)

    @property
    def description(self) -> Path:
        """A copy of the stack file as of the last up."""
        return self.paths.root / DESCRIPTION

    @property
    def file(self) -> Path:
        """The stack file in the project. For a stack without one, or one that Python has derived: its description."""
        in_project = stack_file(self.project, self.stack)
        return in_project if in_project.exists() and not _derived_text(self.description) else self.description

    def describe(self, text: str = "") -> None:
        """Write the description: the stack file's content or `text`, with comments on what halab has decided."""
        stack = self.topology.stack
        text = text or self.text or self.file.read_text()
        if stack.contents:
            text = note.noting(text, stack.contents)
        text = noting_placement(text, self.topology.placement, slots(stack))
        write_text(self.description, noting_defaults(text, stack))

    @property
    def up_lock(self) -> Path:
        """The file that an `up` locks while it builds the stack."""
        return self.paths.root.parent / f".{self.stack}.up.lock"

    @property
    def fault_lock(self) -> Path:
        """The file that is locked during a fault. Only that process and its children may then change the stack."""
        return self.paths.root.parent / f".{self.stack}.fault.lock"

    @property
    def engine_state(self) -> Path:
        """The folder of the Pulumi file backend that has the stack's state."""
        return pulumi_backend.of(self.state, self.stack)

    @property
    def in_users_backend(self) -> bool:
        """Whether the state is in the backend of the user's own `pulumi login`."""
        return self.engine_state != pulumi_backend.own(self.state)

    def require_state(self) -> None:
        """Raises RefusedError for a cloud of `pulumi up` whose state halab cannot change."""
        record = self.record()
        by_pulumi = pulumi_backend.noted(self.state, self.stack) or (record and record.engine == "cli")
        if by_pulumi and not self.checkpoint.exists():
            raise RefusedError(f"{self.stack}: {pulumi_backend.OUT_OF_REACH}")

    @property
    def checkpoint(self) -> Path:
        """The file of the stack's Pulumi state."""
        return checkpoint(self.state, self.stack)

    def resources(self) -> Deployed:
        """The resources in the state. A missing or damaged state has none."""
        return Deployed(resources_in(self.checkpoint) or ())

    @property
    def made(self) -> bool:
        """Whether its state has resources. Before the first up and after `pulumi destroy` it may be empty."""
        return self.checkpoint.exists() and not emptied(self.checkpoint)

    def passphrase(self, *, keep: bool = True) -> str:
        """The passphrase of the state. Without `keep`, a newly generated one is not stored. Raises RefusedError."""
        users_state = self.checkpoint if self.in_users_backend else None
        return passphrase.obtain(self.state, users_state, keep=keep)

    @property
    def logs(self) -> Path:
        """The folder with the logs of runs. It stays after `down`, as do the next three files."""
        return self.state / "log" / self.stack

    @property
    def history(self) -> Path:
        """The latest duration of each step, from which the next up estimates its own."""
        return self.state / "history" / f"{self.stack}.json"

    @property
    def times(self) -> Path:
        """The duration of each step of the last up that changed anything."""
        return self.state / "history" / f"{self.stack}.times.json"

    @property
    def build(self) -> Path:
        """The duration, time and machine of the last up that ran every step."""
        return self.state / "history" / f"{self.stack}.build.json"

    def new_log(self, command: str) -> Path:
        """An empty file for the log of one run. The oldest logs are deleted."""
        self.logs.mkdir(parents=True, exist_ok=True, mode=0o700)
        newest_first = sorted(self.logs.glob("*.log"), key=lambda log: log.stat().st_mtime, reverse=True)
        for log in newest_first[_LOGS_KEPT - 1 :]:
            log.unlink(missing_ok=True)
        log = self.logs / f"{command}-{time.strftime('%Y%m%dT%H%M%S')}.log"
        log.touch(mode=0o600)
        return log

    @property
    def record_file(self) -> Path:
        return self.paths.root / FILE

    def record(self) -> Record | None:
        """The stack's record, or None if it is down. A lost or damaged record is derived from the state."""
        return known_record(self.state, self.stack)

    def note(self, **changes: object) -> Record:
        """Change these fields of the record on disk."""
        record = replace(self.record() or Record(), **changes)  # type: ignore[arg-type]
        write_json(self.record_file, asdict(record))
        return record

    @property
    def untouched(self) -> bool:
        """Whether nothing but `up` has used the cloud. Only such a cloud may become a golden snapshot."""
        return (self.paths.root / UNTOUCHED).exists() and not (self.record() or Record()).used

    def mark_untouched(self) -> None:
        """Record that the cloud is untouched. Call this only before anything of it exists."""
        write_text(self.paths.root / UNTOUCHED, "")

    def mark_touched(self) -> None:
        """Record that the cloud is no longer untouched. Call this before anything but `up` may change it."""
        (self.paths.root / UNTOUCHED).unlink(missing_ok=True)

    def hand_over(self) -> None:
        """Record that the user may work with the cloud from now on."""
        self.mark_touched()
        self.note(used=(self.record() or Record()).used or now())


def _derived_text(description: Path) -> str:
    """The text of the description if Python has derived it, and "" otherwise."""
    with ignoring(OSError, ValueError):
        text = description.read_text()
        if text.startswith(DERIVED):
            return text
    return ""
