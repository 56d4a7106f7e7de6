"""What containers have written: each folder of their pool as an archive, and back."""

from __future__ import annotations

import shutil
from collections.abc import Iterable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from lxml import etree

from halab import children
from halab.errors import HalabError, again
from halab.snapshot.manifest import Manifest
from halab.snapshot.storage import disks

#: An overlay notes in extended attributes which of the image's folders a container has replaced.
TAR = ("tar", "--numeric-owner", "--xattrs", "--xattrs-include=*")


def images(saved: Manifest) -> set[Path]:
    """The trees in the image cache that a snapshot's containers run on; none of a snapshot of VMs."""
    roots = (etree.fromstring(guest.xml).find(".//{urn:halab:owner}root") for guest in saved.guests.values())
    return {Path(root.get("image", "")) for root in roots if root is not None}


def pack(pool: Path, files: Path) -> None:
    """Each of the pool's folders as NAME.tar in `files`; the containers are to be frozen. Raises HalabError."""
    files.mkdir(mode=0o700, exist_ok=True)
    _at_once(
        [
            "--sparse",
            "--exclude=./work",
            "--warning=no-file-ignored",
            "-cf",
            files / f"{path.name}.tar",
            "-C",
            path,
            ".",
        ]
        for path in pool.iterdir()
        if path.is_dir()
    )


def fill(pool: Path, files: Path) -> None:
    """Make the pool what it was when `files` was saved; no container may run. Raises HalabError."""
    if pool.exists():
        shutil.rmtree(pool)
    pool.mkdir(parents=True)
    pool.chmod(0o711)
    for path in files.iterdir():
        if path.suffix == ".tar":
            (pool / path.stem).mkdir()
        else:
            disks.share(path, pool / path.name)
    _at_once(["-xpf", path, "-C", pool / path.stem] for path in files.glob("*.tar"))


def _at_once(calls: Iterable[list[str | Path]]) -> None:
    with ThreadPoolExecutor() as pool:
        for done in pool.map(lambda arguments: children.ask([*TAR, *arguments]), calls):
            if done.returncode:
                said = (done.stderr.strip() or f"tar ended with {done.returncode}").splitlines()[0]
                raise HalabError(f"{said}; {again(said)}")
