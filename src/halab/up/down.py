"""Takes a stack down, then checks that nothing of it is left."""

from __future__ import annotations

import os
import shutil
import time
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from halab import engines
from halab.admission import admission
from halab.backend.hosts import removal
from halab.backend.interface import Backend
from halab.backend.objects import Object
from halab.backend.teardown import Remains, Teardown
from halab.components.variant.hosts import SYSTEM
from halab.debug import ignoring
from halab.embedded.engine.errors import LockedError
from halab.embedded.engine.storage.lock import locked
from halab.errors import HalabError
from halab.image import cache
from halab.labels import is_work, label
from halab.screen import text
from halab.screen.progress import Reporter
from halab.snapshot import store
from halab.snapshot.storage import disks
from halab.snapshot.store import Snapshot
from halab.stack import consistency, hypervisors, intent, pulumi_backend
from halab.stack.connection import undo
from halab.stack.destroyed import is_destroyed
from halab.stack.record import FILE, IMAGES, Record
from halab.stack.workspace import DESCRIPTION, Workspace
from halab.up.views.display import RunDisplay
from halab.up.views.progress import Progress

#: The kinds of leftovers that `down` looks for, each with the words that the line of such a leftover begins with.
KINDS: Mapping[str, tuple[str, ...]] = {
    "domains": ("domain", "saved domain", "nvram"),
    "volumes": ("volume",),
    "pools": ("pool",),
    "networks": ("network ",),
    "bridges": ("link", "bridge"),
    "namespaces": ("network namespace",),
    "mounts": ("mount",),
    "leases": ("lease",),
    "logs": ("log",),
    "AppArmor profiles": ("AppArmor",),
    "processes": ("process", "pid file", "socket"),
    "keys": ("key", "fencing"),
    "state": ("state", "folder"),
}
_KINDS_OF_ROOT = ("logs", "AppArmor profiles")


class InterruptedDownError(HalabError):
    """The user has interrupted the deletion."""


@dataclass(frozen=True, slots=True)
class DownResult:
    stack: str
    #: A line for each thing that remains of the stack.
    left: tuple[str, ...]
    #: A line for each object that has one of its names, but is someone else's.
    not_ours: tuple[str, ...]
    #: Its snapshots, which `down` does not delete.
    kept: tuple[Snapshot, ...]
    seconds: float
    #: The lab hosts that the next `down` has to reach.
    absent: tuple[str, ...] = ()


class DownError(HalabError):
    """Something of the stack remains on this host."""

    def __init__(self, result: DownResult) -> None:
        self.result = result
        super().__init__(f"{result.stack} was not fully removed; left: {'; '.join(result.left)}")


def take_down(
    workspace: Workspace, reporter: Reporter, *, verbose: bool = False, forget: Collection[str] = ()
) -> DownResult:
    """Delete the cloud with all its data. `forget` names lab hosts that will not return.

    Raises LockedError while another command changes the stack, and ProviderError if its libvirt does not answer.
    """
    began = time.monotonic()
    stack = workspace.stack
    removal.require_known(workspace.topology, workspace.paths, forget)
    backend = _backend_of(workspace)
    record = workspace.record() or Record()
    has_state_elsewhere = record.engine == "cli" and not workspace.checkpoint.exists() and not is_destroyed(workspace)
    with admission.locked(workspace):
        remains = _Down(workspace, backend, reporter, verbose=verbose).run(forget)
    for name in forget:
        reporter.warn(f"host {name} is forgotten: whatever it has of the stack stays there")
    if remains.is_postponed:
        return DownResult(stack, remains.left, remains.foreign, (), time.monotonic() - began, remains.absent_hosts)
    if has_state_elsewhere:
        _advise_on_other_state(workspace, reporter)
    left = sorted({*remains.left, *leftovers(workspace, backend, remains.objects)})
    not_ours = (*remains.foreign, *sorted(str(item) for item in remains.objects if item.stranger))
    snapshots = store.of_stack(workspace.state, stack, workspace.topology.stack.cloud)
    return DownResult(stack, tuple(left), not_ours, snapshots, time.monotonic() - began)


