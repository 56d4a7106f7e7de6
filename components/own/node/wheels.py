"""The user's Python code. A .pth file puts it before the release's, which stays as it is.

Each version has its own folder, so a running process never imports a mix of two versions.
"""

from __future__ import annotations

import os
import py_compile
import shutil
from collections.abc import Iterator
from importlib.util import cache_from_source
from pathlib import Path

from . import pythons
from .disk import DEBIAN, ROOT, ChangeError, Changes, unpack
from .pythons import Python

CODE = ROOT / "usr/local/lib/halab/code"


def folders(changes: Changes, python: Python | None = None) -> dict[str, Path]:
    """The folders of all code, or of that for one Python, by their keys."""
    code = {key: CODE / digest for key, digest in changes["bundles"].items() if key.startswith("code.")}
    return {key: folder for key, folder in code.items() if python in (None, pythons.running(changes, key[5:]))}


def stage(placed: Changes, wanted: Changes) -> Iterator[str]:
    """Unpacks new code without putting it to use. Yields warnings. Raises ChangeError."""
    for key, folder in folders(wanted).items():
        if not folder.exists():
            new = unpack(folder.name, CODE)
            _compile(new, folders(placed).get(key))
            _link_configuration(new)
            new.rename(folder)
    for python in pythons.of(wanted):
        for key, folder in folders(wanted, python).items():
            if folder != folders(placed, python).get(key):
                yield from _check(key, folder, python, [*folders(wanted, python).values(), python.library])
        # The upgrade comes before `place`, and starts the services with the user's code.
        if python.is_unused():
            python.put_first(list(folders(wanted, python).values()))


def place(old: Changes, new: Changes) -> Iterator[str]:
    """Yields the path of each Debian package whose replacement changes."""
    for folder in set(folders(old).values()) ^ set(folders(new).values()):
        yield from (f"{DEBIAN / entry.name}/" for entry in folder.iterdir() if entry.suffix in ("", ".py", ".so"))
    for python in pythons.of(new):
        python.put_first(list(folders(new, python).values()))


def _compile(folder: Path, previous: Path | None) -> None:
    """Services may not write bytecode here. An unchanged module takes it from the previous version."""
    for source in folder.rglob("*.py"):
        if "tests" in (relative := source.relative_to(folder)).parts:
            continue
        old, compiled = (previous or folder) / relative, Path(cache_from_source(source))
        if os.path.exists(cache_from_source(old)) and old.read_bytes() == source.read_bytes():
            compiled.parent.mkdir(exist_ok=True)
            os.link(cache_from_source(old), compiled)
            shutil.copystat(old, source)
        else:
            py_compile.compile(str(source), quiet=1)


def _link_configuration(folder: Path) -> None:
    """Debian's Horizon finds its configuration through links from its package to /etc."""
    for package in folder.iterdir():
        for link in (DEBIAN / package.name).glob("*/*"):
            own = folder / link.relative_to(DEBIAN)
            if link.is_symlink() and link.resolve().is_relative_to(ROOT / "etc") and own.parent.is_dir():
                shutil.rmtree(own, ignore_errors=True)
                own.unlink(missing_ok=True)
                own.symlink_to(link.resolve())


def _check(key: str, folder: Path, python: Python, path: list[Path]) -> Iterator[str]:
    """A missing library is only a warning, because Debian's packages run without some of their requirements."""
    from importlib.metadata import distributions

    from packaging import tags
    from packaging.requirements import Requirement

    (own,) = distributions(path=[str(folder)])
    built = [line[5:] for line in (own.read_text("WHEEL") or "").splitlines() if line.startswith("Tag: ")]
    if not {tag for text in built for tag in tags.parse_tag(text)} & set(tags.sys_tags()):
        raise ChangeError(f"{key}: the wheel is for {', '.join(built)}; one for {next(tags.sys_tags())} is needed")
    unmet = []
    for needed in map(Requirement, own.requires or ()):
        if needed.marker and not needed.marker.evaluate({"extra": ""}):
            continue
        found = next(iter(distributions(name=needed.name, path=list(map(str, path)))), None)
        if found is None and python.lacks(needed.name):
            yield f"{key} requires {needed.name}, which the nodes lack; if it is used, add it to packages or code"
        elif found and not needed.specifier.contains(found.version, prereleases=True):
            unmet.append(f"{needed.name}{needed.specifier} (the nodes have {found.version})")
    if unmet:
        advice = f"add wheels to code, or use the branch stable/{python.release}, or set a newer release"
        raise ChangeError(f"{key} requires {', '.join(unmet)}; {advice}")
