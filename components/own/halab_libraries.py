"""Gives the libraries that the user's code requires to the processes of that code alone.

A .pth file imports this module whenever Python starts on a node. The libraries are in a folder NAME.libraries inside
the code's folder. Other services keep the release's versions, with which they were tested.
"""

from __future__ import annotations

import os
import sys

_CODE = "/usr/local/lib/halab/code/"
#: The folder's name where the user's code is a library itself, which every service may import.
_FOR_ALL = "all.libraries"


class _Activator:
    """An import finder that finds nothing. It puts a package's libraries first just before that package is imported."""

    def __init__(self, libraries: dict[str, str]) -> None:
        self._libraries = libraries

    def find_spec(self, name: str, path: object = None, target: object = None) -> None:
        if folder := self._libraries.pop(name, ""):
            sys.path.insert(0, folder)


def prefer_coming_code() -> None:
    """Migrations run with PYTHONPATH set to code that is not in use yet. That has to outrank the code in use.

    The .pth file calls this, because Python reads the .pth files of a virtual environment twice, and the code in use
    comes first again each time.
    """
    sys.path[:0] = [folder for folder in os.environ.get("PYTHONPATH", "").split(":") if _CODE in folder]


def _code_folders() -> list[str]:
    prefer_coming_code()
    return [folder for folder in dict.fromkeys(sys.path) if _CODE in folder and os.path.isdir(folder)]


def _project() -> str:
    """The service that this process works for. A helper such as privsep's imports libraries before the service."""
    if any(word.endswith("/own/oslo.py") for word in sys.orig_argv):  # It checks the settings of a project.
        return sys.orig_argv[-1]
    with open("/proc/self/cgroup") as groups:
        unit = groups.read().strip().rpartition("/")[2]
    return unit.removesuffix(".service").partition("-")[0]


def _install() -> None:
    by_package: dict[str, str] = {}
    shared = []
    for folder in _code_folders():
        names = os.listdir(folder)
        libraries = next((f"{folder}/{name}" for name in names if name.endswith(".libraries")), "")
        if _FOR_ALL in names:
            shared.append(libraries)
            continue
        for name in names:
            by_package.setdefault(name, libraries)
    sys.path[:0] = shared
    activator = _Activator(by_package)
    activator.find_spec(_project())
    sys.meta_path.insert(0, activator)


_install()
