"""Examine the host, and set up halab's tools."""

from __future__ import annotations

import json
import sys
from collections.abc import Iterable
from pathlib import Path

from rich.console import Console, RenderableType
from rich.text import Text

from halab import engines, tools
from halab.admission import admission, hosts, needs, sharing, starved
from halab.backend.interface import Backend
from halab.backend.kinds import NodeKind
from halab.debug import ignoring
from halab.errors import DONE, REFUSED, RefusedError
from halab.host import budget, pulumi_cli, virtualenv
from halab.host import doctor as host
from halab.host.doctor import Check, Demand, Verdict
from halab.host.equipment import own_tools
from halab.provider import ProviderError
from halab.screen import text
from halab.screen.model import table
from halab.stack import hypervisors
from halab.stack.workspace import Workspace

_ROOM = frozenset({"memory", "cgroup", "disk"})
#: What the table calls some checks. `--json` keeps their released names.
_TITLES = {"VMs": "node sizes", "memory of VMs": "nodes' memory", "disk of VMs": "nodes' disks", "room": "capacity"}
_STYLES = {Verdict.OK: "green", Verdict.WARN: "yellow", Verdict.FAIL: "bold red"}


def run(workspace: Workspace, *, install: bool, yes: bool, as_json: bool) -> int:
    console = text.console(error=as_json)
    has_fetched_cli = False
    if install or yes:
        own_tools.ensure(console.print)  # This changes only halab's cache, so nobody is asked.
        has_fetched_cli = _fetch_pulumi(yes, console)
    backend = _backend(workspace)
    about_host = [*host.examine(demand(backend)), *host.optional_features(), *_containers(workspace)]
    about_stack = needs.rows(workspace)
    if tools.are_made() or backend.is_isolated:  # Asking a libvirtd would set the tools up.
        about_stack += [*_beside_others(workspace), *hosts.checks(workspace)]
    about_stack += filter(None, [starved.check(workspace.topology)])
    about_stack += _virtualenv(workspace.project, is_asked_for=install or yes)
    bad = host.failed([*about_host, *about_stack])
    if as_json:
        rows = [
            _row(about, check) for about, checks in (("host", about_host), ("stack", about_stack)) for check in checks
        ]
        print(json.dumps({"ok": not bad, "stack": workspace.stack, "checks": rows}, indent=1))
    else:
        for title, checks in (("this host", about_host), (f"what {workspace.stack} needs", about_stack)):
            console.print(Text(title, style="bold underline"))
            console.print(findings(checks))
            console.print()
        console.print(f"{text.counted(len(bad), 'check')} failed" if bad else f"this host can run {workspace.stack}")
    if has_fetched_cli:
        console.print(f'if your shell does not find pulumi: export PATH="{pulumi_cli.home() / "bin"}:$PATH"')
    return REFUSED if bad else DONE


def _containers(workspace: Workspace) -> list[Check]:
    obstacle = NodeKind.CONTAINERS.obstacle(workspace.state)
    if not obstacle:
        return [Check("containers", Verdict.OK, "control groups, FUSE and their mounts")]
    seen = f"{obstacle}; that rules out nodes in containers"
    return [Check("containers", Verdict.WARN, seen, "none needed; nodes are VMs")]


def _virtualenv(project: Path, *, is_asked_for: bool) -> list[Check]:
    """A row if the Pulumi CLI could not run the program. That fails a user who has asked for the CLI's set-up."""
    folder = virtualenv.of(project)
    if folder is None or virtualenv.is_unmade(folder) or not pulumi_cli.cli():
        return []
    problem = virtualenv.problem(folder)
    if not problem:
        return []
    return [Check("Pulumi's Python", Verdict.FAIL if is_asked_for else Verdict.WARN, problem, virtualenv.cure(folder))]


def _row(about: str, check: Check) -> dict[str, str]:
    return {"about": about, "name": check.name, "verdict": check.verdict, "seen": check.seen, "mend": check.fix}


def require(backend: Backend, install: bool, console: Console, *, is_first_up: bool) -> None:
    """Print what is not as it should be; with `install`, first set up halab's tools.

    Raises RefusedError where the stack could not run.
    """
    if install:
        own_tools.ensure(console.print)
    checks = host.examine(demand(backend))
    if is_first_up:
        for check in checks:
            # up itself says what its nodes are without KVM
            if check.verdict is Verdict.WARN and check.name != "KVM":
                console.print(Text.assemble(("note: ", "yellow"), f"{check.name}: {_short(check.seen)}"))
    # Whether there is room is for the admission to say, which knows the other stacks.
    if bad := [check for check in host.failed(checks) if check.name not in _ROOM]:
        console.print(findings(bad))
        raise RefusedError(
            f"this host lacks {', '.join(c.name for c in bad)} (see above); nothing was created; run "
            "./halab doctor --install, or add --no-doctor to try anyway"
        )


def _short(text: str, limit: int = 100) -> str:
    return text if len(text) <= limit else f"{text[:limit]}… (./halab doctor prints the rest)"


def _beside_others(workspace: Workspace) -> list[Check]:
    """What would stand against an up, of the other stacks on this host and of its networks."""
    try:
        backend = hypervisors.expected(workspace)
        found = admission.look(workspace, backend)
    except (RefusedError, ProviderError) as error:
        return [Check("other stacks", Verdict.FAIL, str(error), "see above")]
    bad = [Check("networks and names", Verdict.FAIL, clash.text, "./halab list") for clash in found.clashes]
    bad += [Check("room", Verdict.FAIL, line, "./halab prune, or up --overcommit") for line in found.shortages]
    shared = sharing.checks(backend, engines.choose("auto", workspace.project, backend.kind).name)
    no_conflict = Check("other stacks", Verdict.OK, "there is no conflict")
    return [*shared, *sharing.plugin_programs(backend), *(bad or [no_conflict])]


def demand(backend: Backend) -> Demand:
    """What the cloud asks of the host. Its disks count with what they are expected to grow to, not with their size."""
    topology = backend.topology.local
    images = 2 * len({node.image for node in topology.nodes})
    return Demand(
        memory=backend.kind.memory(topology),
        disk=images + budget.gib(backend.kind.writes(topology)),
        is_embedded=backend.is_isolated,
        qemu=backend.qemu(),
        state=backend.paths.state,
        disks=backend.pool_folder.parent,
    )


def findings(checks: Iterable[Check]) -> RenderableType:
    made = table("check", "", "seen", "fix")
    for check in checks:
        verdict = Text(check.verdict, style=_STYLES[check.verdict])
        made.add_row(_TITLES.get(check.name, check.name), verdict, check.seen, check.fix)
    return made


def _backend(workspace: Workspace) -> Backend:
    """The stack's backend, even if this user cannot have it: the checks then say why."""
    with ignoring(RefusedError):
        return hypervisors.expected(workspace)
    return hypervisors.recorded(workspace)


def _fetch_pulumi(yes: bool, console: Console) -> bool:
    """Returns whether anything was fetched."""
    lacking = pulumi_cli.lacking()
    if not lacking:
        return False
    if not pulumi_cli.reachable():
        console.print("the Pulumi CLI cannot be fetched from here; the embedded engine is used")
        return False
    if not _agreed(f"fetch the Pulumi CLI into {pulumi_cli.home()} ({'; '.join(lacking)})?", yes):
        return False
    pulumi_cli.install(console.print)
    return True


def _agreed(prompt: str, yes: bool) -> bool:
    if yes:
        return True
    if not sys.stdin.isatty():
        raise RefusedError(f"{prompt} there is no terminal to confirm on: add --yes")
    import typer

    return typer.confirm(prompt, err=True)
