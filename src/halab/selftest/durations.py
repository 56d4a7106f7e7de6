"""How long each test file took, summed up from the journal when the run ends."""

from __future__ import annotations

import json
import os
import tempfile
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager
from datetime import UTC, datetime
from pathlib import Path

from halab.host import owner
from halab.screen.text import duration
from halab.selftest import journal

VERSION = 1
_SHOWN_FILES = 10


def totals(entries: Iterable[journal.Entry]) -> dict[str, float]:
    """The seconds of each file, the slowest first."""
    seconds_by_file: dict[str, float] = defaultdict(float)
    for entry in entries:
        seconds_by_file[entry.file] += entry.seconds
    ranked = sorted(seconds_by_file.items(), key=lambda entry: entry[1], reverse=True)
    return {test_file: round(seconds, 3) for test_file, seconds in ranked}


@contextmanager
def recording(folder: Path, level: str, match: str) -> Iterator[Path]:
    """Yields the journal. However the block ends, the totals are then printed and saved in `folder`."""
    began = datetime.now(UTC).replace(microsecond=0)
    path = folder / f"test-durations-{began:%Y%m%dT%H%M%SZ}-{os.getpid()}.json"
    header = {"version": VERSION, "level": level, "match": match, "began": began.isoformat()}
    with tempfile.NamedTemporaryFile(prefix="hl-") as scratch:
        try:
            yield Path(scratch.name)
        finally:
            seconds_by_file = totals(journal.read(Path(scratch.name)))
            outcome = _save(path, {**header, "seconds": seconds_by_file})
            print("\n".join(["", *_slowest(seconds_by_file), outcome]), flush=True)


def _slowest(seconds_by_file: Mapping[str, float]) -> list[str]:
    rows = [f"{duration(seconds):>13}  {test_file}" for test_file, seconds in seconds_by_file.items()]
    return ["slowest files:", *rows[:_SHOWN_FILES]] if rows else []


def _save(path: Path, document: Mapping[str, object]) -> str:
    """Returns the line for the user. A folder that cannot be written must not cost the run its result."""
    try:
        path.parent.mkdir(parents=True, exist_ok=True)
        owner.write(path, json.dumps(document, indent=2) + "\n")
    except OSError as error:
        return f"durations: not saved in {path.parent}: {error.strerror}"
    return f"durations: {path}"
