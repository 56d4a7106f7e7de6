"""What released versions of halab offered, and the files that they wrote. See record.py for how these are made."""

from __future__ import annotations

import json
import tarfile
from collections.abc import Mapping, Sequence
from functools import cache
from pathlib import Path
from typing import Any

HERE = Path(__file__).parent
#: halab 0.1.0 and 0.2.0, each with the kinds of node that it has a sample of.
RELEASES = {"3a86c31": ("qemu",), "0709f2e": ("qemu", "lxc")}
#: Where the samples were made. Their checkpoints hold paths below it.
ORIGIN = Path("/tmp/halab-released")
STACK, SNAPSHOT, PASSPHRASE = "collapsed", "sample", "correct horse"


@cache
def surface(commit: str) -> dict[str, Any]:
    """The release's `commands`, `stack_file` keys, stack `outputs` and top-level `json` keys."""
    found: dict[str, Any] = json.loads((HERE / commit / "surface.json").read_text())
    return found


def missing_keys(command: str, document: Mapping[str, object] | Sequence[Mapping[str, object]]) -> set[str]:
    """The released top-level keys that a command's `--json` document lacks. For a list: that any of its rows lacks.

    `command` is for example "up" or "fault run"; "fault run A B" and "replace A B" stand for several names.
    Raises KeyError for a command that no release has a document of.
    """
    pinned = [surface(commit)["json"][command] for commit in RELEASES if command in surface(commit)["json"]]
    if not pinned:
        raise KeyError(command)
    rows = [document] if isinstance(document, Mapping) else document or [{}]
    return {key for keys in pinned for key in keys for row in rows if key not in row}


def unpack(commit: str, domain_type: str, folder: Path) -> None:
    """Put a sample into `folder`: state/ ($HALAB_STATE), cache/ ($HALAB_CACHE, with fake images) and expected.json."""
    with tarfile.open(HERE / commit / f"{domain_type}.tar.xz") as archive:
        archive.extraction_filter = getattr(tarfile, "tar_filter", None)
        archive.extractall(folder)
