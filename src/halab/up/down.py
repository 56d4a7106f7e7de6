"""Take a stack down, then look for anything of it that is still there."""

from __future__ import annotations

import json
import os
import shutil
import time
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from rich.console import Console
from rich.text import Text

from halab.admission import admission
from halab.embedded.engine.errors import EngineError, LockedError
from halab.embedded.engine.lock import locked
from halab.embedded.hypervisor import Fence, Hypervisor
from halab.embedded.hypervisor.paths import HypervisorError
from halab.errors import DONE, FAILED, HalabError
from halab.labels import is_work, label
from halab.screen import text
from halab.snapshot import command as snapshot
from halab.stack import engines, hypervisors, nodes, objects
from halab.stack.destroyed import is_destroyed
from halab.stack.keys import Keys, KeysError
from halab.stack.ownership import Owner
from halab.stack.record import FILE, IMAGES
from halab.stack.workspace import DESCRIPTION, Workspace
from halab.up import traces
from halab.up.display import RunDisplay
from halab.up.interrupt import interruptible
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
    """The user wants no more to be deleted now."""


@dataclass(frozen=True, slots=True)
class Gone:
    """What a down found at its end, a line each: `left` of the stack, and `strangers` that only bear its names."""

    left: tuple[str, ...]
    strangers: tuple[str, ...]
    seconds: float


def run(workspace: Workspace, *, verbose: bool, as_json: bool) -> int:
    console = text.console(error=as_json)
    gone = take_down(workspace, console, verbose=verbose)
    if as_json:
        kept = [place.name for place in snapshot.kept(workspace)]
        document = {"stack": workspace.stack, "left": gone.left, "not_ours": gone.strangers, "kept": kept}
        print(json.dumps({**document, "seconds": round(gone.seconds, 1)}, indent=1))
    else:
        show(workspace, gone, console)
        snapshot.tell_kept(workspace, console)
    return FAILED if gone.left else DONE


def take_down(workspace: Workspace, console: Console, *, verbose: bool = False) -> Gone:
    """Raises LockedError while another command changes the stack, ProviderError where its libvirt does not answer."""
    began = time.monotonic()
    uri = _where(workspace)
    record = workspace.record()
    owner = Owner.of(workspace)
    by_cli = record is not None and record.engine == "cli"
    elsewhere = by_cli and not workspace.checkpoint.exists() and not is_destroyed(workspace)
    with admission.alone(workspace):
        problems = _take_down(workspace, uri, owner, console, verbose)
    if elsewhere:
        forget = f"pulumi stack rm --force --preserve-config {workspace.stack}"
        console.print(f"its state is in another Pulumi backend than halab's, and no longer true: {forget}")
    bearing = _bearing_its_names(workspace, uri, owner)
    left = sorted({*problems, *leftovers(workspace, bearing)})
    strangers = sorted(str(one) for one in bearing if one.stranger)
    return Gone(tuple(left), tuple(strangers), time.monotonic() - began)


def _where(workspace: Workspace) -> str:
    """The URI of the libvirt that the stack is on: its own when nothing else is known of it."""
    record = workspace.record()
    at = record.hypervisor if record else ""
    if not at and not workspace.paths.lib.exists() and (workspace.checkpoint.exists() or workspace.paths.keys.exists()):
        # it was brought up, not on its own, and what said where is lost: where its file has an up make it
        return hypervisors.choose(workspace).uri
    return workspace.paths.uri if at in ("", hypervisors.EMBEDDED) else at


def _take_down(workspace: Workspace, uri: str, owner: Owner, console: Console, verbose: bool) -> list[str]:
    """Everything goes, in order; what cannot is a line of the answer, and the rest goes nevertheless."""
    record = workspace.record()
    embedded = Hypervisor(workspace.stack, workspace.state)
    own = embedded.paths.serve(uri)
    bearing = [] if own else objects.named(workspace.topology, uri, owner)
    # The engine deletes volumes by their paths, which are another cloud's now.
    displaced = any(one.stranger == objects.NAMESAKE for one in bearing)
    unfinished = snapshot.let_go(workspace, hypervisors.EMBEDDED if own else uri, console, sweep=not displaced)
    remains = traces.Traces() if displaced else traces.of(workspace, uri, owner, bearing)
    if nodes.contained(workspace):
        # All that the engine would delete one by one goes with the hypervisor, and a folder needs no libvirtd for that.
        with locked(workspace.checkpoint, console.print):
            embedded.stop()
    elif workspace.checkpoint.exists() and not displaced:
        try:
            if own:
                embedded.start()
            _destroy(workspace, record.engine if record else "", uri, console, verbose)
        except (LockedError, InterruptedDownError):
            raise
        except (HalabError, EngineError, HypervisorError, OSError) as error:
            console.print(Text(f"{error}; going on without the state", style="yellow"))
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
    if unfinished and not problems:
        Path(unfinished).unlink(missing_ok=True)
    return problems


