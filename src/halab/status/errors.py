"""Finds a unit's own last error in its log. Pure."""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from pathlib import Path

from halab.access.console import plain
from halab.status.polling.script import sections

_SCRIPT = Path(__file__).with_name("errors.sh")
#: Seconds for which an error still explains a failure, and in which a restarted unit may be about to fail again.
_RECENT, _STARTING = 120.0, 15.0
_ENTRY = re.compile(r"(?P<time>\d+\.\d+) (?P<program>[^:]*): ?(?P<text>.*)")
_SYSTEMD = "systemd[1]"
#: From the surest sign of an error to the weakest: an exception, a log level, and the words of programs without levels.
_SIGNS = (
    re.compile(r"(^|\s)[\w.]*[A-Z]\w*(Error|Exception)\w*: |^(\w+\.)+[A-Z]\w+: |(^|\s)ERROR: "),
    re.compile(r"\b(ALERT|EMERG|FATAL|CRITICAL|ERROR)\b|\[(error|critical|alert)\]"),
    re.compile(
        r"\b(errors?|fatal|failed|cannot|can't|could not|couldn't|unable|denied|invalid|illegal|unrecognized|refused"
        r"|already in use|no such file|no space|bad)\b",
        re.IGNORECASE,
    ),
)
#: What programs say after an error, without naming it.
_AFTERMATH = re.compile(
    r"Fatal errors found|Error\(s\) found|Aborting|unable to load app|failed to (open|parse) |Exiting|BOOT FAILED"
    r"|Traceback \(most|(ERROR|CRITICAL) [\w.]+(\s{2,}|\s*$)|\[error\] <[\d.]+>(\s{2,}|\s*$)|Some protocols failed"
)


@dataclass(frozen=True, slots=True)
class Entry:
    """One line of the journal."""

    time: float
    by_systemd: bool
    text: str


def script(units: Iterable[str]) -> str:
    return f"UNITS={shlex.quote(' '.join(units))}\n{_SCRIPT.read_text()}"


def last_errors(output: str) -> dict[str, str]:
    """By unit, from the script's output. A unit that was stopped in order, or only killed, has none."""
    said = sections(plain(output))
    errors = {
        heading.removeprefix("unit "): _of_journal(_entries(journal), float(said["now"]))
        for heading, journal in said.items()
        if heading.startswith("unit ")
    }
    if error := _of_mariadb(said.get("error.log", "")):
        errors["mariadb"] = error
    return {unit: error for unit, error in errors.items() if error}


def _entries(journal: str) -> list[Entry]:
    entries: list[Entry] = []
    for line in journal.splitlines():
        if match := _ENTRY.match(line):
            entries.append(Entry(float(match["time"]), match["program"] == _SYSTEMD, match["text"]))
        elif entries:
            entries.append(Entry(entries[-1].time, entries[-1].by_systemd, line.strip()))
    return entries


def _of_journal(journal: Sequence[Entry], now: float) -> str:
    entries = _since_last_stop(journal)
    failed, started = _last(entries, "Failed with result"), _last(entries, "Started ")
    has_recovered = started > failed and now - entries[started].time > _STARTING
    if failed >= 0 and not has_recovered and (error := _before_failure(entries[:failed])):
        return error
    this_run = entries[failed + 1 :]
    return _most_telling([entry.text for entry in this_run if not entry.by_systemd and now - entry.time < _RECENT])


def _since_last_stop(entries: Sequence[Entry]) -> Sequence[Entry]:
    """What a unit said before somebody stopped it, or meanwhile, explains nothing."""
    if (stopping := _last(entries, "Stopping ")) < 0:
        return entries
    later = entries[stopping:]
    ends = (position for position, entry in enumerate(later) if entry.by_systemd and entry.text.startswith("Stopped "))
    return later[next(ends, len(later)) :]


def _last(entries: Sequence[Entry], words: str) -> int:
    """The position of systemd's last entry with these words, or -1."""
    positions = (position for position, entry in enumerate(entries) if entry.by_systemd and words in entry.text)
    return max(positions, default=-1)


def _before_failure(entries: Sequence[Entry]) -> str:
    """The error of the last run that said anything. systemd may refuse further starts, which then fail silently."""
    own_positions = [position for position, entry in enumerate(entries) if not entry.by_systemd]
    if not own_positions or _last(entries, "status=9/KILL") > own_positions[-1]:
        return ""
    spoken = entries[: own_positions[-1] + 1]
    run = spoken[max(_last(spoken, "Starting "), _last(spoken, "Started ")) + 1 :]
    ended = entries[min(len(spoken), len(entries) - 1)].time
    lines = [entry.text for entry in run if not entry.by_systemd and ended - entry.time < _RECENT]
    exited = _last(entries, "code=exited") >= len(spoken)
    return _most_telling(lines) or (lines[-1] if lines and exited else "")


def _of_mariadb(log: str) -> str:
    """The first error of the last attempt to start that had any: its later errors follow from that one."""
    attempts = re.split(r"ready for connections|Normal shutdown", log)[-1].split("Starting MariaDB")
    lines = (line.strip() for attempt in reversed(attempts) for line in attempt.splitlines())
    return next((line for line in lines if "[ERROR]" in line and not _AFTERMATH.search(line)), "")


def _most_telling(lines: Sequence[str]) -> str:
    """The last line with the surest sign of an error."""
    candidates = [line for line in reversed(lines) if not _AFTERMATH.search(line)]
    return next((line for sign in _SIGNS for line in candidates if sign.search(line)), "")
