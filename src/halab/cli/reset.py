"""halab reset"""

from __future__ import annotations

import json
from dataclasses import asdict
from typing import TYPE_CHECKING, Annotated

import typer

from halab.cli import options
from halab.errors import RefusedError
from halab.screen.text import duration

if TYPE_CHECKING:
    from halab.api.cloud import Cloud

HELP = options.prose(
    """Put the tenants' data back to a baseline in seconds, while the control plane runs.

Every project, server, network, volume, image and object that came since is deleted, and what was changed or deleted
is put back. Work under way is dropped. The result is compared with the baseline.

The baseline "default" is the new cloud's, until you mark another in its place. A cloud that is not healthy, has
drifted, or has another schema cannot be reset while it runs. Then a snapshot with that baseline is restored, if there
is one."""
)
EPILOG = """Examples:

./halab reset --stack compact                      back to the new cloud

./halab reset --stack compact --mark fixtures      keep the present data as a baseline

./halab reset --stack compact --yes fixtures       back to that one, without asking

Exit code 2 when nothing was changed. The same command finishes an interrupted reset.

More: docs/guides/test-cloud.md"""


def reset(
    name: Annotated[str, typer.Argument(metavar="[BASELINE]", help="The baseline's name.")] = "default",
    stack: options.Stack = options.DEFAULT_STACK,
    mark: Annotated[bool, typer.Option("--mark", help="Keep the present data as that baseline instead.")] = False,
    forget: Annotated[bool, typer.Option("--forget", help="Delete that baseline instead.")] = False,
    listing: Annotated[bool, typer.Option("--list", help="List the baselines instead.")] = False,
    yes: Annotated[bool, typer.Option("--yes", "-y", help="Do it without asking.")] = False,
    as_json: options.Json = False,
) -> None:
    if mark + forget + listing > 1:
        raise RefusedError("--mark, --forget and --list: only one of them can be given")
    workspace = options.deployed(stack)
    from halab.baseline.model import require_name
    from halab.stack.connection import running

    require_name(name)
    running(workspace)
    question = (
        f"delete all that tenants have done in {stack} since the baseline {name}, "
        "and if that takes a snapshot's restore, all else on its nodes since then?"
    )
    if not (mark or forget or listing or yes or options.confirmed(f"reset {stack}", question)):
        raise RefusedError(f"reset {stack}: not confirmed; nothing was done")
    with options.cloud(workspace, as_json) as cloud:
        if mark:
            cloud.mark(name)
        elif forget:
            cloud.delete_baseline(name)
        elif not listing:
            _reset(cloud, name, as_json=as_json)
            return
        if listing or as_json:
            _list(cloud, as_json=as_json)
        else:
            options.reporter().say(f" the baseline {name}", "success", f"{stack} {'has' if mark else 'no longer has'}")


def _reset(cloud: Cloud, name: str, *, as_json: bool) -> None:
    done = cloud.reset(name)
    if as_json:
        parts = {step: round(seconds, 2) for step, seconds in done.parts.items()}
        print(json.dumps({**asdict(done), "seconds": round(done.seconds, 2), "parts": parts}, indent=1))
        return
    changed = f"tables and stores that had changed: {len(done.changed)}" if done.changed else "nothing had changed"
    restarted = f"; restarted: {', '.join(done.restarted)}" if done.restarted else ""
    rest = f" its baseline {name} after {duration(done.seconds)} ({changed}{restarted})"
    options.reporter().say(rest, "success", f"{done.stack} is at")


def _list(cloud: Cloud, *, as_json: bool) -> None:
    entries = cloud.baselines()
    if as_json:
        listed = [{"name": entry.name, "marked": entry.marked} for entry in entries]
        print(json.dumps({"stack": cloud.name, "baselines": listed}, indent=1))
        return
    width = max((len(entry.name) for entry in entries), default=0)
    lines = [f"{entry.name:{width}}  marked {entry.marked}" for entry in entries]
    print("\n".join(lines) or f"{cloud.name} has no baseline; ./halab reset --mark --stack {cloud.name} marks one")
