"""One stack on this host: its topology, and the paths of its state, history and logs."""

from __future__ import annotations

import getpass
import json
import os
import secrets
import sys
import tempfile
import time
from contextlib import suppress
from dataclasses import asdict, dataclass, replace
from functools import cache, cached_property
from pathlib import Path

from halab.components.steps import StepGraph
from halab.components.topology import Topology, derive
from halab.components.variant import StackError, load, load_deployed, stack_file, vcpus
from halab.components.variant.keys import STACK_NAME
from halab.components.variant.loading import described, noting_defaults, noting_placement
from halab.components.variant.placement import slots
from halab.components.variant.timers import Profile
from halab.embedded.engine.lock import held_above
from halab.embedded.hypervisor.paths import Paths, state_folder
from halab.errors import RefusedError
from halab.stack import backend
from halab.stack.own import note
from halab.stack.record import FILE, UNTOUCHED, checkpoint, emptied, known_record
from halab.stack.record import Record as Record
from halab.stack.record import now as now

DESCRIPTION = "stack.yaml"
#: Begins the description of a stack that has no file in the project. The description is then its stack file.
DERIVED = "# Written by halab.Cloud. This is the stack's file until the cloud is down.\n"


@dataclass(frozen=True)
class Workspace:
    """`state` is the folder of all stacks ($HALAB_STATE). `text`: the stack file's content, if not to be read."""

    project: Path
    topology: Topology
    state: Path
    text: str = ""

    @classmethod
    def load(cls, project: Path, stack: str, state: Path | None = None) -> Workspace:
        """The stack as its file describes it. Raises StackError with every problem of that file."""
        folder = state or state_folder()
        if STACK_NAME.fullmatch(stack) and (text := _derived(file := folder / "stacks" / stack / DESCRIPTION)):
            return cls(project, derive(described(stack, text.encode(), str(file))), folder, text).timed()
        return cls(project, derive(load(project, stack)), folder).timed()

    @classmethod
    def deployed(cls, project: Path, stack: str, state: Path | None = None) -> Workspace:
        """The stack as it is deployed, even if today's rules refuse its description; otherwise as its file describes
        it.

        Raises StackError if there is neither a cloud nor a file.
        """
        folder = state or state_folder()
        if found := load_deployed(stack, file := Paths.of(stack, folder).root / DESCRIPTION):
            return cls(project, derive(replace(found, contents=note.noted(file))), folder, _derived(file))
        try:
            return cls(project, derive(load(project, stack)), folder).timed()
        except StackError:
            there = known_record(folder, stack) or checkpoint(folder, stack).exists()
            if not there or not (found := load_deployed(stack, stack_file(project, stack))):
                raise
            return cls(project, derive(found), folder)

    def as_deployed(self) -> Workspace:
        """The same stack as it is deployed now."""
        return Workspace.deployed(self.project, self.stack, self.state)

    def timed(self, domain_type: str = "") -> Workspace:
        """The same with the timer profile `auto` resolved: an existing cloud keeps its profile, and a new one gets the
        profile that suits its kind of node. Its nodes also keep their lab hosts and vCPUs.

        Only plans give `domain_type`, and they get `with_contents` too.
        """
        stack = (self.with_contents() if domain_type else self).topology.stack
        if self._is_new():
            profile = Profile.PATIENT if (domain_type or stack.hypervisor.domain_type) == "qemu" else Profile.FAST
        else:
            deployed = load_deployed(self.stack, self.description)
            profile = deployed.timers.timing.profile if deployed else Profile.PATIENT
            if deployed:
                stack = replace(
                    stack,
                    placed=deployed.placed,
                    slots=tuple(slots(deployed).items()),
                    default_vcpus=deployed.default_vcpus,
                )
        return replace(self, topology=derive(stack.with_auto(profile)))

    def sized(self, domain_type: str) -> Workspace:
        """The same with vCPUs that suit this host, if it is a new cloud on KVM. `describe` records them."""
        stack = self.topology.stack
        if domain_type != "kvm" or stack.hosts or not self._is_new():
            return self
        # The scheduler puts no VM on a processor that `isolcpus` or a cpuset has set aside.
        chosen = vcpus.suitable(stack, cores=len(os.sched_getaffinity(0)))
        return replace(self, topology=derive(replace(stack, default_vcpus=chosen)))

    def _is_new(self) -> bool:
        """Whether nothing is decided yet. The up that runs this process has recorded its decisions already."""
        return self.record() is None or (emptied(self.checkpoint) and not held_above(self.up_lock))

    def with_contents(self, project: Path | None = None) -> Workspace:
        """The same with the files read that its stack file names. Raises RefusedError."""
        stack, before = self.topology.stack, note.noted(self.description)
        named = any(spec.packages or spec.files or spec.script for spec in stack.roles)
        if stack.contents or not (before or named or stack.code or stack.settings):
            return self
        from halab.stack.own.reading import read

        contents = read(self.topology, project or self.project, before.roles if before else ())
        return replace(self, topology=replace(self.topology, stack=replace(stack, contents=contents)))

    @property
    def stack(self) -> str:
        return self.topology.stack.name

    @property
    def description(self) -> Path:
        """A copy of the stack file as of the last up."""
        return self.paths.root / DESCRIPTION

    @property
    def file(self) -> Path:
        """The stack file in the project; the description if there is none, or if Python has derived the stack."""
        own = stack_file(self.project, self.stack)
        return own if own.exists() and not _derived(self.description) else self.description

    def describe(self, text: str = "") -> None:
        """Keep the stack file's content, or `text`, as the description."""
        stack, text = self.topology.stack, text or self.text or self.file.read_text()
        text = note.noting(text, stack.contents) if stack.contents else text
        text = noting_placement(text, self.topology.placement, slots(stack))
        write_text(self.description, noting_defaults(text, stack))

    @property
    def up_lock(self) -> Path:
        """Held by the up that builds the stack."""
        return self.paths.root.parent / f".{self.stack}.up.lock"

    @property
    def fault_lock(self) -> Path:
        """Held during a fault: only that process and its children may change the stack."""
        return self.paths.root.parent / f".{self.stack}.fault.lock"

    @cached_property
    def plan(self) -> StepGraph:
        from halab.components.plan import plan

        return plan(self.topology)

    @property
    def paths(self) -> Paths:
        return Paths.of(self.stack, self.state)

    @property
    def engine_state(self) -> Path:
        """The file backend that has the stack's state."""
        return backend.of(self.state, self.stack)

    @property
    def in_users_backend(self) -> bool:
        return self.engine_state != backend.own(self.state)

    def note_backend(self, folder: Path | None) -> None:
        """Record the file backend that `pulumi up` uses; None for a backend of another kind."""
        file = self.paths.root / backend.FILE
        if folder is None or folder == backend.own(self.state).resolve():
            file.unlink(missing_ok=True)
        else:
            write_json(file, {"version": backend.VERSION, "folder": str(folder)})

    def require_state(self) -> None:
        """Raises RefusedError for a cloud of `pulumi up` whose state halab cannot change."""
        record = self.record()
        by_pulumi = backend.noted(self.state, self.stack) or (record and record.engine == "cli")
        if by_pulumi and not self.checkpoint.exists():
            raise RefusedError(f"{self.stack}: {backend.OUT_OF_REACH}")

    @property
    def checkpoint(self) -> Path:
        return checkpoint(self.state, self.stack)

    @property
    def made(self) -> bool:
        """Whether its state has resources. Before the first up and after `pulumi destroy` it may be empty."""
        return self.checkpoint.exists() and not emptied(self.checkpoint)

    @property
    def logs(self) -> Path:
        """Logs of runs; they stay after `down`."""
        return self.state / "log" / self.stack

    @property
    def history(self) -> Path:
        """How long each step took, run by run; it stays after `down`."""
        return self.state / "history" / f"{self.stack}.json"

    @property
    def times(self) -> Path:
        """The duration of each step of the last up that changed anything; it stays after `down`."""
        return self.state / "history" / f"{self.stack}.times.json"

    @property
    def build(self) -> Path:
        """The duration, time and machine of the last up that ran every step; it stays after `down`."""
        return self.state / "history" / f"{self.stack}.build.json"

    @property
    def record_file(self) -> Path:
        return self.paths.root / FILE

    def record(self) -> Record | None:
        """None for a stack that is down. A lost or damaged record is derived from the state."""
        return known_record(self.state, self.stack)

    def note(self, **changes: object) -> Record:
        """Change the record on disk."""
        record = replace(self.record() or Record(), **changes)  # type: ignore[arg-type]
        write_json(self.record_file, asdict(record))
        return record

    @property
    def untouched(self) -> bool:
        """Whether nothing but `up` has used the cloud. False for a cloud that an older halab created."""
        return (self.paths.root / UNTOUCHED).exists() and not (self.record() or Record()).used

    def mark_untouched(self) -> None:
        """For a cloud of which nothing exists yet."""
        write_text(self.paths.root / UNTOUCHED, "")

    def mark_touched(self) -> None:
        """Called before anything but `up` may change the cloud: it will never become a golden snapshot."""
        (self.paths.root / UNTOUCHED).unlink(missing_ok=True)

    def hand_over(self) -> None:
        """From now on someone may use the cloud."""
        self.mark_touched()
        self.note(used=(self.record() or Record()).used or now())

    def new_log(self, command: str) -> Path:
        """An empty file for one run's log; the last twenty are kept."""
        self.logs.mkdir(parents=True, exist_ok=True, mode=0o700)
        for old in sorted(self.logs.glob("*.log"), key=lambda path: path.stat().st_mtime)[:-19]:
            old.unlink(missing_ok=True)
        path = self.logs / f"{command}-{time.strftime('%Y%m%dT%H%M%S')}.log"
        path.touch(mode=0o600)
        return path

    def passphrase(self, *, keep: bool = True) -> str:
        """The passphrase of the state: $PULUMI_CONFIG_PASSPHRASE, its _FILE, or this host's own, generated once.

        Without `keep`, a generated one is not stored. A state in the user's backend has the user's passphrase, which is
        asked for on a terminal. Raises RefusedError if it cannot be had.
        """
        given = os.environ.get("PULUMI_CONFIG_PASSPHRASE")
        if given is not None:
            return given
        named = os.environ.get("PULUMI_CONFIG_PASSPHRASE_FILE")
        if not named and self.in_users_backend:
            return _ask_passphrase(self.checkpoint)
        path = Path(named) if named else self.state / "passphrase"
        if not named and not path.exists():
            made = secrets.token_hex(24)
            if not keep:
                return made
            write_text(path, made + "\n", overwrite=False)
        try:
            return path.read_text().strip()
        except OSError as error:
            raise RefusedError(f"PULUMI_CONFIG_PASSPHRASE_FILE: {path}: {error.strerror}") from None


