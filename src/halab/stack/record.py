"""What is known of a stack that was brought up: by halab's own record, else by the engine's state.

`pulumi up`, run by hand, writes a state where it is told to; with halab's own backend both engines' is in one place.
"""

from __future__ import annotations

import json
import re
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

from halab.embedded.hypervisor.paths import Paths
from halab.errors import NewerError
from halab.stack.claims import EMBEDDED

FILE = "halab.json"
IMAGES = "images.json"
#: Exists from a cloud's first up until somebody can have changed the cloud. `down` deletes it with the record. It is
#: no key of the record, which a running up rewrites while `ssh` enters.
UNTOUCHED = f".{FILE}.untouched"
#: The newest version of each file that halab keeps of a stack. A file without a number has version 1.
VERSIONS: Mapping[str, int] = {FILE: 1, "keys/seed.json": 2, "snapshot.json": 1, IMAGES: 1}
#: The last version of Pulumi's checkpoints that the embedded engine reads (its checkpoint.py, which costs an import).
STATE_VERSION = 4
_NUMBER = re.compile(rb'\s*\{\s*"version"\s*:\s*([0-9]{1,9})\b')
_PROVIDER, _STACK = "pulumi:providers:libvirt", "pulumi:pulumi:Stack"
#: Bytes of a state without resources, at most: it has a salt and the names of things.
_BARE = 16384


@dataclass(frozen=True, slots=True)
class Record:
    """What must be known about a stack that is up: `hypervisor` is "embedded" or a libvirt URI, `engine` its name.

    `fenced`: fence device to the seconds of its proof. Times are UTC, ISO 8601: `since` of the first up, by the user
    `owner`; `built` of the last run of the program that did all it should; `verified` of the last verification that
    passed; `used` of when the cloud was first handed over to whoever uses it. "" where that is not so (yet).
    `nodes`: why its nodes are VMs or containers. `cloud_id`: the UUID of its pool (stack/ownership.py).
    """

    hypervisor: str = ""
    engine: str = ""
    fenced: Mapping[str, float] = field(default_factory=dict)
    verified: str = ""
    owner: str = ""
    since: str = ""
    built: str = ""
    used: str = ""
    nodes: str = ""
    cloud_id: str = ""


def refuse_newer(state: Path, stack: str) -> None:
    """Raises NewerError for a stack that a newer halab has changed: this one would misread what that keeps of it."""
    for name, known in VERSIONS.items():
        file = state / "stacks" / stack / name
        with suppress(OSError, ValueError, AttributeError):
            version = json.loads(file.read_bytes()).get("version", 1)
            if isinstance(version, int) and version > known:
                raise NewerError(file, version, known)
    file = checkpoint(state, stack)
    with suppress(OSError), file.open("rb") as opened:
        # Both engines write it first, and a state may have many megabytes.
        number = _NUMBER.match(opened.read(256))
        if number and int(number[1]) > STATE_VERSION:
            raise NewerError(file, int(number[1]), STATE_VERSION)


def read_record(file: Path) -> Record | None:
    """A stack's record, None where there is none that can be read."""
    try:
        found = json.loads(file.read_text())
        return Record(**{key: found[key] for key in Record.__dataclass_fields__ if key in found})
    except (OSError, ValueError, TypeError):
        return None


def known_record(state: Path, stack: str) -> Record | None:
    """The record; of a stack that has none which says where it is, what its state tells. None for one that is down."""
    found = read_record(state / "stacks" / stack / FILE)
    return found if found and found.hypervisor else _told(state, stack) or found


def checkpoint(state: Path, stack: str) -> Path:
    """A stack's state, in the place and form where the Pulumi CLI's file backend has it too."""
    return state / "pulumi" / ".pulumi" / "stacks" / "halab" / f"{stack}.json"


def emptied(file: Path) -> bool:
    """Whether a state is there and has no resources: before the first up, and after `pulumi destroy`."""
    with suppress(OSError):
        return file.stat().st_size < _BARE and resources_in(file) == []
    return False


def resources_in(file: Path) -> list[dict[str, Any]] | None:
    """What a state has but the stack itself, None without one that can be read."""
    try:
        latest = json.loads(file.read_bytes())["checkpoint"].get("latest") or {}
        return [one for one in latest.get("resources") or [] if one["type"] != _STACK]
    except (OSError, ValueError, KeyError, TypeError, AttributeError):
        return None


def outputs_in(file: Path) -> dict[str, Any]:
    """A state's stack outputs, with "[secret]" for those that are encrypted."""
    with suppress(OSError, ValueError, KeyError, StopIteration):
        state = json.loads(file.read_bytes(), object_hook=lambda tree: "[secret]" if "ciphertext" in tree else tree)
        return dict(next(r for r in state["checkpoint"]["latest"]["resources"] if r["type"] == _STACK)["outputs"])
    return {}


def _told(state: Path, stack: str) -> Record | None:
    """A stack with a state is where its provider is."""
    file = checkpoint(state, stack)
    provider = next((one for one in resources_in(file) or [] if one["type"] == _PROVIDER), None)
    if provider is None or not (uri := (provider.get("inputs") or {}).get("uri")):
        return None
    own = Paths(stack, state / "stacks" / stack).serve(str(uri))
    told = Record(hypervisor=EMBEDDED if own else str(uri), used=now())
    with suppress(OSError, ValueError, KeyError, TypeError):
        since = stamp(datetime.fromisoformat(provider["created"]))
        built = _built(state / "pulumi" / ".pulumi" / "history" / "halab" / stack)
        return replace(told, owner=file.owner(), since=since, built=built)
    return told


def _built(history: Path) -> str:
    """When the Pulumi CLI's last up ended, "" when that did not do all it should. Raises as a damaged entry does."""
    for file in sorted(history.glob("*.history.json"), reverse=True):  # the names end in the time
        entry = json.loads(file.read_bytes())
        if entry["kind"] == "update":
            return stamp(datetime.fromtimestamp(entry["endTime"], UTC)) if entry["result"] == "succeeded" else ""
    return ""


def now() -> str:
    """As records write the time: UTC, ISO 8601, whole seconds."""
    return stamp(datetime.now(UTC))


def stamp(time: datetime) -> str:
    return f"{time.astimezone(UTC):%Y-%m-%dT%H:%M:%SZ}"
