"""The Pulumi CLI as an ordinary Go tool, built once a machine: some ten minutes of processor time."""

from __future__ import annotations

import fcntl
import hashlib
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from halab.image.cache import cache_root

MODULE = Path(__file__).with_name("go.mod")
PACKAGE = "github.com/pulumi/pulumi/pkg/v3/cmd/pulumi"
#: Without it `pulumi version` prints nothing.
STAMP = "github.com/pulumi/pulumi/sdk/v3/go/common/version.Version"
#: Like the official build, it then runs on a host with any C library.
_STATIC = "CGO_ENABLED=0"


def reason() -> str:
    """Why no CLI can be had on this host; "" where one can."""
    return "" if _folder().joinpath("pulumi").exists() or shutil.which("go") else "neither a built Pulumi CLI nor Go"


def needed() -> list[pytest.MarkDecorator]:
    """The markers of a test that runs the CLI."""
    return [pytest.mark.thorough, pytest.mark.skipif(bool(reason()), reason=reason())]


def cli() -> Path:
    """The CLI, built when it is not there yet; who comes while another process builds waits for it.

    Raises CalledProcessError, with what Go said on stderr.
    """
    folder = _folder()
    made = folder / "pulumi"
    if made.exists():
        return made
    folder.mkdir(parents=True, exist_ok=True)
    with (folder / "lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not made.exists():
            _build(folder)
    return made


def _folder() -> Path:
    return cache_root() / "pulumi-cli" / hashlib.sha256(MODULE.read_bytes() + _STATIC.encode()).hexdigest()[:16]


def _build(folder: Path) -> None:
    shutil.copy(MODULE, folder / "go.mod")
    found = re.search(r"pkg/v3 (v[\d.]+)", MODULE.read_text())
    assert found is not None
    # -mod=mod: Go writes the list of all modules below this one, with their checksums, beside the copy.
    options = ["-mod=mod", "-ldflags", f"-s -w -X {STAMP}={found[1]}", "-o", "pulumi.new"]
    # ended with this process, for `halab test` may be interrupted
    command = ["setpriv", "--pdeathsig", "KILL", "env", _STATIC, "go", "build", *options, PACKAGE]
    subprocess.run(command, cwd=folder, check=True)
    (folder / "pulumi.new").rename(folder / "pulumi")


if __name__ == "__main__":
    if said := reason():
        sys.exit(said)
    print(cli())