@cache
def _ask_passphrase(state_file: Path) -> str:
    if not (sys.stdin and sys.stdin.isatty()):
        raise RefusedError(f"PULUMI_CONFIG_PASSPHRASE: not set: the passphrase of {state_file} is needed")
    return getpass.getpass(f"Pulumi's passphrase for the stack {state_file.stem}: ")


def _derived(description: Path) -> str:
    """The text of a description that Python has derived, otherwise ""."""
    with suppress(OSError, ValueError):
        if (text := description.read_text()).startswith(DERIVED):
            return text
    return ""


def write_text(path: Path, text: str, *, overwrite: bool = True) -> None:
    """Write a file atomically and durably, with mode 0600. Without `overwrite` an existing file stays."""
    path.parent.mkdir(parents=True, exist_ok=True, mode=0o700)
    fd, temporary = tempfile.mkstemp(prefix=f".{path.name}.", dir=path.parent)
    try:
        with os.fdopen(fd, "w") as out:
            out.write(text)
            out.flush()
            os.fsync(out.fileno())
        if overwrite:
            os.replace(temporary, path)
        else:
            with suppress(FileExistsError):
                os.link(temporary, path)
    except OSError as error:
        error.filename = error.filename or str(path)
        raise
    finally:
        Path(temporary).unlink(missing_ok=True)


def write_json(path: Path, value: object) -> None:
    write_text(path, json.dumps(value, indent=1) + "\n")
