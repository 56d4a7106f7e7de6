"""halab's record of a stack that is up. If it is missing, as after a plain `pulumi up`, the state stands in for it."""

from __future__ import annotations

import json
import re
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

from halab.backend.deployed import is_first_provider
from halab.backend.hypervisor.paths import Paths
from halab.debug import ignoring
from halab.errors import NewerError
from halab.stack import pulumi_backend

FILE = "halab.json"
IMAGES = "images.json"
# The names of the marks begin like the record's temporary files, so `down` deletes them with the record.
#: Exists from a cloud's first up until somebody can have changed the cloud. It is no key of the record, which a running
#: up rewrites while `ssh` enters.
UNTOUCHED = f".{FILE}.untouched"
#: Identifies the `halab.Cloud` that created the cloud and will take it down.
CREATOR = f".{FILE}.creator"
#: Exists from `halab stop` until the nodes are started again.
STOPPED = f".{FILE}.stopped"
#: The newest version of each file that halab keeps of a stack. A file without a number has version 1.
VERSIONS: Mapping[str, int] = {
    FILE: 1,
    "keys/seed.json": 2,
    "snapshot.json": 1,
    IMAGES: 1,
    pulumi_backend.FILE: pulumi_backend.VERSION,
}
#: The last version of Pulumi's checkpoints that the embedded engine reads. Importing it from there would take time.
STATE_VERSION = 4
_LEADING_VERSION = re.compile(rb'\s*\{\s*"version"\s*:\s*([0-9]{1,9})\b')
_STACK_TYPE = "pulumi:pulumi:Stack"
#: The most bytes that a state without resources has.
_LARGEST_EMPTY_STATE = 16384


@dataclass(frozen=True, slots=True)
class Record:
    """The content of `halab.json`. Times are UTC in ISO 8601, or "" for what has not happened."""

    #: The name of the backend: "embedded" or a libvirt URI.
    hypervisor: str = ""
    #: "cli" or "embedded".
    engine: str = ""
    #: For each node whose fencing was tested, the seconds that it took.
    fenced: Mapping[str, float] = field(default_factory=dict)
    #: When the cloud last passed its verification.
    verified: str = ""
    #: The user who first brought it up.
    owner: str = ""
    #: When that was.
    since: str = ""
    #: When the program last ran to its end.
    built: str = ""
    #: When the cloud was first handed over to its user.
    used: str = ""
    #: Why its nodes are VMs or containers.
    nodes: str = ""
    #: The UUID of its pool.
    cloud_id: str = ""
    #: The nodes' domain type, for a cloud whose state halab cannot read.
    domain_type: str = ""
    #: The checksum of each of the stack's images that glance has got, by name.
    guests: Mapping[str, str] = field(default_factory=dict)
    #: The id of each baseline that a user has marked, by name.
    baselines: Mapping[str, str] = field(default_factory=dict)

    @property
    def is_new(self) -> bool:
        """Whether the cloud's first update has not ended yet."""
        return not (self.built or self.used)


def refuse_newer(state: Path, stack: str) -> None:
    """Raises NewerError for a stack whose files a newer halab wrote."""
    for name, known_version in VERSIONS.items():
        file = state / "stacks" / stack / name
        with ignoring(OSError, ValueError, AttributeError):
            version = json.loads(file.read_bytes()).get("version", 1)
            if isinstance(version, int) and version > known_version:
                raise NewerError(file, version, known_version)
    file = checkpoint(state, stack)
    with ignoring(OSError), file.open("rb") as opened:
        # Both engines write the version first, and a state may have many megabytes.
        match = _LEADING_VERSION.match(opened.read(256))
        if match and int(match[1]) > STATE_VERSION:
            raise NewerError(file, int(match[1]), STATE_VERSION)


def read_record(file: Path) -> Record | None:
    """The record in the file, or None if that is missing or damaged."""
    with ignoring(OSError, ValueError, TypeError):
        stored = json.loads(file.read_text())
        return Record(**{key: stored[key] for key in Record.__dataclass_fields__ if key in stored})
    return None


def known_record(state: Path, stack: str) -> Record | None:
    """The stack's record, or one derived from its state if that names no hypervisor. None for a stack that is down."""
    record = read_record(state / "stacks" / stack / FILE)
    if record and record.hypervisor:
        return record
    return _from_state(state, stack) or record


def checkpoint(state: Path, stack: str) -> Path:
    """The file of a stack's state, where the Pulumi CLI's file backend has it too."""
    return pulumi_backend.state_file(pulumi_backend.of(state, stack), stack)


def emptied(state_file: Path) -> bool:
    """Whether a state exists and has no resources, as before the first up and after `pulumi destroy`."""
    with ignoring(OSError):
        return state_file.stat().st_size < _LARGEST_EMPTY_STATE and resources_in(state_file) == []
    return False


def resources_in(state_file: Path) -> list[dict[str, Any]] | None:
    """A state's resources without the stack itself; None if the file is missing or damaged."""
    with ignoring(OSError, ValueError, KeyError, TypeError, AttributeError):
        latest = json.loads(state_file.read_bytes())["checkpoint"].get("latest") or {}
        return [resource for resource in latest.get("resources") or [] if resource["type"] != _STACK_TYPE]
    return None


def outputs_in(state_file: Path) -> dict[str, Any]:
    """A state's stack outputs, with "[secret]" in place of those that are encrypted."""
    with ignoring(OSError, ValueError, KeyError):
        state = json.loads(state_file.read_bytes(), object_hook=_hide_secret)
        for resource in state["checkpoint"]["latest"]["resources"]:
            if resource["type"] == _STACK_TYPE:
                return dict(resource["outputs"])
    return {}


def now() -> str:
    """The time in the format of records."""
    return stamp(datetime.now(UTC))


def stamp(time: datetime) -> str:
    return f"{time.astimezone(UTC):%Y-%m-%dT%H:%M:%SZ}"


def _hide_secret(value: dict[str, Any]) -> object:
    return "[secret]" if "ciphertext" in value else value


def _from_state(state: Path, stack: str) -> Record | None:
    """The record that follows from the state's libvirt provider and from Pulumi's history."""
    state_file = checkpoint(state, stack)
    provider = next(filter(is_first_provider, resources_in(state_file) or []), {})
    uri = (provider.get("inputs") or {}).get("uri")
    if not uri:
        return None
    record = Record(hypervisor=Paths(stack, state / "stacks" / stack).backend_name(str(uri)), used=now())
    with ignoring(OSError, ValueError, KeyError, TypeError):
        since = stamp(datetime.fromisoformat(provider["created"]))
        built = _end_of_last_update(pulumi_backend.of(state, stack) / ".pulumi" / "history" / "halab" / stack)
        return replace(record, owner=state_file.owner(), since=since, built=built)
    return record


def _end_of_last_update(history: Path) -> str:
    """When the Pulumi CLI's last up ended, or "" if it failed. Raises for a damaged entry."""
    for file in sorted(history.glob("*.history.json"), reverse=True):  # The names end in the time.
        entry = json.loads(file.read_bytes())
        if entry["kind"] == "update":
            return stamp(datetime.fromtimestamp(entry["endTime"], UTC)) if entry["result"] == "succeeded" else ""
    return ""
