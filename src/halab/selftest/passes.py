"""Which parts of `./halab test --long` have passed in a checkout, so that `--resume` can leave them out."""

from __future__ import annotations

import hashlib
import json
import os
from collections.abc import Mapping
from dataclasses import asdict, dataclass
from pathlib import Path

from halab import children, debug
from halab.errors import RefusedError
from halab.host import owner

VERSION = 1


@dataclass(frozen=True, slots=True)
class Pass:
    """A whole run of a part without a failure."""

    tests: int
    seconds: float
    #: As `git describe` has it. It is empty in a copy without git's folder.
    commit: str


def file_of(project: Path, log_folder: Path) -> Path:
    checkout = hashlib.sha256(os.fsencode(project)).hexdigest()[:8]
    return log_folder / f"test-passes-{checkout}.json"


def commit_of(project: Path) -> str:
    return children.git(project, "describe", "--always", "--dirty", "--exclude=*").stdout.strip()


def read(file: Path) -> dict[str, Pass]:
    """By the part's name. Raises RefusedError."""
    if not file.exists():
        return {}
    with debug.ignoring(OSError, ValueError, KeyError, TypeError, AttributeError):
        document = json.loads(file.read_text(encoding="utf-8"))
        if document["version"] == VERSION:
            return {
                name: Pass(int(fields["tests"]), float(fields["seconds"]), str(fields["commit"]))
                for name, fields in document["passes"].items()
            }
    raise RefusedError(f"--resume: {file}: a record of version {VERSION} is needed; without --resume, all parts run")


def forget(file: Path, names: list[str]) -> None:
    """These parts are about to run, so their earlier passes no longer count."""
    _write(file, {name: earlier for name, earlier in _readable(file).items() if name not in names})


def add(file: Path, name: str, new: Pass) -> None:
    _write(file, {**_readable(file), name: new})


def _readable(file: Path) -> dict[str, Pass]:
    with debug.ignoring(RefusedError):
        return read(file)
    return {}


def _write(file: Path, passes: Mapping[str, Pass]) -> None:
    """A folder that cannot be written must not cost the run its result."""
    document = {"version": VERSION, "passes": {name: asdict(one) for name, one in passes.items()}}
    try:
        owner.write(file, json.dumps(document, indent=2) + "\n")
    except OSError as error:
        print(f"passes: not saved in {file.parent}: {error.strerror}", flush=True)
