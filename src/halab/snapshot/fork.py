"""The same cloud a second time: a golden cloud, or a snapshot, brought back as another stack beside the first."""

from __future__ import annotations

import json
import time
from pathlib import Path
from typing import Any

import yaml
from rich.text import Text

from halab.admission import admission
from halab.components.topology import derive
from halab.components.variant import CONFIG_KEY, parse, stack_file
from halab.components.variant.document import tree
from halab.components.variant.keys import STACK_NAME, STACK_NAME_RULE
from halab.errors import DONE, RefusedError
from halab.host import owner
from halab.screen import text
from halab.screen.steps import Steps
from halab.snapshot import golden, store
from halab.snapshot.store import Place
from halab.stack import hypervisors, intent
from halab.stack.intent import Intent, Phase
from halab.stack.record import refuse_newer
from halab.stack.workspace import DESCRIPTION, Workspace, write_text


def run(project: Path, origin: str, name: str, snapshot: str | None, *, overcommit: bool, as_json: bool) -> int:
    from halab.snapshot.restore import checked, restore
    from halab.snapshot.site import Site

    began = time.monotonic()
    console = text.console(error=as_json)
    first = Workspace.load(project, origin)
    refuse_newer(first.state, origin)
    place = _source(first, name, snapshot)
    path = stack_file(project, name)
    file = str(path.relative_to(project))
    written = document((place.folder / DESCRIPTION).read_text(), first)
    stack = parse(name, yaml.safe_load(written)["config"][CONFIG_KEY], file)
    workspace = Workspace(project, derive(stack), first.state)
    _refuse_taken(workspace, path, place)
    owner.require_writable(path)
    steps = Steps(console)
    known = store.read(place)
    site = Site.for_saved(workspace, known)
    emulated, engine = known.host.domain_type == "qemu", str(known.record["engine"])
    # long before it would be admitted: a refusal is not to be waited for
    admission.refuse(workspace, site.name, emulated, overcommit=overcommit)
    found = checked(site, place, steps)

    def begin() -> None:
        """Each with what undoes it there before: what is cut short `down` finds, then `fork` again, then `up`."""
        write_text(workspace.description, written)
        intent.note(workspace, Intent("restore", str(place.folder), Phase.RETURNING, found.layers, str(path)))
        owner.write(path, written)

    with admission.admitted(workspace, site.name, engine, emulated, overcommit=overcommit, first=begin):
        restore(site, place, found, steps, steps.say)
    workspace.hand_over()
    seconds = time.monotonic() - began
    if as_json:
        told: dict[str, Any] = {"stack": name, "of": origin, "snapshot": place.name, "file": str(path)}
        timed = {step: round(one, 2) for step, one in steps.seconds.items()}
        print(json.dumps({**told, "ok": True, "seconds": round(seconds, 2), "parts": timed}, indent=1))
        return DONE
    console.print(
        Text.assemble(
            (f"{name} is up", "bold green"),
            f" after {text.duration(seconds)}: {text.counted(len(found.guests), 'node')} as {place.name} left them",
        )
    )
    console.print(f"  its file: {file}; next: ./halab status · ./halab down   (--stack {name})")
    return DONE


def _refuse_taken(workspace: Workspace, path: Path, place: Place) -> None:
    """Raises RefusedError for a name that has a stack, unless it is this fork, which was cut short."""
    cut = intent.read(workspace)
    if cut is not None and (cut.made, cut.folder) == (str(path), str(place.folder)):
        return
    if path.exists():
        raise RefusedError(
            f"{path.relative_to(workspace.project)} exists: take another name, or ./halab up --stack {workspace.stack}"
        )
    if workspace.record() is not None or workspace.checkpoint.exists():
        raise RefusedError(
            f"{workspace.stack}: a stack of that name is up already; ./halab down --stack {workspace.stack}"
        )


def _source(first: Workspace, name: str, snapshot: str | None) -> Place:
    """What is forked. Raises RefusedError for what cannot be."""
    if STACK_NAME.fullmatch(name) is None:
        raise RefusedError(f"stack: {name!r}: {STACK_NAME_RULE}")
    other = f"./halab new {name} --variant {first.topology.stack.variant} makes one with addresses of its own"
    choice = hypervisors.choose(first)
    if not choice.embedded:
        raise RefusedError(f"{first.stack}: on {choice.uri} the addresses of a fork would meet the original's; {other}")
    wanted = snapshot or store.GOLDEN
    return store.find(
        first.state, first.stack, wanted, golden.known_key(first, "embedded") if wanted == store.GOLDEN else ""
    )


def document(original: str, first: Workspace) -> str:
    """The fork's stack file: the original's settings, whose cloud it is, and where alone two of them can be."""
    stack = tree(original.encode())["config"][CONFIG_KEY]
    stack["cloud"] = first.topology.stack.cloud
    stack["hypervisor"] = {**(stack.get("hypervisor") or {}), "uri": "embedded"}
    head = f"# A fork of {first.stack} (./halab fork): guests and libvirt objects have its names and addresses.\n"
    return head + str(yaml.safe_dump({"config": {CONFIG_KEY: stack}}, sort_keys=False))
