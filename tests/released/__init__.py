"""What released versions of halab offered, and the files that they wrote. See record.py for how these are made.

The undo journal, the export, drift and the note of own changes have their fixed samples beside their own tests in
tests/pure, as has version 1 of the history.
"""

from __future__ import annotations

import json
import tarfile
from collections.abc import Mapping, Sequence
from functools import cache
from pathlib import Path
from typing import Any

from tests.released import json_keys

HERE = Path(__file__).parent
#: The releases, oldest first, each with the kinds of node that it has a sample of.
RELEASES = {"3a86c31": ("qemu",), "0709f2e": ("qemu", "lxc"), "960653e": ("qemu", "lxc"), "1c9eb354": ("qemu", "lxc")}
#: These have no Python API and no timer profiles, and only their top-level JSON keys are recorded.
FIRST_RELEASES = ("3a86c31", "0709f2e")
LATER_RELEASES = tuple(commit for commit in RELEASES if commit not in FIRST_RELEASES)
#: In these, the default of a role's vCPUs is 1 on every host.
FIXED_VCPUS = (*FIRST_RELEASES, "960653e")
#: These have a sample of what formats.py writes.
UPGRADING_RELEASES = tuple(commit for commit in RELEASES if commit not in FIXED_VCPUS)
#: Where the samples were made. Their checkpoints hold paths below it.
ORIGIN = Path("/tmp/halab-released")
STACK, SNAPSHOT, PASSPHRASE = "collapsed", "sample", "correct horse"


@cache
def surface(commit: str) -> dict[str, Any]:
    """The release's `commands`, `stack_file` keys, stack `outputs` and top-level `json` keys.

    Later releases also have `json_paths`, `python_names` (with the component's outputs), `python_signatures`,
    `component_arguments`, `pytest` and `environment`.
    """
    found: dict[str, Any] = json.loads((HERE / commit / "surface.json").read_text())
    return found


def missing_keys(command: str, document: Mapping[str, object] | Sequence[Mapping[str, object]]) -> set[str]:
    """The released keys that a command's `--json` document lacks. For a list: that any of its rows lacks.

    `command` is for example "up" or "fault run"; "fault run A B" and "replace A B" stand for several names.
    If no top-level key is missing, the result has the paths of the missing nested keys (json_keys.py).
    Raises KeyError for a command that no release has a document of.
    """
    pinned = [surface(commit)["json"][command] for commit in RELEASES if command in surface(commit)["json"]]
    if not pinned:
        raise KeyError(command)
    rows = [document] if isinstance(document, Mapping) else document or [{}]
    top_level = {key for keys in pinned for key in keys for row in rows if key not in row}
    paths = {path for commit in LATER_RELEASES for path in surface(commit)["json_paths"].get(command, ())}
    return top_level or {path for path in paths if json_keys.lacks(document, path.split("."))}


def unpack(commit: str, sample: str, folder: Path, releases: Path = HERE) -> None:
    """Put a sample into `folder`: state/ ($HALAB_STATE), cache/ ($HALAB_CACHE) and expected.json.

    `sample` is a domain type, whose cache has fake images, or "formats".
    """
    with tarfile.open(releases / commit / f"{sample}.tar.xz") as archive:
        archive.extraction_filter = getattr(tarfile, "tar_filter", None)
        archive.extractall(folder)