def _backend_of(workspace: Workspace) -> Backend:
    """The recorded backend. If the record is lost and the cloud was on a shared libvirt: the one its file selects."""
    record = workspace.record() or Record()
    has_traces = workspace.checkpoint.exists() or workspace.paths.keys.exists()
    if not record.hypervisor and has_traces and not workspace.paths.lib.exists():
        return hypervisors.expected(workspace)
    return hypervisors.recorded(workspace)


def _advise_on_other_state(workspace: Workspace, reporter: Reporter) -> None:
    if workspace.file == workspace.description:
        advice = "run pulumi destroy in its program"
    else:
        advice = f"pulumi stack rm --force --preserve-config {workspace.stack}"
    reporter.say(f"its state is in another Pulumi backend than halab's, and is now out of date: {advice}")


class _Down:
    """The parts of a removal that concern the stack's own files. The backend calls them through a `Teardown`."""

    def __init__(self, workspace: Workspace, backend: Backend, reporter: Reporter, *, verbose: bool) -> None:
        self._workspace = workspace
        self._backend = backend
        self._reporter = reporter
        self._verbose = verbose
        self._unfinished_fork = ""

    def run(self, abandoned_hosts: Collection[str]) -> Remains:
        workspace = self._workspace
        teardown = Teardown(
            owner=hypervisors.owner_of(workspace),
            abandoned_hosts=abandoned_hosts,
            other_libvirts=[SYSTEM] if hypervisors.system_libvirtd_answers() else [],
            is_recorded=workspace.record() is not None,
            lock_state=lambda: locked(workspace.checkpoint, self._reporter.say),
            drop_snapshots=self._drop_snapshots,
            destroy=self._destroy,
            forget=lambda: forget_stack(workspace),
        )
        with ignoring(HalabError):  # A damaged journal must not stop a down.
            undo.discard(workspace)
        remains = self._backend.remove(teardown)
        cache.release_imported()
        if self._unfinished_fork and not remains.left:
            Path(self._unfinished_fork).unlink(missing_ok=True)
        return remains

    def _drop_snapshots(self, pool: Path | None) -> None:
        paths = self._workspace.paths
        # Only root can read a system libvirtd's pool, and only root can have saved a snapshot there.
        if pool and not os.access(pool, os.R_OK | os.X_OK):
            pool = None
        if pool is None and not intent.file(paths).exists():
            return
        with locked(self._workspace.checkpoint, self._reporter.say):
            self._unfinished_fork = intent.discard(paths)
            if pool:
                disks.sweep(pool, ())

    def _destroy(self, prepare: Callable[[], None]) -> None:
        if not self._workspace.made:
            return
        try:
            prepare()
            self._run_engine()
        except LockedError, InterruptedDownError:
            raise
        except (HalabError, OSError) as error:
            self._reporter.warn(f"{error}; continuing without the state")

    def _run_engine(self) -> None:
        workspace = self._workspace
        stack = workspace.stack
        built_by_cli = (workspace.record() or Record()).engine == "cli"
        engine = engines.choose("auto" if built_by_cli else "embedded", workspace.project)
        runner = engines.runner(workspace, engine, self._backend)
        urns = [resource["urn"] for resource in workspace.resources().resources]
        progress = Progress(time.time(), frozenset(filter(is_work, urns)))
        display = RunDisplay(
            f"down {stack}", progress, self._reporter, workspace.new_log("down"), verbose=self._verbose
        )
        with display, display.interruptible(runner):
            summary = runner.destroy(display.feed)
        if display.interrupts:
            raise InterruptedDownError(f"{stack}: interrupted: ./halab down --stack {stack} continues")
        for failure in summary.failures:
            self._reporter.warn(f"not deleted by the engine: {label(failure.urn)}: {failure.error.strip()}")


