"""How long each test file took. pytest appends to a journal, which is summed up when the run ends."""

from __future__ import annotations

import json
import os
import tempfile
from collections import defaultdict
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from datetime import UTC, datetime
from pathlib import Path

from halab.host import owner
from halab.screen.text import duration

VERSION = 1
_SHOWN_FILES = 10


def append(journal: Path, test_file: str, seconds: float) -> None:
    with journal.open("a", encoding="utf-8") as lines:
        print(json.dumps([test_file, seconds]), file=lines)


def totals(journal_text: str) -> dict[str, float]:
    """The seconds of each file, the slowest first."""
    seconds_by_file: dict[str, float] = defaultdict(float)
    for line in journal_text.splitlines():
        test_file, seconds = json.loads(line)
        seconds_by_file[test_file] += seconds
    ranked = sorted(seconds_by_file.items(), key=lambda entry: entry[1], reverse=True)
    return {test_file: round(seconds, 3) for test_file, seconds in ranked}


@contextmanager
def recording(folder: Path, level: str, match: str) -> Iterator[Path]:
    """Yields the journal. However the block ends, the totals are then printed and saved in `folder`."""
    began = datetime.now(UTC).replace(microsecond=0)
    path = folder / f"test-durations-{began:%Y%m%dT%H%M%SZ}-{os.getpid()}.json"
    header = {"version": VERSION, "level": level, "match": match, "began": began.isoformat()}
    with tempfile.NamedTemporaryFile("r", encoding="utf-8", prefix="hl-") as journal:
        try:
            yield Path(journal.name)
        finally:
            seconds_by_file = totals(journal.read())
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
