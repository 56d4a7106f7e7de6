"""Places where a process can die, counted from 1: before and after each call of what is watched."""

from __future__ import annotations

import re
import threading
from collections.abc import Callable, Mapping, Sequence
from typing import Any

from halab.embedded.providers.libvirt.helper import Helper

#: What changes something at libvirt, by class.
CHANGES: Mapping[str, Sequence[str]] = {
    "virConnect": ("defineXML", "networkDefineXML", "restoreFlags", "storagePoolDefineXML"),
    "virDomain": (
        *("create", "destroy", "resume", "saveFlags", "saveParams", "setAutostart", "suspend", "undefineFlags"),
    ),
    "virNetwork": ("create", "destroy", "setAutostart", "undefine"),
    "virStoragePool": ("build", "create", "createXML", "delete", "destroy", "refresh", "setAutostart", "undefine"),
    "virStorageVol": ("delete",),
}


class Points:
    """Counts the places where the run can die, and lets `act` happen at one of them."""

    def __init__(self, at: int, only: str, act: Callable[[str], None]) -> None:
        """`only`: of the points of this name alone, "" for all."""
        self.at, self.only, self.act, self.count = at, only, act, 0
        self._lock = threading.Lock()

    def pass_(self, name: str) -> None:
        with self._lock:
            self.count += self.only in ("", name)
            mine = self.count if self.only in ("", name) else 0
        if mine and mine == self.at:
            self.act(f"point {mine}: {name}")

    def around(self, owner: Any, name: str, what: str) -> None:
        """Makes a function of `owner` pass a point before and one after."""
        plain = getattr(owner, name)

        def passing(*args: Any, **rest: Any) -> Any:
            self.pass_(f"before {what}")
            result = plain(*args, **rest)
            self.pass_(f"after {what}")
            return result

        setattr(owner, name, passing)

    def around_libvirt(self) -> None:
        plain = Helper.call
        watched = {name for names in CHANGES.values() for name in names}

        def passing(helper: Helper, target: Any, name: str, /, *args: Any, **rest: Any) -> Any:
            owner = re.search(r"vir[A-Z]\w+", plain(helper, target, "__repr__"))[0] if name in watched else ""
            if name not in CHANGES.get(owner, ()):
                return plain(helper, target, name, *args, **rest)
            self.pass_(f"before {owner}.{name}")
            result = plain(helper, target, name, *args, **rest)
            self.pass_(f"after {owner}.{name}")
            return result

        Helper.call = passing
