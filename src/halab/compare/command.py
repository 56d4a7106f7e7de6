"""`halab compare`: collects the results, runs faults if asked to, and writes the documents."""

from __future__ import annotations

import json
import os
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import asdict, replace
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

from rich.console import Console
from rich.text import Text

from halab import debug
from halab.access import masking
from halab.api import inputs
from halab.api.cloud import Cloud
from halab.compare import baseline, comparison, display, figures, headline, page, pair, pair_display
from halab.compare import campaign as campaigns
from halab.compare.campaign import Campaign, Run
from halab.compare.comparison import Comparison
from halab.compare.figures import Figures
from halab.compare.report import pair_page
from halab.components.variant.problems import shown
from halab.errors import DONE, FAILED, HalabError, RefusedError
from halab.fault import additions, experiment, result
from halab.fault import display as fault_display
from halab.fault.catalog import FAULTS, find
from halab.fault.catalog.entry import Entry
from halab.fault.report.command import require_report_file
from halab.fault.report.command import write as write_report
from halab.fault.result import Result
from halab.host import owner
from halab.screen import text
from halab.screen.progress import Reporter
from halab.stack import hypervisors, provenance, values
from halab.stack.timing import whole
from halab.stack.workspace import Workspace

#: Bytes; the figures of all faults on five stacks take less than one MiB.
_LARGEST_BASELINE = 16 << 20
#: A run during which the host was starved is tried so many times in all.
_ATTEMPTS = 3


def run(
    workspaces: Sequence[Workspace],
    campaign: Campaign,
    *,
    carry_out: bool,
    written: Sequence[Workspace],
    as_json: bool,
    against: Path | None = None,
) -> int:
    """`written` lists the stacks that the documents show; if empty, nothing is written. `against`: a baseline.

    Raises RefusedError, before any fault runs, for an unknown fault or a damaged file of figures.
    """
    console = text.console(error=as_json)
    added = {workspace.stack: _added_faults(workspace, console, needed=carry_out) for workspace in workspaces}
    known = {entry.name: entry for entries in (FAULTS, *added.values()) for entry in entries}
    for name in campaign.faults:
        find(name, "--fault", list(known.values()))
    docs = (workspaces[0].project / "stacks").resolve().with_name("docs")
    kept = _kept(docs / "comparison.json")
    before = _baseline(against) if against else None
    if written:
        owner.require_writable(docs / "comparison.json")
        for stack in (workspace.topology.stack for workspace in workspaces):
            changes_roles = any(role.packages or role.files or role.script for role in stack.roles)
            if stack.settings or stack.code or stack.extensions or changes_roles:
                raise RefusedError(f"--write: {stack.name} has your own changes; only stock clouds are published")
    problems = _all(workspaces, campaign, console) if carry_out else []
    if before:
        problems += baseline.regressions(_found(workspaces, Figures()).faults, before)
    found = _found(workspaces, kept, added)
    if written:
        _write(docs, _found(workspaces, kept, plain=True), kept, written, console)
    return _show(found, problems, console, as_json)


def run_pair(
    first: Workspace,
    second: Workspace,
    campaign: Campaign,
    *,
    carry_out: bool,
    as_json: bool,
    report: Path | None = None,
) -> int:
    """Raises RefusedError for an unknown fault. Without `carry_out`, the name of a stored watch is known too."""
    console = text.console(error=as_json)
    if report:
        require_report_file(report, "--report")
    if carry_out:  # A broken extension is refused before any cloud is built.
        additions.of(first)
        additions.of(second)
    stored = {run.fault for run in result.read_all(first.state, [first.stack, second.stack])}
    for name in campaign.faults:
        for workspace in (first, second) if carry_out or name not in stored else ():
            entry = find(name, "--fault", additions.of(workspace).catalog)
            if why := entry.why_not(workspace.topology, hypervisors.expected_kind(workspace)):
                raise RefusedError(f"--fault: {name!r}: does not apply to stack {workspace.stack}: {why}")
    problems = _all([first, second], replace(campaign, per_role=True), console) if carry_out else []
    sides = _side(first), _side(second)
    compared = pair.compare(*sides, campaign.faults)
    folder = result.folder(first.state, second.stack)
    if report is None and compared.outages and os.access(folder, os.W_OK):
        report = folder / f"against-{first.stack}.html"
    if report:
        first_mask, second_mask = masking.Mask.of_stack(first), masking.Mask.of_stack(second)
        samples = list(pair.samples(*sides, campaign.faults))
        write_report(report, pair_page(compared, samples, lambda line: first_mask.text(second_mask.text(line))))
    return _show(compared, problems, console, as_json, report)


