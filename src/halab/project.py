"""Where halab's own files are, and which Pulumi project a command works on."""

from __future__ import annotations

import hashlib
import os
import re
import shlex
import sys
from pathlib import Path

from halab.debug import ignoring

VERSION = "0.5.0"
#: The Pulumi project under which halab's commands keep their states.
NAME = "halab"
_PACKAGE = Path(__file__).resolve().parent
#: Whether pip has installed this halab; otherwise it runs from a checkout.
INSTALLED = (_PACKAGE / "share").is_dir()
#: The folder with Pulumi.yaml, __main__.py, images/ and stacks/.
ROOT = _PACKAGE / "share" if INSTALLED else _PACKAGE.parents[1]
#: PYTHONPATH cannot hold a colon. ./halab then reaches the checkout through a link, which must not be resolved.
_SOURCE = Path(__file__).absolute().parents[1] if os.pathsep in str(_PACKAGE) else _PACKAGE.parent
#: Where Python finds the packages `components` and `halab`.
MODULES = (_SOURCE,) if INSTALLED else (_SOURCE.parent, _SOURCE)


def cache_root() -> Path:
    """$HALAB_CACHE, else /var/cache/halab for root and ~/.cache/halab for others."""
    if configured := os.environ.get("HALAB_CACHE"):
        return Path(os.path.expanduser(configured)).absolute()
    return Path("/var/cache/halab") if os.geteuid() == 0 else Path.home() / ".cache" / "halab"


def current(chosen: str | None = None) -> Path:
    """`chosen`, $HALAB_PROJECT or the checkout. An installed halab generates a project for that or this folder."""
    chosen = chosen or os.environ.get("HALAB_PROJECT")
    if not INSTALLED:
        return Path(chosen).absolute() if chosen else ROOT
    folder = Path(chosen or ".").absolute()
    return folder if (folder / "shipped").is_symlink() else _generate(folder)


def own() -> Path:
    """A project whose launcher runs this halab."""
    return current() if INSTALLED else ROOT


def name_of(folder: Path) -> str:
    """The name in the folder's Pulumi.yaml; empty if there is none."""
    with ignoring(OSError, ValueError):
        return "".join(re.findall(r"""^name: *["']?([\w.-]+)""", (folder / "Pulumi.yaml").read_text(), re.MULTILINE))
    return ""


def _generate(user: Path) -> Path:
    """A project of links in the cache: both engines need the program, ./halab and stacks/ in one folder."""
    # A project named halab shares its states with halab's commands, and another program would delete its resources.
    main = user if name_of(user) == NAME and (user / "__main__.py").exists() else ROOT
    key = f"{sys.executable} {user / 'stacks'}{'' if main == ROOT else ' own program'}"
    folder = cache_root() / "projects" / hashlib.sha256(os.fsencode(key)).hexdigest()[:16]
    if (folder / "halab").exists() and (folder / "plugins").exists():
        return folder
    folder.mkdir(parents=True, exist_ok=True)
    links = {"stacks": user / "stacks", "shipped": ROOT / "stacks", ".venv": Path(sys.prefix)}
    for name, target in (links | {name: ROOT / name for name in ("Pulumi.yaml", "plugins")}).items():
        with ignoring(FileExistsError):
            (folder / name).symlink_to(target)
    scripts = {
        "__main__.py": f"import runpy\n\nrunpy.run_path({str(main)!r}, run_name='__main__')\n",
        "halab": f'#!/bin/sh\nexec {shlex.quote(sys.executable)} -P -m halab "$@"\n',
    }
    for name, text in scripts.items():
        (new := folder / f".{name}.{os.getpid()}").write_text(text)
        new.chmod(0o755)
        new.replace(folder / name)
    return folder
