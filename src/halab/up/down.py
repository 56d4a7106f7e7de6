"""Take a stack down, then check that nothing of it is left."""

from __future__ import annotations

import os
import shutil
import time
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path

from halab.admission import admission
from halab.embedded.engine.errors import LockedError
from halab.embedded.engine.lock import locked
from halab.embedded.hypervisor import Fence, Hypervisor
from halab.errors import HalabError
from halab.image import cache
from halab.labels import is_work, label
from halab.screen import text
from halab.screen.progress import Reporter
from halab.snapshot import disks, store
from halab.snapshot.store import Snapshot
from halab.stack import backend, claims, consistency, engines, hypervisors, intent, nodes, objects, undo
from halab.stack.deployed import Deployed
from halab.stack.destroyed import is_destroyed
from halab.stack.objects import Owner
from halab.stack.record import FILE, IMAGES
from halab.stack.workspace import DESCRIPTION, Workspace
from halab.up import down_hosts, traces
from halab.up.display import RunDisplay
from halab.up.progress import Progress

#: What `down` proves to be gone, in the order in which it says so, and the word a leftover's line begins with.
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
_OF_ROOT = ("logs", "AppArmor profiles")


class InterruptedDownError(HalabError):
    """The user has interrupted the deletion."""


@dataclass(frozen=True, slots=True)
class DownResult:
    """`left`: what remains of the stack. `not_ours`: foreign objects with its names. `kept`: its snapshots.

    `absent`: the lab hosts that the next `down` has to reach.
    """

    stack: str
    left: tuple[str, ...]
    not_ours: tuple[str, ...]
    kept: tuple[Snapshot, ...]
    seconds: float
    absent: tuple[str, ...] = ()


class DownError(HalabError):
    """Something of the stack remains on this host."""

    def __init__(self, result: DownResult) -> None:
        self.result = result
        super().__init__(f"{result.stack} was not fully removed; left: {'; '.join(result.left)}")


def take_down(
    workspace: Workspace, reporter: Reporter, *, verbose: bool = False, forget: Collection[str] = ()
) -> DownResult:
    """Raises LockedError while another command changes the stack, ProviderError if its libvirt does not answer.

    `forget`: lab hosts that will not return.
    """
    began = time.monotonic()
    down_hosts.check(workspace, forget)
    uri = _where(workspace)
    record = workspace.record()
    owner = Owner.of(workspace)
    by_cli = record is not None and record.engine == "cli"
    elsewhere = by_cli and not workspace.checkpoint.exists() and not is_destroyed(workspace)
    strangers: list[str] = []
    with admission.locked(workspace):
        if workspace.topology.stack.hosts:
            rest = _leave_hosts(workspace, owner, forget, reporter)
            if rest.left:
                return DownResult(workspace.stack, rest.left, rest.foreign, (), time.monotonic() - began, rest.absent)
            problems, strangers = list[str](), list(rest.foreign)
        else:
            problems = _take_down(workspace, uri, owner, reporter, verbose)
    if elsewhere:
        advice = f"pulumi stack rm --force --preserve-config {workspace.stack}"
        advice = "run pulumi destroy in its program" if workspace.file == workspace.description else advice
        reporter.say(f"its state is in another Pulumi backend than halab's, and is now out of date: {advice}")
    named = [] if workspace.topology.stack.hosts else _with_its_names(workspace, uri, owner)
    left = sorted({*problems, *leftovers(workspace, named)})
    strangers += sorted(str(item) for item in named if item.stranger)
    kept = store.of_stack(workspace.state, workspace.stack, workspace.topology.stack.cloud)
    return DownResult(workspace.stack, tuple(left), tuple(strangers), kept, time.monotonic() - began)


def _where(workspace: Workspace) -> str:
    """The URI of the stack's libvirt; that of its embedded hypervisor if nothing else is known."""
    record = workspace.record()
    at = record.hypervisor if record else ""
    if not at and not workspace.paths.lib.exists() and (workspace.checkpoint.exists() or workspace.paths.keys.exists()):
        # It was up on another libvirt, and its record is lost: assume the one that its file selects.
        return hypervisors.choose(workspace).uri
    return workspace.paths.uri if at in ("", hypervisors.EMBEDDED) else at


