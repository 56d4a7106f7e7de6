"""Starts and stops the stack's fence_virtd for the Pulumi program."""

from __future__ import annotations

import base64
import json
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from halab import debug
from halab.backend.hypervisor import Fence, FenceConfig, FenceGroup, Hypervisor
from halab.backend.hypervisor.fence import PORT
from halab.backend.hypervisor.paths import Paths, state_folder
from halab.embedded.engine.storage.lock import ancestors
from halab.errors import DONE, HalabError
from halab.host.processes import argv_of

#: The names of `pulumi destroy`.
_DESTROY = {"destroy", "down", "dn"}


def parse(text: str) -> tuple[str, FenceConfig]:
    """Read the libvirt URI and the daemon's configuration from the program's JSON. Raises HalabError."""
    try:
        document: dict[str, Any] = json.loads(text)
        groups = tuple(
            FenceGroup(group["name"], tuple(group["addresses"]), tuple(group["domains"]))
            for group in document["groups"]
        )
        key = base64.b64decode(document["key"], validate=True)
        config = FenceConfig(document["bridge"], key, groups, int(document.get("port", PORT)))
        return document["uri"], config
    except (ValueError, KeyError, TypeError) as error:
        raise HalabError(f"fence-daemon start: stdin is not the program's JSON ({type(error).__name__})") from None


def start(stack: str) -> int:
    uri, config = parse(sys.stdin.read())
    hypervisor = Hypervisor(stack, state_folder())
    if hypervisor.paths.serve(uri):
        hypervisor.start_fence(config)
    else:
        fence = Fence(Paths.of(stack), uri)
        fence.configure(config)
        fence.start(())
    print(f"fence_virtd listens on {config.bridge}")
    return DONE


def stop(stack: str) -> int:
    Hypervisor(stack, state_folder()).stop_fence()
    print("fence_virtd ended")
    callers = [_command(pid) for pid in ancestors()]
    if any(map(_destroys_all, callers)) and not any(line[1:3] == ["-m", "halab"] for line in callers):
        left = f"halab keeps the keys and logs of {stack}: when this is done, ./halab down --stack {stack} removes them"
        print(left, file=sys.stderr)
    return DONE


def _command(pid: int) -> list[str]:
    """A process's command line; [""] if it has ended."""
    try:
        return list(argv_of(pid)) or [""]
    except OSError:
        debug.handled()
        return [""]


def _destroys_all(line: Sequence[str]) -> bool:
    """Whether it is `pulumi destroy` of a whole stack. The daemon also stops when it is replaced or removed."""
    is_partial = any(word.startswith(("--target", "--exclude", "-t", "-x")) for word in line)
    return Path(line[0]).name == "pulumi" and not is_partial and not _DESTROY.isdisjoint(line) and "up" not in line
