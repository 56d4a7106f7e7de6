"""Finds the configuration files in a folder, and reads them as people save them."""

from __future__ import annotations

import codecs
import os
import re
import textwrap
import unicodedata
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path, PurePosixPath

from halab import debug
from halab.admission.native.option import Source
from halab.components.variant.own import OPENSTACK
from halab.components.variant.problems import shown
from halab.errors import RefusedError

#: Bytes of one file, and of all. nova.conf with all of its comments has a quarter of the first.
LARGEST, LARGEST_IN_ALL = 1 << 20, 8 << 20
#: Files and folders, whether they are read or not.
MOST_ENTRIES = 10_000
_PROJECTS = "keystone|glance|placement|nova|neutron|cinder|heat|gnocchi|ceilometer|aodh|octavia|trove|barbican"
#: By a pattern for the end of a path, the key below `settings`. The first that matches counts.
_SERVICES = (
    (r"(?!openssl)[^/]+\.cnf", "galera"),
    (r"rabbitmq\.conf(ig)?|advanced\.config|rabbitmq/conf\.d/[^/]+\.conf", "rabbitmq"),
    (r"haproxy[^/]*\.cfg|haproxy[^/]*/([^/]+/)?[^/]+\.cfg|haproxy/conf\.d/[^/.]+", "haproxy"),
    (r"corosync\.conf", "corosync"),
    (r"keepalived\.conf", "keepalived"),
    (r"(global|database|messaging)\.conf", OPENSTACK),
    (r"(nova-compute|cinder-volume)\.conf(\.d/[^/]+\.conf)?", r"\2"),
    (rf"({_PROJECTS})(-(api|server|engine|conductor|scheduler))?\.conf(\.d/[^/]+\.conf)?", r"\2"),
)
#: kolla-ansible gives a file in such a place to one host only.
_OF_ONE_HOST = re.compile(rf"(^|/)({_PROJECTS})/(?!(etc|\2[^/]*)/)[^/]+/\2[^/]*\.conf$")
_TEMPLATE = re.compile(r"\{\{[-+]?\s*[A-Za-z_('\"].*?\}\}|\{\{ |\{%.*?%\}|^\s*(\{[%#]|<%)|<%.*?%>")
_INVISIBLE = str.maketrans("", "", "\u200b\ufeff\x1a")
KNOWN = "my.cnf, rabbitmq.conf, haproxy.cfg, corosync.conf, keepalived.conf, or one like keystone.conf"


@dataclass(frozen=True, slots=True)
class Folder:
    """`sources` are in the order in which their programs read them. `unread` says why of every other file."""

    sources: tuple[Source, ...]
    unread: dict[str, str]


def read(folder: Path) -> Folder:
    """`folder` may also be one file. Raises RefusedError."""
    try:
        root, paths = (folder.parent, [folder]) if folder.is_file() else (folder, list(_walk(folder)))
        names = {path: path.relative_to(root).as_posix() for path in paths}
        unread = {name: why for path, name in names.items() if (why := _why_unread(root, path, name))}
        wanted = sorted((path for path in paths if names[path] not in unread), key=lambda path: _order(names[path]))
        _require_small(folder, {names[path]: path.stat().st_size for path in wanted})
        sources = tuple(Source(names[path], _service(path), _text(path, names[path])) for path in wanted)
    except OSError as error:
        raise RefusedError(f"--config: {shown(str(error.filename or folder), 200)}: {error.strerror}") from None
    if not sources:
        raise RefusedError(f"--config: {shown(str(folder), 200)}: a folder with one of these files is needed: {KNOWN}")
    if templates := [str(refusal) for source in sources if (refusal := _unrendered(source))]:
        raise RefusedError("\n".join(templates))
    return Folder(sources, unread)


def _walk(folder: Path) -> Iterator[Path]:
    def fail(error: OSError) -> None:
        raise error

    entries = 0
    for parent, folders, files in os.walk(folder, onerror=fail):
        folders[:] = [name for name in folders if not name.startswith(".") and name != "__MACOSX"]
        entries += len(folders) + len(files)
        if entries > MOST_ENTRIES:
            raise RefusedError(
                f"--config: {shown(str(folder), 200)}: a folder of at most {MOST_ENTRIES} entries is needed"
            )
        links = (name for name in folders if Path(parent, name).is_symlink())
        yield from (Path(parent, name) for name in (*files, *links) if not name.startswith("._"))


def _service(path: Path) -> str:
    """The endings of a template and of a Windows editor do not hide a file."""
    name = re.sub(r"\.(j2|erb|txt)$", "", path.absolute().as_posix().lower())
    for pattern, service in _SERVICES:
        if match := re.search(rf"/({pattern})$", name):
            return match.expand(service)
    return ""


def _why_unread(root: Path, path: Path, name: str) -> str:
    # A copy of /etc has links such as my.cnf, which here would lead to this host's own file.
    if path.is_symlink() and (path.is_dir() or not path.resolve().is_relative_to(root.resolve())):
        return "a link to a folder, or out of this folder"
    if not _service(path) or not path.is_file():
        return "not one of the files that halab reads"
    return "it applies to one host" if _OF_ONE_HOST.search(name) else ""


def _order(name: str) -> tuple[bool, int, str]:
    """Later options outrank earlier ones: a main file comes before those of a folder like conf.d."""
    path = PurePosixPath(name)
    return any(part.endswith(".d") for part in path.parts[:-1]), len(path.parts), name


def _require_small(folder: Path, sizes: dict[str, int]) -> None:
    for name, size in sizes.items():
        if size > LARGEST:
            raise RefusedError(
                f"--config: {shown(name, 200)}: {size} bytes: a file may have at most {LARGEST >> 20} MiB"
            )
    if (total := sum(sizes.values())) > LARGEST_IN_ALL:
        rule = f"the configuration files may have at most {LARGEST_IN_ALL >> 20} MiB together"
        raise RefusedError(f"--config: {shown(str(folder), 200)}: {total} bytes: {rule}")


def _text(path: Path, name: str) -> str:
    data = path.read_bytes()
    is_wide = data.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE))
    try:
        text = data.decode("utf-16" if is_wide else "utf-8-sig")
    except UnicodeDecodeError:
        debug.handled()
        text = data.decode("cp1252", errors="replace")  # Only comments and secrets have such characters.
    if "\0" in text:
        raise RefusedError(f"--config: {shown(name, 200)}: it is no text; save it as UTF-8")
    plain = unicodedata.normalize("NFKC", text).translate(_INVISIBLE)
    return textwrap.dedent(re.sub(r"\r{0,2}\n|\r", "\n", plain))


def _unrendered(source: Source) -> RefusedError | None:
    for number, line in source.lines(comments="#;%"):
        if _TEMPLATE.search(line[:1000]):
            return source.refusal(number, "an unrendered template; write the value there, or take the file from a node")
    return None
