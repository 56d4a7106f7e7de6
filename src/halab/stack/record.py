"""halab's record of a stack that is up. If it is missing, as after a plain `pulumi up`, the state stands in for it."""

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
from halab.stack import backend
from halab.stack.claims import EMBEDDED

FILE = "halab.json"
IMAGES = "images.json"
#: Exists from a cloud's first up until somebody can have changed the cloud. `down` deletes it with the record. It is
#: no key of the record, which a running up rewrites while `ssh` enters.
UNTOUCHED = f".{FILE}.untouched"
#: Identifies the `halab.Cloud` that created the cloud and will take it down. `down` deletes it too.
CREATOR = f".{FILE}.creator"
#: Exists from `halab stop` until the nodes are started again. `down` deletes it too.
STOPPED = f".{FILE}.stopped"
#: Exists from the first `down` of a stack on lab hosts, and names those that are clean.
LEAVING = f".{FILE}.leaving"
#: The newest version of each file that halab keeps of a stack. A file without a number has version 1.
VERSIONS: Mapping[str, int] = {
    FILE: 1,
    "keys/seed.json": 2,
    "snapshot.json": 1,
    IMAGES: 1,
    backend.FILE: backend.VERSION,
}
#: The last version of Pulumi's checkpoints that the embedded engine reads (its checkpoint.py, which costs an import).
STATE_VERSION = 4
_NUMBER = re.compile(rb'\s*\{\s*"version"\s*:\s*([0-9]{1,9})\b')
_PROVIDER, _STACK = "pulumi:providers:libvirt", "pulumi:pulumi:Stack"
#: The most bytes that a state without resources has.
_BARE = 16384


@dataclass(frozen=True, slots=True)
class Record:
    """`hypervisor`: "embedded" or a libvirt URI. `fenced`: the seconds of each node's fence test. `nodes`: why they are
    VMs or containers. `cloud_id`: the UUID of its pool. `domain_type` stands in for a state that halab cannot read.

    Times are UTC in ISO 8601, or "": `since` of the first up, by the user `owner`; `built` of the last complete run of
    the program; `verified` of the last passed verification; `used` of the first handover to the user.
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
    domain_type: str = ""


def refuse_newer(state: Path, stack: str) -> None:
    """Raises NewerError for a stack whose files a newer halab wrote."""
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
    """None if the file is missing or damaged."""
    try:
        found = json.loads(file.read_text())
        return Record(**{key: found[key] for key in Record.__dataclass_fields__ if key in found})
    except (OSError, ValueError, TypeError):
        return None


def known_record(state: Path, stack: str) -> Record | None:
    """The record, or one derived from the state if it names no hypervisor. None for a stack that is down."""
    found = read_record(state / "stacks" / stack / FILE)
    return found if found and found.hypervisor else _from_state(state, stack) or found


def checkpoint(state: Path, stack: str) -> Path:
    """A stack's state file, where the Pulumi CLI's file backend has it too."""
    return backend.state_file(backend.of(state, stack), stack)


def emptied(file: Path) -> bool:
    """Whether a state exists and has no resources, as before the first up and after `pulumi destroy`."""
    with suppress(OSError):
        return file.stat().st_size < _BARE and resources_in(file) == []
    return False


def resources_in(file: Path) -> list[dict[str, Any]] | None:
    """A state's resources without the stack itself; None if it is missing or damaged."""
    try:
        latest = json.loads(file.read_bytes())["checkpoint"].get("latest") or {}
        return [resource for resource in latest.get("resources") or [] if resource["type"] != _STACK]
    except (OSError, ValueError, KeyError, TypeError, AttributeError):
        return None


def outputs_in(file: Path) -> dict[str, Any]:
    """A state's stack outputs, with "[secret]" for those that are encrypted."""
    with suppress(OSError, ValueError, KeyError, StopIteration):
        state = json.loads(file.read_bytes(), object_hook=lambda tree: "[secret]" if "ciphertext" in tree else tree)
        return dict(next(r for r in state["checkpoint"]["latest"]["resources"] if r["type"] == _STACK)["outputs"])
    return {}


def is_first_provider(resource: Mapping[str, Any]) -> bool:
    """Whether it is the stack's libvirt provider. Those of further lab hosts are named HOST.libvirt."""
    return resource.get("type") == _PROVIDER and not str(resource.get("urn")).endswith(".libvirt")


def _from_state(state: Path, stack: str) -> Record | None:
    """A record that is derived from the state's libvirt provider."""
    file = checkpoint(state, stack)
    provider = next(filter(is_first_provider, resources_in(file) or []), None)
    if provider is None or not (uri := (provider.get("inputs") or {}).get("uri")):
        return None
    own = Paths(stack, state / "stacks" / stack).serve(str(uri))
    record = Record(hypervisor=EMBEDDED if own else str(uri), used=now())
    with suppress(OSError, ValueError, KeyError, TypeError):
        since = stamp(datetime.fromisoformat(provider["created"]))
        built = _built(backend.of(state, stack) / ".pulumi" / "history" / "halab" / stack)
        return replace(record, owner=file.owner(), since=since, built=built)
    return record


def _built(history: Path) -> str:
    """When the Pulumi CLI's last up ended; "" if it failed. Raises for a damaged entry."""
    for file in sorted(history.glob("*.history.json"), reverse=True):  # the names end in the time
        entry = json.loads(file.read_bytes())
        if entry["kind"] == "update":
            return stamp(datetime.fromtimestamp(entry["endTime"], UTC)) if entry["result"] == "succeeded" else ""
    return ""


def now() -> str:
    """The time in the format of records: UTC, ISO 8601, whole seconds."""
    return stamp(datetime.now(UTC))


def stamp(time: datetime) -> str:
    return f"{time.astimezone(UTC):%Y-%m-%dT%H:%M:%SZ}"
