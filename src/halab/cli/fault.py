"""halab fault"""

from __future__ import annotations

from pathlib import Path
from typing import Annotated

import typer

from halab.cli import options

HELP = options.prose(
    """Break a cloud on purpose and measure, from outside, what its clients notice.

Probes send overlapping requests all the time: a ping, a page of keystone, a token, a login, an image listing, a change
of a project, an SQL write, a RabbitMQ message and an RPC call. With instances they also request an instance's page, and
create and delete ports, volumes and servers. A probe's lost service is the time in which its requests failed or
stalled. The nodes' logs divide that time into phases, each with the setting that governs it."""
)

app = typer.Typer(
    help=HELP,
    no_args_is_help=True,
    epilog="Examples: ./halab fault list · ./halab fault run vip-owner-off · "
    "./halab fault run all-reset --seed 7 --no-restore · docs: docs/guides/faults.md",
)


@app.command("list")
def list_(stack: options.Stack = options.DEFAULT_STACK, as_json: options.Json = False) -> int:
    """List the faults: what each does, what is expected, and its goals for this stack."""
    found = options.workspace(stack)
    from halab.fault.command import show

    return show(found, as_json=as_json)


@app.command(
    "run",
    epilog="Exit code 1 unless all checks pass: recovery in time, no lost data, no crashed daemon, and one owner for "
    "each VIP. A missed goal is named in the last line, and with --strict it is a failure too.",
)
def run(
    names: Annotated[list[str], typer.Argument(metavar="NAME", help="Fault names; see ./halab fault list.")],
    stack: options.Stack = options.DEFAULT_STACK,
    restore: Annotated[
        bool, typer.Option("--restore/--no-restore", help="Restore a snapshot first; changes since it are lost.")
    ] = True,
    snapshot: Annotated[str, typer.Option("--from", metavar="NAME", help="Restore this snapshot first.")] = "golden",
    seed: Annotated[int | None, typer.Option(metavar="N", help="Repeat the random order of an earlier run.")] = None,
    node: Annotated[
        str, typer.Option(metavar="NAME", help="The victim of node-lost; default: the node that takes the SQL writes.")
    ] = "",
    limit: Annotated[
        int, typer.Option(min=60, metavar="SECONDS", help="Fail if the cloud is not healthy by then.")
    ] = 1800,
    strict: Annotated[bool, typer.Option("--strict", help="Exit with 1 if a goal is missed.")] = False,
    as_json: options.Json = False,
    confirmed: Annotated[str, typer.Option(hidden=True, help="Inject the fault only if it does exactly this.")] = "",
) -> int:
    """Inject a fault and measure until the cloud is healthy again; the result is stored for ./halab compare.

    Several faults run in turn on the same cloud, until one of them fails."""
    found = options.deployed(stack)
    from halab.fault.command import run
    from halab.fault.experiment import Options

    chosen = Options(snapshot if restore else "", seed, limit, confirmed, node=node)
    return run(found, names, chosen, as_json=as_json, strict=strict)


@app.command(
    "explore",
    epilog="Exit code 1 if there is a finding. The same command goes on where it has ended; another --seed begins "
    "another search. Example: ./halab fault explore --stack mine --for 1h · docs: docs/guides/explore.md",
)
def explore(
    stack: options.Stack = options.DEFAULT_STACK,
    span: Annotated[str, typer.Option("--for", metavar="TIME", help="Begin no trial after this time.")] = "1h",
    seed: Annotated[int, typer.Option(metavar="N", help="Fixes the order of the schedules.")] = 0,
    outage: Annotated[
        int, typer.Option(min=1, metavar="SECONDS", help="The service that one fault may cost a probe.")
    ] = 15,
    first: Annotated[bool, typer.Option("--first", help="End with the first finding.")] = False,
    output: Annotated[
        Path | None,
        typer.Option("--output", "-o", metavar="FOLDER", help="For the results; default: halab-findings/STACK."),
    ] = None,
    as_json: options.Json = False,
) -> int:
    """Search for the faults that break this stack, and for the setting that lets them.

    It tries schedules of up to three faults, those that concern your settings first. A failure is replayed, reduced,
    and tried without your settings, and ends as a pytest file. The cloud is restored many times: its data is lost."""
    from halab.admission.ages import duration

    seconds, found = duration("--for", span), options.workspace(stack)
    folder = options.folder("--output", output or Path("halab-findings", stack))
    from halab.fault.explore.command import Options, explore

    return explore(found, Options(seconds, seed, outage, folder, first), as_json=as_json)


@app.command("report", epilog="Example: ./halab fault report --output node-lost.html")
def report(
    file: Annotated[
        Path | None,
        typer.Argument(metavar="FILE", help="A result or a history; default: the stack's latest run."),
    ] = None,
    stack: options.Stack = options.DEFAULT_STACK,
    output: Annotated[
        Path | None, typer.Option("--output", "-o", metavar="FILE", help="Write here; default: beside the history.")
    ] = None,
) -> int:
    """Write a run as one HTML file that needs no network: every request, the fault, and each node's events.

    Scenarios from Python and pytest have a history too. The cloud need not be up."""
    workspace = options.workspace(stack)
    from halab.fault.report.command import report

    return report(workspace, file, output)


@app.command(
    "watch",
    epilog="Example: ./halab fault watch --name swap --goal token=5 -- ./halab replace controller-2 --yes",
    context_settings={"ignore_unknown_options": True},
)
def watch(
    command: Annotated[list[str], typer.Argument(metavar="COMMAND", help="The command to run and watch.")],
    stack: options.Stack = options.DEFAULT_STACK,
    limit: Annotated[
        int, typer.Option(min=60, metavar="SECONDS", help="Fail if the cloud is not healthy by then.")
    ] = 3600,
    name: Annotated[
        str, typer.Option("--name", metavar="NAME", help="Store the result under this name, for ./halab compare.")
    ] = "watch",
    goal: Annotated[
        list[str] | None,
        typer.Option(
            metavar="PROBE=SECONDS",
            help="Fail if the probe loses more; also PROBE.span=SECONDS and healthy=SECONDS. May be repeated.",
        ),
    ] = None,
    as_json: options.Json = False,
) -> int:
    """Measure what clients notice while a command runs, such as a replace or an up after an edit.

    If the command leaves nodes off, frozen or cut by ./halab node, the watch undoes that after 10 to 60 s."""
    found = options.deployed(stack)
    from halab.fault import additions
    from halab.fault.watch import goals, watched

    added = additions.of(found)
    entry = watched(command, name, goals(goal or (), found.topology, added), added)
    from halab.fault.command import watch
    from halab.fault.experiment import Options

    return watch(found, entry, Options(restore="", timeout=limit), as_json=as_json)