def _destroy(workspace: Workspace, engine: str, uri: str, console: Console, verbose: bool) -> None:
    chosen = engines.choose("auto" if engine == "cli" else "embedded")
    choice = hypervisors.Choice(workspace.paths.serve(uri), uri, "")
    runner = engines.runner(workspace, chosen, choice)
    progress = Progress(time.time(), _urns(workspace))
    log = workspace.new_log("down")
    display = RunDisplay(f"down {workspace.stack}", progress, console, log, verbose=verbose)
    with display, interruptible(runner, console) as interrupted:
        summary = runner.destroy(display.feed)
    if interrupted:
        raise InterruptedDownError(f"{workspace.stack}: interrupted: ./halab down --stack {workspace.stack} goes on")
    for failure in summary.failures:
        console.print(Text(f"not deleted by the engine: {label(failure.urn)}: {failure.error.strip()}", style="yellow"))


def _urns(workspace: Workspace) -> frozenset[str]:
    """What the state has of what takes time to delete."""
    try:
        resources = json.loads(workspace.checkpoint.read_text())["checkpoint"]["latest"]["resources"]
        return frozenset(one["urn"] for one in resources if is_work(one["urn"]))
    except (OSError, ValueError, KeyError, TypeError):
        return frozenset()


def _forget(workspace: Workspace) -> None:
    """Keys, state, and what halab noted; the passphrase too when no stack has a state any more."""
    try:
        if keys := Keys.load(workspace.stack, workspace.state):
            keys.remove()
    except KeysError:
        shutil.rmtree(workspace.paths.keys, ignore_errors=True)
    pulumi = workspace.engine_state / ".pulumi"
    for path in pulumi.glob(f"*/halab/{workspace.stack}.*"):
        path.unlink()
    for folder in (
        pulumi / "backups" / "halab",
        pulumi / "history" / "halab",
        pulumi / "locks" / "organization" / "halab",
    ):
        shutil.rmtree(folder / workspace.stack, ignore_errors=True)
    for name in (FILE, DESCRIPTION, f"Pulumi.{workspace.stack}.yaml", "pulumi.events", "snapshot.json", IMAGES):
        _unlink(workspace.paths.root, name)
    # A stack that comes up has a record before it has a state.
    if not any(pulumi.glob("stacks/*/*.json")) and not any(workspace.state.glob("stacks/*/halab.json")):
        _unlink(workspace.state, "passphrase")


def _unlink(folder: Path, name: str) -> None:
    """Delete a file, and what a killed command had begun to write in its place."""
    for path in (folder / name, *folder.glob(f".{name}.*")):
        path.unlink(missing_ok=True)


def leftovers(workspace: Workspace, bearing: Sequence[objects.Object]) -> Iterator[str]:
    """What of the stack is still on this host, a line each; `bearing`: objects that have its names."""
    yield from Hypervisor(workspace.stack, workspace.state).leftovers()
    yield from (str(one) for one in bearing if not one.stranger)
    if not _is_fork(workspace):
        strange = {one.name for one in bearing if one.stranger}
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
    """What bears its names outside of its own hypervisor is the original's."""
    return workspace.topology.stack.cloud != workspace.stack


def _bearing_its_names(workspace: Workspace, uri: str, owner: Owner) -> list[objects.Object]:
    """At the libvirt that the stack was on, and at the system's, whichever was recorded."""
    if _is_fork(workspace):
        return []
    there = set() if workspace.paths.serve(uri) else {uri}
    if any(Path(path).exists() for path in hypervisors.SOCKETS) and hypervisors.answers(hypervisors.SYSTEM):
        there.add(hypervisors.SYSTEM)
    return [one for at in sorted(there) for one in objects.named(workspace.topology, at, owner)]


def show(workspace: Workspace, gone: Gone, console: Console) -> None:
    for line in gone.strangers:
        console.print(f"left alone, since it is not this stack's: {line}")
    for line in gone.left:
        console.print(Text(f"left: {line}", style="bold red"))
    unseen = () if os.geteuid() == 0 else _OF_ROOT
    clean = [kind for kind, words in KINDS.items() if not any(line.startswith(words) for line in gone.left)]
    clean = [kind for kind in clean if kind not in unseen]
    if unseen:
        console.print(f"not looked for, because only root can remove them: libvirt's {' and '.join(unseen)}")
    if clean:
        console.print(f"none left: {', '.join(clean)}")
    console.print(
        Text.assemble(
            (f"{workspace.stack} is down", "bold green")
            if not gone.left
            else (f"{workspace.stack} is not gone", "bold red"),
            f" after {text.duration(gone.seconds)}",
            "" if not gone.left else "; run ./halab down again, or remove what is listed by hand",
        )
    )
