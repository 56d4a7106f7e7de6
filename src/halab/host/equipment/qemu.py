"""Finds QEMU, of halab's tools or of the host's packages, and asks for its version."""

from __future__ import annotations

import re
import shutil
from pathlib import Path

from halab import children, tools

#: Older software emulation crashes guests. With KVM it is only a warning.
OLDEST = (8, 2)
TESTED = (10, 0)
_NAME = "qemu-system-x86_64"
_OF_RED_HAT = "/usr/libexec/qemu-kvm"


def own() -> Path:
    """The script that starts the QEMU of halab's tools. It exists once they are made."""
    return tools.folder() / "bin" / _NAME


def of_host() -> Path:
    """The QEMU that the host's own libvirt runs. It need not exist."""
    return Path(shutil.which(_NAME, path="/usr/local/bin:/usr/bin") or _OF_RED_HAT)


def version(program: Path) -> str:
    """Its version in its own words, like "10.0.2 (Debian 1:10.0.2+ds-2)"; "" if it does not run."""
    first_line = children.ask([program, "--version"]).stdout.partition("\n")[0]
    return first_line.removeprefix("QEMU emulator version ")


def numbers(version: str) -> tuple[int, ...]:
    """The numbers with which a version begins."""
    match = re.match(r"\d+(\.\d+)*", version)
    return tuple(map(int, match[0].split("."))) if match else ()
