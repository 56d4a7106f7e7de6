"""Makes a tree of Debian's packages, which appears in its folder only when it is whole."""

from __future__ import annotations

import fcntl
import os
import shlex
import shutil
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from . import deb, packages
from .mirror import Mirror, download
from .packages import Package

LIBRARIES = "usr/lib/x86_64-linux-gnu"
LOADER = f"{LIBRARIES}/ld-linux-x86-64.so.2"
#: A whole tree has this file beside it, with a line for each package and its version.
LISTING = "packages"
_DOWNLOADS_AT_ONCE = 6
#: Progress is reported this many times.
_REPORTS = 5


@dataclass(frozen=True)
class Recipe:
    suite: str
    wanted: Sequence[str]
    #: Dependencies that only a package's scripts or an unused feature need.
    unwanted: Sequence[str]
    #: Does what the packages' scripts would. It gets the unfinished folder and the path that this will have.
    finish: Callable[[Path, Path], None]


def make(recipe: Recipe, folder: Path, mirror: Mirror, say: Callable[[str], None]) -> None:
    """Make the tree `folder`/root, unless it is there. Raises SetupError.

    The downloads are kept until the tree is whole, so that the call after an interrupt goes on with the rest.
    """
    unfinished = folder.with_name(f".{folder.name}.new")
    downloads = folder.with_name(f".{folder.name}.debs")
    mask = os.umask(0o022)
    try:
        with locked(folder.parent):
            if folder.exists():
                return
            chosen = packages.closure(mirror.packages(recipe.suite), recipe.wanted, recipe.unwanted)
            downloads.mkdir(exist_ok=True)
            shutil.rmtree(unfinished, ignore_errors=True)
            _fill(unfinished / "root", chosen, downloads, say)
            recipe.finish(unfinished, folder)
            listing = sorted(f"{package.name} {package.version}\n" for package in chosen)
            (unfinished / LISTING).write_text("".join(listing))
            os.sync()  # What has its name counts as whole after a power cut too.
            unfinished.rename(folder)
            shutil.rmtree(downloads)
    finally:
        os.umask(mask)


@contextmanager
def locked(parent: Path) -> Iterator[None]:
    """Within the block, no other process makes a tree in this folder."""
    parent.mkdir(parents=True, exist_ok=True)
    with (parent / ".lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        yield


def _fill(root: Path, chosen: Sequence[Package], downloads: Path, say: Callable[[str], None]) -> None:
    def add(package: Package) -> int:
        deb.unpack(download(package, downloads), root)
        return package.size

    deb.prepare(root)
    total = sum(package.size for package in chosen)
    done = 0
    with ThreadPoolExecutor(_DOWNLOADS_AT_ONCE) as pool:
        for count, size in enumerate(pool.map(add, chosen), 1):
            is_reported = (done + size) * _REPORTS // total > done * _REPORTS // total
            done += size
            if is_reported:
                say(f"  {done >> 20} of {total >> 20} MiB, {count} of {len(chosen)} packages")


def loaded(root: Path, program: str, loader: str = LOADER) -> str:
    """The shell words that run a program of the tree with the tree's libraries, but among the host's files.

    The program believes itself to be the script that has these words. That is how a Python finds its environment.
    """
    words = [str(root / loader), "--inhibit-cache", "--library-path", str(root / LIBRARIES)]
    return f'{shlex.join(words)} --argv0 "$0" {shlex.quote(str(root / program))}'


def write_starter(file: Path, words: str) -> None:
    """Write a script that runs these shell words with its own arguments."""
    file.write_text(f'#!/bin/sh\nexec {words} "$@"\n')
    file.chmod(0o755)
