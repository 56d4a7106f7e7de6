"""Finds the configuration files in a folder, and reads them as people save them."""

from __future__ import annotations

import codecs
import os
import re
import stat
import textwrap
import unicodedata
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path, PurePosixPath

from halab import debug
from halab.admission.native import places
from halab.admission.native.formats import why_not_its_own
from halab.admission.native.source import TEMPLATE, Source, lines_of
from halab.components.variant.problems import shown
from halab.errors import RefusedError

#: Bytes of one file, and of all. nova.conf with all of its comments has a quarter of the first.
LARGEST, LARGEST_IN_ALL = 1 << 20, 8 << 20
#: Files and folders, whether they are read or not.
MOST_ENTRIES = 10_000
_INVISIBLE = str.maketrans("", "", f"\u200b\ufeff\x1a{TEMPLATE}")
KNOWN = "my.cnf, rabbitmq.conf, haproxy.cfg, corosync.conf, keepalived.conf, or one like keystone.conf"


@dataclass(frozen=True, slots=True)
class Folder:
    """`sources` are in the order of `places.position`. `unread` says why of every other file."""

    sources: tuple[Source, ...]
    unread: dict[str, str]


def read(folder: Path) -> Folder:
    """`folder` may also be one file. Raises RefusedError if nothing in it can be read, or if it is past a limit."""
    unread: dict[str, str] = {}
    try:
        root, names = (folder.parent, [folder.name]) if folder.is_file() else (folder, list(_walk(folder, unread)))
    except OSError as error:
        raise RefusedError(f"--config: {shown(str(folder), 200)}: {error.strerror}") from None
    root = Path(os.path.realpath(root))
    place_by_name = places.of(PurePosixPath(root), names)
    sizes: dict[str, int] = {}
    for name, place in place_by_name.items():
        if why := place.why or _why_unreadable(root / name, within=root if folder.is_dir() else None):
            unread[name] = why
        else:
            sizes[name] = (root / name).stat().st_size
    _require_small(folder, sizes)
    sources = []
    for name in sorted(sizes, key=places.position):
        source = _source(root, name, place_by_name[name])
        if isinstance(source, str):
            unread[name] = source
        else:
            sources.append(source)
    if not sources:
        raise RefusedError(f"--config: {shown(str(folder), 200)}: {_nothing_to_read(unread)}")
    return Folder(tuple(sources), unread)


def _walk(folder: Path, unread: dict[str, str]) -> Iterator[str]:
    """The paths of the files within it. A folder that cannot be listed is added to `unread`."""
    waiting, entries = [""], 0
    while waiting:
        parent = waiting.pop()
        try:
            with os.scandir(folder / parent) as listing:
                for entry in listing:
                    entries += 1
                    _require_few(folder, entries)
                    if entry.is_dir(follow_symlinks=False):
                        is_hidden = entry.name.startswith(".") or entry.name == "__MACOSX"
                        waiting += [] if is_hidden else [f"{parent}{entry.name}/"]
                    elif not entry.name.startswith("._"):
                        yield f"{parent}{entry.name}"
        except OSError as error:
            if not parent:
                raise
            unread[parent] = _in_words(error)


def _why_unreadable(path: Path, within: Path | None) -> str:
    # A copy of /etc has links such as my.cnf, which here would lead to this host's own file.
    if within and not Path(os.path.realpath(path)).is_relative_to(within):
        return "a link out of this folder"
    try:
        return "" if stat.S_ISREG(path.stat().st_mode) else "it is no regular file"
    except OSError as error:
        return _in_words(error)


def _in_words(error: OSError) -> str:
    return (error.strerror or "it cannot be read").lower()


def _require_few(folder: Path, entries: int) -> None:
    if entries > MOST_ENTRIES:
        raise RefusedError(f"--config: {shown(str(folder), 200)}: a folder of at most {MOST_ENTRIES} entries is needed")


def _require_small(folder: Path, sizes: dict[str, int]) -> None:
    for name, size in sizes.items():
        if size > LARGEST:
            raise RefusedError(
                f"--config: {shown(name, 200)}: {size} bytes: a file may have at most {LARGEST >> 20} MiB"
            )
    if (total := sum(sizes.values())) > LARGEST_IN_ALL:
        rule = f"the configuration files may have at most {LARGEST_IN_ALL >> 20} MiB together"
        raise RefusedError(f"--config: {shown(str(folder), 200)}: {total} bytes: {rule}")


def _source(root: Path, name: str, place: places.Place) -> Source | str:
    """The file, or the reason for which it is not read."""
    try:
        text = _text((root / name).read_bytes())
    except OSError as error:
        return _in_words(error)
    if text.count("\0") > len(text) // 4:
        return "it is no text; save it as UTF-8"
    source = Source(name, place.service, lines_of(name, text), place.process)
    return why_not_its_own(source) or source


def _text(data: bytes) -> str:
    if data.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)):
        text = data.decode("utf-16", errors="replace")
    else:
        try:
            text = data.decode("utf-8-sig")
        except UnicodeDecodeError:
            debug.handled()
            # Only comments and secrets have such characters.
            text = data.removeprefix(codecs.BOM_UTF8).decode("cp1252", errors="replace")
    plain = unicodedata.normalize("NFKC", text).translate(_INVISIBLE)
    return textwrap.dedent(re.sub(r"\r{0,2}\n|\r", "\n", plain))


def _nothing_to_read(unread: dict[str, str]) -> str:
    rule = f"a folder with one of these files is needed: {KNOWN}"
    known = (f"{shown(name, 200)} is not read: {why}" for name, why in unread.items() if why != places.UNKNOWN)
    return "; ".join(filter(None, (rule, next(known, ""))))
