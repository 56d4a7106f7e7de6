"""Installs the Debian packages that the host has downloaded (halab/stack/own/packages.py), and removes them again.

A bundle has `install/NAME.deb`, and `original/NAME.deb` for each package of the image that it replaces.
"""

from __future__ import annotations

import filecmp
import os
import subprocess
from collections.abc import Iterator
from pathlib import Path

from .disk import PLACED, ROOT, ChangeError, Changes, bundle, write

#: While it exists, packages start and restart nothing behind Pacemaker's back.
_POLICY = ROOT / "usr/sbin/policy-rc.d"


def _debs(changes: Changes, part: str) -> dict[str, Path]:
    folder = bundle(changes, "packages")
    return {file.stem: file for file in (folder / part).glob("*.deb")} if folder else {}


def place(old: Changes, new: Changes) -> Iterator[str]:
    """Yields the paths of the packages that change. Raises ChangeError."""
    before, after, originals = _debs(old, "install"), _debs(new, "install"), _debs(old, "original")
    install = {
        name: deb for name, deb in after.items() if not (name in before and filecmp.cmp(deb, before[name], False))
    }
    install |= {name: deb for name, deb in originals.items() if name not in after}
    remove = sorted(before.keys() - after.keys() - originals.keys())
    if not install and not remove:
        return
    yield from _dpkg("--listfiles", *remove, check=False).splitlines()
    write(_POLICY, b"#!/bin/sh\nexit 101\n", 0o755)
    try:
        if install:
            # A package's Pre-Depends may be among the others, and are only configured after a first pass.
            command = ("--force-confold", "--auto-deconfigure", "--install", *map(str, install.values()))
            try:
                _dpkg(*command)
            except ChangeError:
                _dpkg(*command)
        if remove:
            _dpkg("--remove", *remove)
    finally:
        _POLICY.unlink()
    yield from _dpkg("--listfiles", *install, check=False).splitlines()
    _expect(install, remove)


def _dpkg(*arguments: str, check: bool = True) -> str:
    environment = {**os.environ, "DEBIAN_FRONTEND": "noninteractive"}
    command = ["dpkg", f"--root={ROOT}", f"--log={ROOT / 'var/log/dpkg.log'}", *arguments]
    done = subprocess.run(command, env=environment, capture_output=True, text=True)
    if check and done.returncode:
        raise ChangeError(f"packages: dpkg failed: {' '.join(done.stderr.split())[-500:]}")
    return done.stdout


def _expect(installed: dict[str, Path], removed: list[str]) -> None:
    """Updates the list with which `status --drift` compares the node's packages."""
    own = PLACED / "packages"
    lines = (own if own.exists() else ROOT / "usr/local/share/halab/packages").read_text().splitlines(keepends=True)
    kept = "".join(line for line in lines if line.split()[0].partition(":")[0] not in (*installed, *removed))
    added = subprocess.check_output(["dpkg-query", f"--root={ROOT}", "--show", *installed]) if installed else b""
    write(own, kept.encode() + added, 0o644)
