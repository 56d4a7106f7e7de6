"""Where a stack's Pulumi state is: in halab's own file backend, or in the one that its `pulumi up` used."""

from __future__ import annotations

import json
import os
import pwd
from collections.abc import Mapping
from functools import lru_cache
from pathlib import Path
from typing import Any

from halab import debug
from halab.components.model.naming import CLOUD_TYPE, cloud_of
from halab.host.files import write_json
from halab.project import NAME

#: In the stack's folder; it names the user's backend.
FILE = "backend.json"
VERSION = 1
#: Why halab's commands cannot use the state of a cloud that `pulumi up` built.
OUT_OF_REACH = (
    "its state is in another Pulumi backend; this command needs an uncompressed file backend (pulumi login --local) "
    f"with a passphrase, a project named {NAME}, and a stack that has nothing but the cloud"
)


def own(state: Path) -> Path:
    """halab's own backend. `state` is the folder of all stacks."""
    return state / "pulumi"


def state_file(backend: Path, stack: str) -> Path:
    return backend / ".pulumi" / "stacks" / NAME / f"{stack}.json"


def noted(state: Path, stack: str) -> Path | None:
    """The user's backend that the stack's last `pulumi up` used, if the stack still exists there."""
    with debug.ignoring(OSError, ValueError, KeyError, TypeError):
        backend = Path(json.loads((state / "stacks" / stack / FILE).read_bytes())["folder"])
        if state_file(backend, stack).exists():
            return backend
    return None


def note(state: Path, stack: str, folder: Path | None) -> None:
    """Record the file backend that `pulumi up` uses for the stack; None for a backend of another kind."""
    file = state / "stacks" / stack / FILE
    if folder is None or folder == own(state).resolve():
        file.unlink(missing_ok=True)
    else:
        write_json(file, {"version": VERSION, "folder": str(folder)})


def of(state: Path, stack: str) -> Path:
    """The backend in which halab's commands read and write the stack's state."""
    if backend := noted(state, stack):
        file = state_file(backend, stack)
        with debug.ignoring(OSError):
            if _is_manageable(file, file.stat().st_mtime_ns):
                return backend
    return own(state)


def folder_of(url: str) -> Path | None:
    """The folder of a backend's URL, as `pulumi whoami` prints it. None for any other than a file backend."""
    if not url.startswith("file://"):
        return None
    path = url.removeprefix("file://").partition("?")[0]
    if path.startswith("~"):
        # Pulumi takes the account's home, whatever $HOME says.
        path = pwd.getpwuid(os.getuid()).pw_dir + "/" + path.removeprefix("~")
    return Path(path).resolve()


@lru_cache(maxsize=64)
def _is_manageable(file: Path, _modified: int) -> bool:
    """Whether halab can use this state: it is encrypted by a passphrase, and has nothing but the cloud.

    A restore and a `down` replace the whole state, so Pulumi would forget any other resource in it. `_modified` only
    renews the cached answer.
    """
    try:
        deployment = json.loads(file.read_bytes())["checkpoint"].get("latest") or {}
        secrets_provider = (deployment.get("secrets_providers") or {}).get("type", "passphrase")
        resources = deployment.get("resources") or []
        return secrets_provider == "passphrase" and all(_belongs_to(file.stem, resource) for resource in resources)
    except ValueError, KeyError, TypeError, AttributeError:
        debug.handled()
        return False  # A damaged state is for Pulumi to report.


def _belongs_to(cloud: str, resource: Mapping[str, Any]) -> bool:
    if resource["type"].startswith("pulumi:"):
        return True
    return CLOUD_TYPE in resource["urn"] and cloud_of(resource["urn"]) == cloud
