"""Where halab's own files are, and which Pulumi project a command works on."""

from __future__ import annotations

import hashlib
import os
import shlex
import sys
from contextlib import suppress
from pathlib import Path

VERSION = "0.2.0"
_PACKAGE = Path(__file__).resolve().parent
#: Whether pip has installed this halab; otherwise it runs from a checkout.
INSTALLED = (_PACKAGE / "share").is_dir()
#: The folder with Pulumi.yaml, __main__.py, images/ and stacks/.
ROOT = _PACKAGE / "share" if INSTALLED else _PACKAGE.parents[1]
#: PYTHONPATH cannot hold a path with a colon: ./halab then reaches the checkout through a link, which this keeps.
_SOURCE = Path(__file__).absolute().parents[1] if os.pathsep in str(_PACKAGE) else _PACKAGE.parent
#: Where Python finds the packages `components` and `halab`.
MODULES = (_SOURCE,) if INSTALLED else (_SOURCE.parent, _SOURCE)


def cache_root() -> Path:
    """$HALAB_CACHE, else /var/cache/halab for root and ~/.cache/halab for others."""
    if configured := os.environ.get("HALAB_CACHE"):
        return Path(os.path.expanduser(configured)).absolute()
    return Path("/var/cache/halab") if os.geteuid() == 0 else Path.home() / ".cache" / "halab"


def current(chosen: str | None = None) -> Path:
    """The project: $HALAB_PROJECT, else the checkout. Of an installed halab, one for the stacks/ in this folder."""
    chosen = chosen or os.environ.get("HALAB_PROJECT")
    if not INSTALLED:
        return Path(chosen).absolute() if chosen else ROOT
    folder = Path(chosen or ".").absolute()
    return folder if (folder / "shipped").is_symlink() else _around(folder / "stacks")


def own() -> Path:
    """A project whose program and launcher are this very halab's."""
    return current() if INSTALLED else ROOT


def _around(stacks: Path) -> Path:
    """A project of links in the cache: both engines want the program, ./halab and stacks/ in one folder."""
    folder = cache_root() / "projects" / hashlib.sha256(os.fsencode(f"{sys.executable} {stacks}")).hexdigest()[:16]
    if (folder / "halab").exists() and (folder / "plugins").exists():
        return folder
    folder.mkdir(parents=True, exist_ok=True)
    links = {"stacks": stacks, "shipped": ROOT / "stacks", ".venv": Path(sys.prefix)}
    for name, target in (links | {name: ROOT / name for name in ("Pulumi.yaml", "__main__.py", "plugins")}).items():
        with suppress(FileExistsError):
            (folder / name).symlink_to(target)
    launcher = folder / f".halab.{os.getpid()}"
    launcher.write_text(f'#!/bin/sh\nexec {shlex.quote(sys.executable)} -P -m halab "$@"\n')
    launcher.chmod(0o755)
    launcher.replace(folder / "halab")
    return folder