def forget_stack(workspace: Workspace) -> None:
    """Delete the stack's keys, state and record; also the host's passphrase, once no stack has a state."""
    stack = workspace.stack
    shutil.rmtree(workspace.paths.keys, ignore_errors=True)
    if workspace.in_users_backend:  # The user has created that stack, so it stays.
        consistency.empty(workspace)
    _unlink(workspace.paths.root, pulumi_backend.FILE)
    pulumi = pulumi_backend.own(workspace.state) / ".pulumi"
    for file in pulumi.glob(f"*/halab/{stack}.*"):
        file.unlink()
    for folder in ("backups", "history", "locks/organization"):
        shutil.rmtree(pulumi / folder / "halab" / stack, ignore_errors=True)
    for name in (FILE, DESCRIPTION, f"Pulumi.{stack}.yaml", "pulumi.events", "snapshot.json", IMAGES):
        _unlink(workspace.paths.root, name)
    # A stack that comes up has a record before it has a state.
    if not any(pulumi.glob("stacks/*/*.json")) and not any(workspace.state.glob("stacks/*/halab.json")):
        _unlink(workspace.state, "passphrase")


def _unlink(folder: Path, name: str) -> None:
    """Delete a file, its marks, and the temporary files of interrupted writes to it."""
    for path in (folder / name, *folder.glob(f".{name}.*")):
        path.unlink(missing_ok=True)


def leftovers(workspace: Workspace, backend: Backend, named: Sequence[Object]) -> Iterator[str]:
    """A line for each remnant of the stack on this host. `named` are the libvirt objects that have its names."""
    yield from backend.own_hypervisor.leftovers()
    yield from (str(item) for item in named if not item.stranger)
    is_fork = workspace.topology.stack.cloud != workspace.stack
    if not is_fork:  # On the host, the bridges with a fork's names are the original's.
        foreign_names = {item.name for item in named if item.stranger}
        for network in workspace.topology.networks:
            if network.name in foreign_names:
                continue
            if Path("/sys/class/net", network.bridge).exists():
                yield f"bridge {network.bridge}"
            for lease in Path("/var/lib/libvirt/dnsmasq").glob(f"{network.name}.*"):
                yield f"lease {lease}"
    if workspace.checkpoint.exists():
        yield f"state {workspace.checkpoint}"
    if workspace.paths.root.exists():
        yield f"folder {workspace.paths.root}"


def show(result: DownResult, reporter: Reporter) -> None:
    """Print the last lines of `halab down`."""
    stack = result.stack
    for line in result.not_ours:
        reporter.say(f"not removed, since it is not this stack's: {line}")
    for line in result.left:
        reporter.say(f"left: {line}", "error")
    if result.absent:
        advice = (
            f"; when {', '.join(result.absent)} can be reached, run ./halab down --stack {stack}; "
            "for a host that is gone, add --forget HOST"
        )
        reporter.say(advice, "error", f"{stack} is not gone")
        return
    unchecked = () if os.geteuid() == 0 else _KINDS_OF_ROOT
    if unchecked:
        reporter.say(f"not checked, because only root can remove them: libvirt's {' and '.join(unchecked)}")
    kinds_left = {kind for kind, words in KINDS.items() if any(line.startswith(words) for line in result.left)}
    kinds_gone = [kind for kind in KINDS if kind not in kinds_left and kind not in unchecked]
    if kinds_gone:
        reporter.say(f"none left: {', '.join(kinds_gone)}")
    after = f" after {text.duration(result.seconds)}"
    if result.left:
        advice = "; run ./halab down again, or remove what is listed by hand"
        reporter.say(after + advice, "error", f"{stack} is not gone")
    else:
        reporter.say(after, "success", f"{stack} is down")
    for snapshot in result.kept:
        command = f"./halab snapshot rm {snapshot.name} --stack {stack}"
        reporter.say(f"kept: {snapshot.name}, {text.size(snapshot.size)}; to remove it: {command}")
