"""Debian's Python 3.15 in the cache, for a host that has none."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path

from . import tree
from .mirror import Mirror

_PYTHON = "python3.15"
_PIP_WHEELS = "/usr/share/python-wheels"


def _relocate(unfinished: Path, folder: Path) -> None:
    """Let the tree's Python start on any host, and find pip for a virtual environment."""
    present = unfinished / "root"
    final = folder / "root"
    program = f"usr/bin/{_PYTHON}"
    (present / program).rename(present / f"{program}.real")
    tree.write_starter(present / program, tree.loaded(final, f"{program}.real"))
    for settings in (present / "usr/lib" / _PYTHON).glob("_sysconfigdata_*.py"):
        if not settings.is_symlink():
            settings.write_text(settings.read_text().replace(f"'{_PIP_WHEELS}", f"{str(final)!r} '{_PIP_WHEELS}"))


#: Debian 13 has Python 3.13, so this tree is of Debian's next release.
_RECIPE = tree.Recipe(
    suite="forky",
    wanted=(f"{_PYTHON}-venv", "libstdc++6"),
    unwanted=("ca-certificates", "debconf", "dpkg"),
    finish=_relocate,
)


def ensure(cache: Path, say: Callable[[str], None]) -> Path:
    """The path of its program. It is set up unless it is there. Raises SetupError."""
    folder = cache / "tools" / _PYTHON
    if not folder.exists():
        mirror = Mirror.configured(_RECIPE.suite)
        say(f"halab: setting up Debian's {_PYTHON} in {folder}, once")
        tree.make(_RECIPE, folder, mirror, say)
    return folder / "root/usr/bin" / _PYTHON
