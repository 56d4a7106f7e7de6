"""Shows the progress of an engine's run, and logs its events. A terminal gets a live view, a pipe a line per step."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable
from contextlib import AbstractContextManager
from pathlib import Path
from signal import SIGINT
from typing import TextIO

from rich.console import Console, ConsoleOptions, Group, RenderResult
from rich.live import Live
from rich.progress_bar import ProgressBar
from rich.table import Table
from rich.text import Text

from halab import children
from halab.embedded.engine.events import Diagnostic, Event, Planned, ResourceFinished, ResourceLog, ResourceStarted
from halab.engines import Runner
from halab.engines.interface import NEWS
from halab.labels import key, label, readable
from halab.screen.progress import Reporter
from halab.screen.text import duration
from halab.up.views.progress import Progress

_SHOWN = 12
#: Begins a line that a step has written with `note` of lib.sh.
_NOTE = "note: "


class RunDisplay(AbstractContextManager["RunDisplay"]):
    """The display of one run, with a `title` such as "up collapsed". Any thread may `feed` it an event."""

    def __init__(
        self,
        title: str,
        progress: Progress,
        reporter: Reporter,
        log: Path,
        *,
        verbose: bool = False,
        clock: Callable[[], float] = time.time,
    ) -> None:
        self.title = title
        self.progress = progress
        self.reporter = reporter
        self.verbose = verbose
        self.interrupts = 0
        self._log_path = log
        self._clock = clock
        self._lock = threading.RLock()
        console = reporter.console
        self._notes: set[str] = set()
        self._log: TextIO | None = None
        self._live = Live(self, console=console, refresh_per_second=2, transient=True) if console.is_terminal else None

    def __enter__(self) -> RunDisplay:
        self._log = self._log_path.open("a", encoding="utf-8", buffering=1)
        if self._live:
            self._live.start(refresh=True)
        return self

    def __exit__(self, *error: object) -> None:
        if self._live:
            self._live.stop()
        if self._log:
            self._log.close()

    def feed(self, event: Event) -> None:
        with self._lock:
            now = self._clock()
            self._write(event, now)
            done = self.progress.feed(event)
            if isinstance(event, ResourceFinished) and not event.ok:
                error_lines = event.error.strip().splitlines() or ["no reason given"]
                self.reporter.say(f"{label(event.urn)}: {readable(error_lines[0])}", "error", "failed ")
            elif done is not None and self._live is None:
                self.reporter.say(self._line(done.label, done.seconds))
            elif isinstance(event, ResourceLog) and event.line.startswith(_NOTE):
                if event.line not in self._notes:
                    self._notes.add(event.line)
                    self.reporter.warn(event.line.removeprefix(_NOTE), "warning: ")
            elif isinstance(event, ResourceLog) and (self.verbose or event.severity in ("warning", "error")):
                self.reporter.say(f"{label(event.urn)}: {readable(event.line)}")
            elif isinstance(event, Diagnostic) and event.severity in ("warning", "error"):
                self.reporter.say(readable(event.text.rstrip()), event.severity, f"{event.severity}: ")
            elif isinstance(event, Diagnostic) and event.text.startswith(NEWS):
                self.reporter.say(event.text.removeprefix(NEWS).rstrip())

    def interruptible(self, runner: Runner) -> AbstractContextManager[None]:
        """After one Ctrl-C the engine starts nothing new; after two it abandons its running operations."""

        def interrupt(*signal: object) -> None:
            self.interrupts += 1
            runner.cancel()
            self.reporter.say(
                "interrupted: waiting for the running steps (Ctrl-C again aborts them)"
                if self.interrupts == 1
                else "interrupted again: aborting"
            )

        return children.handling(interrupt, SIGINT)

    def _line(self, what: str, seconds: float) -> str:
        progress = self.progress
        width = len(str(progress.total))
        return f"[{len(progress.done):>{width}}/{progress.total}] {what}  {duration(seconds)}"

    def _write(self, event: Event, now: float) -> None:
        if self._log is None:
            return
        if isinstance(event, Planned):
            changed = ", ".join(event.diff) if event.op in ("update", "replace") else ""
            text = f"planned {event.op} {label(event.urn)} {changed}"
        elif isinstance(event, ResourceStarted):
            text = f"started {event.op} {label(event.urn)}"
        elif isinstance(event, ResourceFinished):
            text = (
                f"{'done' if event.ok else 'FAILED'} {event.op} {label(event.urn)} {event.seconds:.1f} s {event.error}"
            )
        elif isinstance(event, ResourceLog):
            text = f"{event.severity} {label(event.urn)}: {event.line}"
        else:
            text = f"{event.severity} {event.text}"
        stamp = time.strftime("%H:%M:%S", time.localtime(now))
        try:
            self._log.write(f"{stamp} {text.rstrip()}\n")
        except OSError as error:
            self.reporter.warn(f"{self._log_path}: {error.strerror}: the log ends here")
            self._log = None

    def __rich_console__(self, console: Console, options: ConsoleOptions) -> RenderResult:
        with self._lock:
            yield self._screen(self._clock(), options.max_width)

    def _screen(self, now: float, width: int) -> Group:
        progress = self.progress
        left = progress.remaining(now)
        head = Text.assemble(
            (self.title, "bold"),
            f"  {duration(now - progress.began)}  ",
            f"{len(progress.done)} of {progress.total} steps",
            f"  about {duration(left)} left" if left else "",
        )
        if progress.failed:
            head.append(f"  {len(progress.failed)} failed", "bold red")
        # A bar alone does not end its line, so it stands in a grid.
        bar = Table.grid()
        bar.add_row(ProgressBar(total=max(progress.total, 1), completed=len(progress.done), width=min(width, 60)))
        stages = Text("  ").join(
            Text(f"{name} {done}/{total}", style=_stage_style(done, running, total))
            for name, done, running, total in progress.stages()
        )
        table = Table.grid(padding=(0, 2))
        begun = sorted(progress.running.values(), key=lambda step: step.since)
        for step in begun[:_SHOWN]:
            usual = progress.history.seconds.get(key(step.urn))
            table.add_row(
                Text("●", style="cyan"),
                label(step.urn),
                duration(now - step.since),
                Text(f"usually {duration(usual)}" if usual else "", style="dim"),
            )
        if len(begun) > _SHOWN:
            table.add_row("", Text(f"and {len(begun) - _SHOWN} more", style="dim"))
        return Group(head, bar, stages, table)


def _stage_style(done: int, running: int, total: int) -> str:
    if done == total:
        return "green"
    return "bold" if running else "dim"