def _take_down(workspace: Workspace, uri: str, owner: Owner, reporter: Reporter, verbose: bool) -> list[str]:
    """Remove everything in order, continuing after failures. Returns a line for each failure."""
    with suppress(HalabError):  # A damaged journal must not stop a down.
        undo.discard(workspace)
    record = workspace.record()
    embedded = Hypervisor(workspace.stack, workspace.state)
    own = embedded.paths.serve(uri)
    named = [] if own else objects.named(workspace.topology, uri, owner)
    # The engine deletes volumes by their paths, which are another cloud's now.
    displaced = any(item.stranger == objects.NAMESAKE for item in named)
    unfinished = _drop_snapshots(workspace, hypervisors.EMBEDDED if own else uri, reporter, sweep=not displaced)
    remains = traces.Traces() if displaced else traces.of(workspace, uri, owner, named)
    if nodes.contained(workspace):
        # All that the engine would delete one by one goes with the hypervisor, and a folder needs no libvirtd for that.
        with locked(workspace.checkpoint, reporter.say):
            embedded.stop()
    elif workspace.made and not displaced:
        try:
            if own:
                embedded.start()
            _destroy(workspace, record.engine if record else "", uri, reporter, verbose)
        except (LockedError, InterruptedDownError):
            raise
        except (HalabError, OSError) as error:
            reporter.warn(f"{error}; continuing without the state")
    problems: list[str] = []
    if not own:
        # What the engine left on a libvirt that is not our own, because the state was missing or it failed.
        problems += objects.remove(uri, objects.named(workspace.topology, uri, owner))
        Fence(embedded.paths, uri).remove()
    if not problems:
        # Without state and record the next down would not know where to look for what is left.
        _forget(workspace)
    problems += embedded.remove()
    problems += traces.remove(remains)
    cache.release_imported()
    if unfinished and not problems:
        Path(unfinished).unlink(missing_ok=True)
    return problems


def _leave_hosts(workspace: Workspace, owner: Owner, forget: Collection[str], reporter: Reporter) -> down_hosts.Remains:
    """The keys and the state stay while anything is left."""
    with suppress(HalabError):
        undo.discard(workspace)
    with locked(workspace.checkpoint, reporter.say):
        rest = down_hosts.remove(workspace, owner, forget)
    for name in forget:
        reporter.warn(f"host {name} is forgotten: whatever it has of the stack stays there")
    if rest.left:
        return rest
    _forget(workspace)
    return replace(rest, left=tuple(Hypervisor(workspace.stack, workspace.state).remove()))


def _destroy(workspace: Workspace, engine: str, uri: str, reporter: Reporter, verbose: bool) -> None:
    chosen = engines.choose("auto" if engine == "cli" else "embedded")
    choice = hypervisors.Choice(workspace.paths.serve(uri), uri, "")
    runner = engines.runner(workspace, chosen, choice)
    urns = (resource["urn"] for resource in Deployed.of(workspace).resources)
    progress = Progress(time.time(), frozenset(filter(is_work, urns)))
    log = workspace.new_log("down")
    display = RunDisplay(f"down {workspace.stack}", progress, reporter, log, verbose=verbose)
    with display, display.interruptible(runner):
        summary = runner.destroy(display.feed)
    if display.interrupts:
        raise InterruptedDownError(f"{workspace.stack}: interrupted: ./halab down --stack {workspace.stack} continues")
    for failure in summary.failures:
        reporter.warn(f"not deleted by the engine: {label(failure.urn)}: {failure.error.strip()}")


def _drop_snapshots(workspace: Workspace, at: str, reporter: Reporter, *, sweep: bool) -> str:
    """Discard an interrupted save or restore, and with `sweep` the pool's links to the layers of snapshots.

    Returns the stack file of an interrupted fork, which is to be deleted last, or "".
    """
    pool = admission.pool_folder(workspace.topology, at, workspace.paths.pool)
    # Only root can read a system libvirtd's pool, and only root can have saved a snapshot there.
    layers = sweep and claims.on_this_host(at) and os.access(pool, os.R_OK | os.X_OK)
    if not layers and not intent.file(workspace).exists():
        return ""
    with locked(workspace.checkpoint, reporter.say):
        made = intent.discard(workspace)
        if layers:
            disks.sweep(pool, ())
    return made


