"""For ./halab on a host whose Python is too old: sets up Debian's in the cache, and prints the path of its program.

The argument is the cache's folder.
"""

from __future__ import annotations

import sys
from pathlib import Path

from . import SetupError, tree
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


def _say(line: str) -> None:
    print(line, file=sys.stderr, flush=True)


def main(cache: Path) -> None:
    folder = cache / "tools" / _PYTHON
    if not folder.exists():
        mirror = Mirror.configured()
        _say(f"halab: this host has no {_PYTHON}; setting up Debian's in {folder}, once")
        tree.make(_RECIPE, folder, mirror, _say)
    print(folder / "root/usr/bin" / _PYTHON)


if __name__ == "__main__":
    try:
        main(Path(sys.argv[1]))
    except (SetupError, OSError) as error:
        _say(f"halab: {error}")
        sys.exit(2)
    except KeyboardInterrupt:
        _say("halab: interrupted; the same command goes on")
        sys.exit(130)