def _added_faults(workspace: Workspace, console: Console, *, needed: bool) -> Sequence[Entry]:
    """The faults of the stack's extensions. Stored results can be shown without them, unless they are `needed`."""
    if not workspace.topology.stack.extensions:
        return ()
    if needed:
        return additions.of(workspace).faults
    return additions.if_usable(workspace, lambda line: console.print(Text(line, "yellow"), soft_wrap=True)).faults


def _side(workspace: Workspace) -> pair.Side:
    file, results = workspace.file, result.read_all(workspace.state, [workspace.stack])
    return pair.Side(
        workspace.stack, workspace.topology.timing.profile, values.read(file), values.digest(file), results
    )


def _show(
    found: Comparison | pair.Pair, problems: Sequence[str], console: Console, as_json: bool, report: Path | None = None
) -> int:
    if as_json:
        written = {} if isinstance(found, Comparison) else {"report": report}
        print(json.dumps({**asdict(found), **written, "problems": problems}, indent=1, default=str))
    else:
        console.print(display.screen(found) if isinstance(found, Comparison) else pair_display.screen(found))
        if report:
            console.print(Text(f"report: {report}"), soft_wrap=True)
    for problem in problems:
        console.print(problem, style="bold red")
    return FAILED if problems else DONE


def _baseline(file: Path) -> Figures:
    named = f"--baseline: {shown(str(file), 200)}"
    if not file.is_file():
        raise RefusedError(f"{named}: a file like docs/comparison.json is needed")
    if file.stat().st_size > _LARGEST_BASELINE:
        raise RefusedError(f"{named}: at most {_LARGEST_BASELINE >> 20} MiB are read")
    before = _kept(file, figures.read_baseline)
    if not any(before.faults.values()):
        raise RefusedError(f"{named}: it has no fault's figures; ./halab compare --json prints a baseline")
    return before


def _kept(file: Path, read: Callable[[str], Figures] = figures.read) -> Figures:
    try:
        return read(file.read_text(encoding="utf-8-sig"))
    except FileNotFoundError:
        debug.handled()
        return Figures()
    except OSError as error:
        raise RefusedError(f"{file}: {error.strerror}") from None
    except ValueError as error:
        raise RefusedError(f"{file}: {error}") from None


def _current(workspace: Workspace) -> list[Result]:
    """The stack's results, without those that are known to be of another stack file than today's."""
    runs = result.read_all(workspace.state, [workspace.stack])
    digest = values.digest(workspace.file) if any(run.stack_digest for run in runs) else ""
    return [run for run in runs if run.stack_digest in ("", digest)]


def _found(
    workspaces: Sequence[Workspace],
    kept: Figures,
    added: Mapping[str, Sequence[Entry]] | None = None,
    *,
    plain: bool = False,
) -> Comparison:
    """`added`: the faults of each stack's extensions. `plain`: only the runs that may be published."""
    times = {workspace.stack: found for workspace in workspaces if (found := _whole_up(workspace))}
    if plain:
        results = [run for workspace in workspaces for run in _current(workspace) if not run.changes]
    else:
        results = result.read_all(workspaces[0].state, [workspace.stack for workspace in workspaces])
    return _compare(workspaces, results, times, kept, added)


def _compare(
    workspaces: Sequence[Workspace],
    results: Sequence[Result],
    times: Mapping[str, Mapping[str, Any]],
    kept: Figures,
    added: Mapping[str, Sequence[Entry]] | None = None,
) -> Comparison:
    topologies = {workspace.stack: workspace.topology for workspace in workspaces}
    steps = {workspace.stack: len(workspace.plan.steps) for workspace in workspaces}
    return comparison.compare(topologies, results, steps, times, kept, added)


def _whole_up(workspace: Workspace) -> Mapping[str, Any] | None:
    """The times of the last `up` that ran all steps successfully. Without a date it gets that of its file."""
    # The build file covers all steps that existed at the time.
    for path, steps in ((workspace.build, ()), (workspace.times, workspace.plan.by_name)):
        try:
            found: dict[str, Any] = json.loads(path.read_text())
            written = datetime.fromtimestamp(path.stat().st_mtime, UTC)
            if whole(found, steps):
                return {"began": f"{written:%Y-%m-%d}", **found}
        except OSError, ValueError, KeyError, TypeError:
            debug.handled()
            continue
    return None