def _forget(workspace: Workspace) -> None:
    """Delete keys, state and record; also the passphrase once no stack has a state."""
    shutil.rmtree(workspace.paths.keys, ignore_errors=True)
    if workspace.in_users_backend:  # The user has created that stack, so it stays.
        consistency.empty(workspace)
    _unlink(workspace.paths.root, backend.FILE)
    pulumi = backend.own(workspace.state) / ".pulumi"
    for path in pulumi.glob(f"*/halab/{workspace.stack}.*"):
        path.unlink()
    for folder in ("backups", "history", "locks/organization"):
        shutil.rmtree(pulumi / folder / "halab" / workspace.stack, ignore_errors=True)
    for name in (FILE, DESCRIPTION, f"Pulumi.{workspace.stack}.yaml", "pulumi.events", "snapshot.json", IMAGES):
        _unlink(workspace.paths.root, name)
    # A stack that comes up has a record before it has a state.
    if not any(pulumi.glob("stacks/*/*.json")) and not any(workspace.state.glob("stacks/*/halab.json")):
        _unlink(workspace.state, "passphrase")


def _unlink(folder: Path, name: str) -> None:
    """Delete a file, and the temporary files of interrupted writes to it."""
    for path in (folder / name, *folder.glob(f".{name}.*")):
        path.unlink(missing_ok=True)


def leftovers(workspace: Workspace, named: Sequence[objects.Object]) -> Iterator[str]:
    """A line for each remnant of the stack on this host. `named`: the objects with its names."""
    yield from Hypervisor(workspace.stack, workspace.state).leftovers()
    yield from (str(item) for item in named if not item.stranger)
    if not _is_fork(workspace):
        strange = {item.name for item in named if item.stranger}
        for network in workspace.topology.networks:
            if network.name in strange:
                continue
            if Path("/sys/class/net", network.bridge).exists():
                yield f"bridge {network.bridge}"
            for lease in Path("/var/lib/libvirt/dnsmasq").glob(f"{network.name}.*"):
                yield f"lease {lease}"
    if workspace.checkpoint.exists():
        yield f"state {workspace.checkpoint}"
    if workspace.paths.root.exists():
        yield f"folder {workspace.paths.root}"


def _is_fork(workspace: Workspace) -> bool:
    """Outside of its own hypervisor, objects with a fork's names are the original's."""
    return workspace.topology.stack.cloud != workspace.stack


def _with_its_names(workspace: Workspace, uri: str, owner: Owner) -> list[objects.Object]:
    """At the libvirt that the stack was on, and at the system's, whichever was recorded."""
    if _is_fork(workspace):
        return []
    there = set() if workspace.paths.serve(uri) else {uri}
    if any(Path(path).exists() for path in hypervisors.SOCKETS) and hypervisors.answers(hypervisors.SYSTEM):
        there.add(hypervisors.SYSTEM)
    return [item for at in sorted(there) for item in objects.named(workspace.topology, at, owner)]


def show(result: DownResult, reporter: Reporter) -> None:
    for line in result.not_ours:
        reporter.say(f"not removed, since it is not this stack's: {line}")
    for line in result.left:
        reporter.say(f"left: {line}", "error")
    unchecked = () if os.geteuid() == 0 else _OF_ROOT
    if absent := ", ".join(result.absent):
        again = f"./halab down --stack {result.stack}"
        advice = f"; when {absent} can be reached, run {again}; for a host that is gone, add --forget HOST"
        reporter.say(advice, "error", f"{result.stack} is not gone")
        return
    dirty = {kind for kind, words in KINDS.items() if any(line.startswith(words) for line in result.left)}
    if unchecked:
        reporter.say(f"not checked, because only root can remove them: libvirt's {' and '.join(unchecked)}")
    if clean := [kind for kind in KINDS if kind not in (*dirty, *unchecked)]:
        reporter.say(f"none left: {', '.join(clean)}")
    after = f" after {text.duration(result.seconds)}"
    if result.left:
        advice = "; run ./halab down again, or remove what is listed by hand"
        reporter.say(after + advice, "error", f"{result.stack} is not gone")
    else:
        reporter.say(after, "success", f"{result.stack} is down")
    for snapshot in result.kept:
        removal = f"./halab snapshot rm {snapshot.name} --stack {result.stack}"
        reporter.say(f"kept: {snapshot.name}, {text.size(snapshot.size)}; to remove it: {removal}")
