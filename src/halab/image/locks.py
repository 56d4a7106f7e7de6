"""The locks from which releases are installed: reading a user's own, finding one by its digest, and renewing one."""

from __future__ import annotations

import re
import tempfile
from pathlib import Path

from halab import children
from halab.components.variant import releases
from halab.components.variant.code import PYTHON
from halab.components.variant.problems import shown
from halab.components.variant.releases import Build, Release
from halab.errors import HalabError, RefusedError
from halab.host.files import write_text
from halab.image import index
from halab.project import cache_root

#: The minor version of the newest glibc whose wheels the nodes get.
GLIBC = 39
#: Tells uv what the nodes are.
FOR_NODES = ("--python-version", PYTHON, "--python-platform", f"x86_64-manylinux_2_{GLIBC}", "--only-binary", ":all:")
_ENTRY = re.compile(r"([A-Za-z0-9][\w.-]*)(\[[\w,.-]+\])?==[\w.!+]+( ?;[^@]+?)?( --hash=sha256:[0-9a-f]{64})+")
_MOST_BYTES = 4 << 20
_HEAD = "# OpenStack {name} for the nodes. ./halab release lock {name} writes this file.\n"


def path(build: Build) -> Path:
    """The file with the build's lock."""
    if build == releases.shipped(build.release):
        return releases.RELEASES[build.release].lock
    return cache_root() / "locks" / build.lock


def take(file: Path) -> str:
    """Check a user's lock, keep a copy in the cache, and return its digest. Raises ValueError or OSError."""
    text = _text(file)
    _check(releases.requirements(text))
    digest = releases.lock_digest(text)
    copy = cache_root() / "locks" / digest
    if not copy.exists():
        write_text(copy, "\n".join(releases.requirements(text)) + "\n")
    return digest


def _text(file: Path) -> str:
    size = file.stat().st_size
    if not file.is_file() or size > _MOST_BYTES:
        raise ValueError(f"a file of at most {_MOST_BYTES >> 20} MiB is needed")
    try:
        return file.read_text(encoding="utf-8-sig")
    except UnicodeDecodeError:
        raise ValueError("a text in UTF-8 is needed") from None


def _check(entries: list[str]) -> None:
    names = set()
    for entry in entries:
        match = _ENTRY.fullmatch(entry)
        if match is None:
            raise ValueError(f"{shown(entry)}: NAME==VERSION with --hash=sha256:… is needed for each wheel")
        names.add(re.sub(r"[_.]", "-", match[1].lower()))
    if missing := [wheel for wheel in releases.CORE.values() if wheel not in names]:
        raise ValueError(f"it lacks {', '.join(missing)}; a lock has all six projects and their libraries")


def for_install(build: Build) -> dict[str, str]:
    """What images/layer-release.sh is told. Raises RefusedError for a lock that this host does not have."""
    if not path(build).exists():
        raise RefusedError(
            f"release {build.name}: this host lacks that lock; name it by release_lock, or rebuild the cloud"
        )
    return {**index.environment(), "UV": uv(), "FOR_NODES": " ".join(FOR_NODES), "LOCK": str(path(build))}


def uv() -> str:
    """The program that resolves and installs wheels."""
    from uv import find_uv_bin

    return find_uv_bin()


def resolve(release: Release, pins: tuple[str, ...] = ()) -> str:
    """A lock with today's newest versions of the release's projects. Raises HalabError.

    `pins` are requirements such as oslo.messaging==18.1.0, which hold whatever their date is.
    """
    projects = {releases.CORE[project]: f"=={major}.*" for project, major in release.majors.items()}
    pinned = {re.sub(r"[_.]", "-", re.split(r"[^\w.-]", pin)[0].lower()): pin for pin in pins}
    wanted = {wheel: f"{wheel}{versions}" for wheel, versions in projects.items()} | pinned
    with tempfile.TemporaryDirectory() as scratch:
        asked = Path(scratch, "asked")
        left_out = Path(scratch, "left-out")
        asked.write_text("\n".join([*wanted.values(), *release.undeclared, *releases.ALSO_LOCKED]))
        left_out.write_text("\n".join(releases.NOT_LOCKED))
        command = [uv(), "pip", "compile", "--quiet", "--no-header", "--no-annotate", "--generate-hashes", *FOR_NODES]
        command += ["--excludes", str(left_out), "--exclude-newer", f"{release.libraries_of}T23:59:59Z"]
        command += ["--no-python-downloads"]
        command += [f"--exclude-newer-package={name}=false" for name in wanted]
        reply = children.ask([*command, asked], env=children.environment(**index.environment()), cwd=scratch)
    if reply.returncode:
        raise HalabError(f"no lock for {release.name} was written: {' '.join(reply.stderr.split())}")
    return _HEAD.format(name=release.name) + reply.stdout


def versions(lock: str) -> dict[str, str]:
    """The version of each wheel in a lock's text."""
    return dict(re.findall(r"(?m)^([A-Za-z0-9][\w.-]*)(?:\[[\w,.-]+\])?==([\w.!+]+)", lock))