def _write(folder: Path, found: Comparison, kept: Figures, written: Sequence[Workspace], console: Console) -> None:
    if not found.series:
        raise RefusedError("--write: no fault has run on these stacks yet; add --run")
    keep = comparison.to_keep(found, kept)
    published = _compare(written, [], {}, keep)
    picture = headline.chart(published, {workspace.stack: workspace.topology for workspace in written})
    if picture is None:
        needs = f"{headline.FAULT} of every node of all stacks, with one machine, commit and timer profile"
        console.print(f"headline.svg is unchanged: it needs {needs}")
    for name, content in (
        *([("headline.svg", picture)] if picture else []),
        ("comparison.json", figures.write(keep)),
        ("comparison.md", page.markdown(published)),
    ):
        owner.write(folder / name, content)
        console.print(f"written: {folder / name}")


def _all(workspaces: Sequence[Workspace], campaign: Campaign, console: Console) -> list[str]:
    """For each stack in turn: up, the runs that have no result yet, down. Returns what failed."""
    for workspace in workspaces:
        if workspace.record() is not None:
            raise RefusedError(f"{workspace.stack} is up: run ./halab down --stack {workspace.stack} first")
    by_name = {workspace.stack: _under(workspace, campaign.profile).with_contents() for workspace in workspaces}
    console.print(f"seed {campaign.seed}: after an interruption, the same command with --seed {campaign.seed} resumes")
    problems = []
    for workspace in map(by_name.__getitem__, campaigns.order(by_name, campaign)):
        planned = campaigns.runs(workspace.topology, _comparable(workspace, campaign.faults, console), campaign)
        stored = [run for run in _current(workspace) if _has_contents(run, workspace)]
        pending = campaigns.pending(planned, stored, provenance.versions(workspace))
        console.print(f"{workspace.stack}: {len(pending)} of {text.counted(len(planned), 'run')} to do")
        problems += _on_one_cloud(workspace, pending, console) if pending else []
    return problems


def _has_contents(run: Result, workspace: Workspace) -> bool:
    """Whether it ran with the user's code and files as they are now."""
    bundles = contents.bundles if (contents := workspace.topology.stack.contents) else ()
    return all(bundle.key in run.changes and bundle.digest.startswith(run.changes[bundle.key]) for bundle in bundles)


def _under(workspace: Workspace, profile: str) -> Workspace:
    if not profile:
        return workspace.timed(hypervisors.expected_kind(workspace))
    stack = workspace.stack
    return inputs.workspace(stack, stack, {"timers.profile": profile}, workspace.project, workspace.state)


def _on_one_cloud(workspace: Workspace, runs: Sequence[Run], console: Console) -> list[str]:
    """A run that passes has seen the cloud healthy, so only after a failure does the next run restore it."""
    problems, reporter, restore = list[str](), Reporter(console), ""

    @contextmanager
    def attempt(what: str) -> Iterator[None]:
        reporter.say(what)
        try:
            yield
        except HalabError as error:
            problems.append(f"{what} failed: {error}")

    with Cloud(workspace, reporter) as cloud:
        try:
            with attempt(f"{workspace.stack}: up"):
                cloud.update(fence_proof=False)
                for run in runs:
                    options, restore = experiment.Options(restore, run.seed, node=run.node), "golden"
                    with attempt(f"{workspace.stack}: {run.entry.name}"):
                        _measure(cloud, run.entry, options, reporter)
                        restore = ""
        finally:
            with attempt(f"{workspace.stack}: down"):
                cloud.down()
    return problems


def _measure(cloud: Cloud, entry: Entry, options: experiment.Options, reporter: Reporter) -> None:
    """Raises HalabError if the run fails."""
    for _ in range(_ATTEMPTS):
        (measured,) = experiment.run(cloud, [entry], options, reporter.say)
        reporter.console.print(fault_display.outcome(measured), crop=False)
        if not measured.ok:
            raise HalabError(measured.problem)
        if not measured.starved:
            return
        options = replace(options, restore="")


def _comparable(workspace: Workspace, faults: Sequence[str], console: Console) -> Iterator[Entry]:
    """The chosen faults that apply to the stack, without those whose results would enter no comparison."""
    kind = hypervisors.expected_kind(workspace)
    for entry in additions.of(workspace).catalog:
        if (faults and entry.name not in faults) or entry.why_not(workspace.topology, kind):
            continue
        if limitation := entry.limitation(kind):
            console.print(f"{workspace.stack}: {entry.name} is left out: {limitation}")
        else:
            yield entry
