"""The commands that own.sh and lib.sh run."""

from __future__ import annotations

import re
import shutil
import sys
from collections.abc import Callable

from . import debs, disk, pythons, settings, tree, wheels
from .disk import OWN, ChangeError, load

#: The paths that have changed since the services last started, a line each. It outlasts an interrupted step.
_STALE = OWN / "stale"


def merge(path: str) -> None:
    sys.stdout.write(settings.merged(path, sys.stdin.read()))


def unpack() -> None:
    """Prints warnings."""
    wanted = load("wanted")
    for folder in (disk.bundle(wanted, kind) for kind in ("packages", "files", "script")):
        if folder and not folder.exists():
            disk.unpack(folder.name, folder.parent).rename(folder)
    tree.check(wanted)
    for warning in wheels.stage(load("placed"), wanted):
        print(warning)
    for python in pythons.of(wanted):
        disk.write(python.path_file, ":".join(map(str, wheels.folders(wanted, python).values())).encode())


def check() -> None:
    """Prints warnings."""
    from . import options

    for warning in options.check(load("healthy"), load("wanted"), running=not (OWN / "new").exists()):
        print(warning)


def keys() -> None:
    from . import options

    print(", ".join(options.differing(load("healthy"), load("wanted"))))


def place(name: str) -> None:
    """An attempt that has failed is undone first."""
    attempt = OWN / "attempt.json"
    if attempt.exists():
        _move(load("attempt"), load("placed"))
    disk.save("attempt", load(name))
    _move(load("placed"), load(name))
    attempt.replace(OWN / "placed.json")


def _move(old: disk.Changes, new: disk.Changes) -> None:
    with _STALE.open("a", buffering=1) as stale:
        for part in (debs.place, tree.place, wheels.place, settings.place):
            for path in part(old, new):
                stale.write(f"{path}\n")


def services(which: str) -> None:
    """Prints own.sh's line for `all` services, or for the `stale` services."""
    for service in load("wanted")["services"]:
        if which == "all" or re.search(service["reads"], _STALE.read_text(), re.MULTILINE):
            print(service["line"])


def script() -> None:
    """Prints the path of the script if it has not run yet."""
    if (folder := disk.bundle(load("wanted"), "script")) and folder != disk.bundle(load("healthy"), "script"):
        print(folder / "script")


def accept() -> None:
    """Notes the placed changes as healthy, removes older versions, and prints the files that drift should watch."""
    placed = load("placed")
    disk.save("healthy", placed)
    for parent in (disk.UNPACKED, wheels.CODE):
        for folder in parent.glob("*"):
            if folder.name not in placed["bundles"].values():
                shutil.rmtree(folder)
                (disk.BUNDLES / folder.name).unlink(missing_ok=True)
    for path, source in tree.entries(placed).items():
        if re.fullmatch(r"[\w/.@+-]+", path) and not source.is_symlink():
            print(path)


_COMMANDS: tuple[Callable[..., None], ...] = (merge, unpack, check, keys, place, services, script, accept)

if __name__ == "__main__":
    try:
        {command.__name__: command for command in _COMMANDS}[sys.argv[1]](*sys.argv[2:])
    except (ChangeError, OSError) as error:
        sys.exit(str(error))
