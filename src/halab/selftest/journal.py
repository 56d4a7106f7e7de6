"""The results of a run as they come in. pytest's plugin appends them to a file, which `./halab test` sums up."""

from __future__ import annotations

import json
from dataclasses import astuple, dataclass
from pathlib import Path


@dataclass(frozen=True, slots=True)
class Entry:
    """The setup, the call or the teardown of a test, or a file that could not be collected."""

    #: pytest's node id.
    test: str
    seconds: float
    #: "passed", "failed", "skipped", or "" if it is not counted.
    outcome: str = ""

    @property
    def file(self) -> str:
        """For an imported class, this is the file that imports it."""
        return self.test.partition("::")[0]


def append(journal: Path, entry: Entry) -> None:
    with journal.open("a", encoding="utf-8") as lines:
        print(json.dumps(astuple(entry)), file=lines)


def read(journal: Path) -> list[Entry]:
    lines = journal.read_text(encoding="utf-8").splitlines() if journal.exists() else []
    return [Entry(*json.loads(line)) for line in lines]
