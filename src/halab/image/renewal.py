"""`halab release`: lists the releases, and renews a lock."""

from __future__ import annotations

import json
import re
from pathlib import Path

from halab.components.variant import releases
from halab.components.variant.problems import shown
from halab.errors import DONE, RefusedError
from halab.host import owner
from halab.image import locks
from halab.screen import text
from halab.screen.model import table

_PIN = re.compile(r"[A-Za-z0-9][\w.-]*((==|<=?|>=?|!=)[\w.*!+]+,?)*")


def show(*, as_json: bool) -> int:
    rows = [
        {
            "release": name,
            "follows": list(release.follows),
            "lock": releases.shipped(name).lock,
            "versions": _core(name),
        }
        for name, release in releases.RELEASES.items()
    ]
    if as_json:
        print(json.dumps(rows, indent=1))
        return DONE
    listing = table("release", "upgrades from", "source", *releases.CORE)
    for name, release in releases.RELEASES.items():
        lock = releases.shipped(name).lock
        listing.add_row(name, ", ".join(release.follows), f"lock {lock}" if lock else "Debian", *_core(name).values())
    text.console().print(listing)
    return DONE


def _core(name: str) -> dict[str, str]:
    """The locked version of each core project. Debian's release has no lock."""
    if name == releases.DEBIAN.name:
        return {}
    locked = locks.versions(releases.RELEASES[name].lock.read_text())
    return {project: locked[wheel] for project, wheel in releases.CORE.items()}


def renew(name: str, output: Path | None, pins: tuple[str, ...]) -> int:
    """Write the release's lock anew, or a lock of the user's own to `output`, and print what has changed."""
    with_locks = [other for other in releases.RELEASES if other != releases.DEBIAN.name]
    if name not in with_locks:
        raise RefusedError(f"RELEASE: {shown(name)}: one of {', '.join(with_locks)} is needed")
    for pin in pins:
        if not _PIN.fullmatch(pin):
            raise RefusedError(f"--pin: {shown(pin)}: a requirement such as oslo.messaging==18.1.0 is needed")
    if pins and output is None:
        raise RefusedError(f"--pin: {shown(pins[0])}: only for a lock of your own; add --output FILE")
    release = releases.RELEASES[name]
    file = output or release.lock
    owner.require_writable(file)
    before = locks.versions(release.lock.read_text())
    lock = locks.resolve(release, pins)
    owner.write(file, lock)
    after = locks.versions(lock)
    for wheel in sorted(before.keys() | after.keys()):
        if before.get(wheel) != after.get(wheel):
            print(f"{wheel}: {before.get(wheel, 'none')} → {after.get(wheel, 'none')}")
    print(f"{file}: {len(after)} wheels, lock {releases.lock_digest(lock)}")
    return DONE
