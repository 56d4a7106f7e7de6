"""halab uninstall"""

from __future__ import annotations

import json
from collections.abc import Sequence
from typing import TYPE_CHECKING, Annotated

import typer

from halab import project
from halab.backend.hypervisor.paths import state_folder
from halab.cli import options
from halab.cli.down import take_down
from halab.errors import DONE, HalabError, RefusedError

if TYPE_CHECKING:
    from halab.admission.survey import Row
    from halab.host.footprint import Trace

HELP = options.prose(
    """Remove what halab has put on this host: its clouds with their data, snapshots, results, images and tools.

Lists all that first, and asks. The checkout with your stack files stays, and so do the packages that an earlier
release has installed. A folder in which halab finds files of others stays too."""
)

EPILOG = """Examples:

./halab uninstall            lists, then asks

./halab uninstall --yes"""


def uninstall(
    yes: Annotated[bool, typer.Option("--yes", "-y", help="Do not ask.")] = False, as_json: options.Json = False
) -> int:
    from halab.admission import survey
    from halab.host import footprint

    reporter = options.reporter(as_json)
    checkout = project.current()
    state = state_folder()
    rows = survey.survey(checkout, state)
    clouds = _clouds([row for row in rows if row.state == str(state)])
    others = [f"the cloud {row.name} of {row.state}" for row in rows if row.state != str(state)]
    traces = footprint.find(checkout, state, project.cache_root(), others)
    for cloud in clouds:
        reporter.say(f"goes: the cloud {cloud.name} ({cloud.condition}), with its data")
    for trace in traces:
        fate = f"stays: {trace.path}, because {trace.why_kept}" if trace.why_kept else f"goes: {trace.path}"
        reporter.say(f"{fate} ({trace.holds})")
    doomed = [trace for trace in traces if not trace.why_kept]
    if (clouds or doomed) and not yes and not options.confirmed("uninstall", "delete all that?"):
        reporter.say("nothing was deleted")
        return DONE

    for cloud in clouds:
        if take_down(survey.workspace(checkout, cloud), as_json=as_json).left:
            raise HalabError(f"{cloud.name}: something is left, so no folder was deleted; ./halab down -s {cloud.name}")
    for trace in doomed:
        footprint.delete(trace)
    # Without the cache, this Python may be unable to import anything further.
    print(_document(clouds, traces) if as_json else _verdict(traces))
    return DONE


def _clouds(rows: Sequence[Row]) -> list[Row]:
    """The stacks that are not down. Raises RefusedError if a command is changing one."""
    clouds = [row for row in rows if row.condition != "down"]
    for cloud in clouds:
        if cloud.condition == "busy":
            raise RefusedError(f"uninstall: a command is changing {cloud.name}; nothing was deleted; let it end first")
    return clouds


def _document(clouds: Sequence[Row], traces: Sequence[Trace]) -> str:
    deleted = [str(trace.path) for trace in traces if not trace.why_kept]
    kept = {str(trace.path): trace.why_kept for trace in traces if trace.why_kept}
    return json.dumps({"stacks": [cloud.name for cloud in clouds], "deleted": deleted, "kept": kept}, indent=1)


def _verdict(traces: Sequence[Trace]) -> str:
    kept = [str(trace.path) for trace in traces if trace.why_kept]
    return f"halab is removed, except for {', '.join(kept)}" if kept else "halab is removed"
