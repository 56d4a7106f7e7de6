"""Turns a checkout, a commit or a wheel into a bundle of code.

Nodes have no pip, so the host builds, in a copy of the checkout.
"""

from __future__ import annotations

import io
import json
import os
import re
import sys
import tempfile
import zipfile
import zlib
from dataclasses import astuple
from pathlib import Path

from packaging.metadata import RawMetadata, parse_email

from halab import children
from halab.components.variant.own import Bundle
from halab.overlay import bundles
from halab.overlay.bundles import Entries, Entry, InputError
from halab.overlay.repositories import NEAREST_TAG, Repository

_SKIPPED = frozenset({".git", ".tox", ".venv", "venv", ".eggs", ".stestr", "__pycache__", "node_modules"})
_GENERATED = re.compile(r"(build|dist|\.\w+_cache)/|.*\.egg-info/|.*(\.pyc|\.sw[op]|~)$")
_MIGRATION = re.compile(r"(?!.*/tests/).*(migrat|alembic)[^/]*/")
METADATA = re.compile(r"([^/-]+)-[^/]+\.dist-info/METADATA")
_PROJECT_FILES = ("pyproject.toml", "setup.py")
_BUILD_TIMEOUT = 900


def check(path: Path) -> None:
    """Raises InputError or OSError unless the path is a wheel or a Python project. It builds nothing."""
    path.stat()
    if not (path.suffix == ".whl" or any((path / name).is_file() for name in _PROJECT_FILES)):
        raise InputError("a .whl file, or a folder with pyproject.toml or setup.py, is needed")


def bundle(path: Path) -> Bundle:
    """The bundle of a wheel or a checkout, from the cache if that is unchanged. Raises InputError or OSError."""
    if path.is_dir():
        source = _source(path)
        digest = bundles.digest(source)
        return stored(digest) or _pack(_built(path.name, source, _tag(path)), digest)
    wheel = bundles.content(path)
    digest = bundles.digest({"": Entry(wheel)})
    return stored(digest) or _pack(_unzipped(wheel), digest)


def of_commit(repository: Repository, commit: str) -> Bundle:
    """The bundle of a commit, which is built only once. Raises InputError or OSError."""
    digest = commit[:24]
    if known := stored(digest):
        return known
    source = repository.files(commit)
    if source.keys().isdisjoint(_PROJECT_FILES):
        raise InputError(f"the commit {commit[:12]} has neither pyproject.toml nor setup.py")
    return _pack(_built(commit[:12], source, repository.tag(commit)), digest)


def stored(digest: str) -> Bundle | None:
    """The bundle of code with that digest, if the cache has it."""
    if not (bundles.cached(digest) and bundles.cached(f"{digest}.json")):
        return None
    return Bundle(*json.loads(bundles.path(f"{digest}.json").read_text()))


def metadata(code: Bundle) -> RawMetadata:
    """The name, version and requirements of the wheel in the bundle."""
    name = f"{code.digest}.metadata"
    if not bundles.cached(name):
        files = bundles.unpacked(code.digest)
        bundles.store(name, next(content for path, content in files.items() if METADATA.fullmatch(path)))
    return parse_email(bundles.path(name).read_bytes())[0]


def _pack(entries: Entries, digest: str) -> Bundle:
    """Store a wheel's files under that digest."""
    names = [match[1] for match in map(METADATA.fullmatch, entries) if match]
    if len(names) != 1:
        raise InputError("a wheel with exactly one .dist-info/METADATA is needed")
    migrations = bundles.digest({name: entry for name, entry in entries.items() if _MIGRATION.match(name)})
    packed = Bundle(f"code.{re.sub(r'[^a-z0-9]+', '-', names[0].lower())}", bundles.pack(entries, digest), migrations)
    bundles.store(f"{digest}.json", json.dumps(astuple(packed)).encode())
    return packed


def _source(folder: Path) -> Entries:
    """The checkout's files, including new and uncommitted ones, but not those that git ignores."""
    asked = ("ls-files", "-z", "--cached", "--others", "--exclude-standard")
    if (folder / ".git").exists() and not (listed := children.git(folder, *asked)).returncode:
        names = iter([name for name in listed.stdout.split("\0") if os.path.isfile(f"{folder}/{name}")])
    else:
        names = bundles.walk(folder, _SKIPPED)
    return bundles.read(folder, (name for name in names if not _GENERATED.match(name)))


def _unzipped(wheel: bytes) -> dict[str, Entry]:
    """The files that belong on Python's path. A wheel's scripts and data files are left out."""
    try:
        with zipfile.ZipFile(io.BytesIO(wheel)) as archive:
            members = {re.sub(r"^[^/]+\.data/(pure|plat)lib/", "", info.filename): info for info in archive.infolist()}
            if any(name.startswith("/") or ".." in name.split("/") for name in members):
                raise InputError("a path in the wheel leads out of its folder")
            if sum(info.file_size for info in members.values()) > bundles.MOST_MIB << 20:
                raise InputError(f"at most {bundles.MOST_MIB} MiB are allowed")
            return {
                name: Entry(archive.read(info), 0o755 if info.external_attr >> 16 & 0o100 else 0o644)
                for name, info in members.items()
                if not info.is_dir() and not re.match(r"[^/]+\.data/", name)
            }
    except (zipfile.BadZipFile, zlib.error) as error:
        raise InputError(f"an intact wheel is needed ({error})") from None


def _built(label: str, source: Entries, tag: str) -> Entries:
    """The files of the source's wheel. `label` names the log of a failed build, and `tag` is the nearest version tag.

    Most source files go into a wheel unchanged. If only such files were edited, the last wheel is reused with their new
    content, which saves a build.
    """
    # The cache has the list of those files under this name, which changes when a file is added or deleted.
    list_name = "build-" + bundles.digest({name: Entry(b"") for name in source})

    def wheel_name(copied: dict[str, str]) -> str:
        """Depends on the content of all files except the `copied` ones."""
        return "wheel-" + bundles.digest({name: Entry(b"") if name in copied else source[name] for name in source})

    copied = json.loads(bundles.path(list_name).read_text()) if bundles.cached(list_name) else {}
    if not bundles.cached(wheel_name(copied)):
        wheel = _build(label, source, tag)
        entries = _unzipped(wheel)
        places = {name: name.removeprefix("src/") for name in source}
        copied = {name: place for name, place in places.items() if entries.get(place) == source[name]}
        bundles.store(wheel_name(copied), wheel)
        bundles.store(list_name, json.dumps(copied).encode())
    last_build = _unzipped(bundles.path(wheel_name(copied)).read_bytes())
    return last_build | {place: source[name] for name, place in copied.items()}


def _tag(checkout: Path) -> str:
    if not (checkout / ".git").exists():
        return ""
    return children.git(checkout, *NEAREST_TAG).stdout.strip()


def _version(source: Entries, tag: str) -> str:
    """The version to give the wheel. pbr and setuptools-scm cannot find it out, because the copy has no git history."""
    stated = re.search(rb"^Version: (\S+)", source.get("PKG-INFO", Entry(b"")).content, re.MULTILINE)
    # Without either, a version that satisfies every requirement.
    return os.environ.get("PBR_VERSION") or tag or (stated[1].decode() if stated else "999.0.0")


def _build(label: str, source: Entries, tag: str) -> bytes:
    with tempfile.TemporaryDirectory() as scratch:
        copy = Path(scratch, "source")
        out = Path(scratch, "out")
        # Without git, pbr would leave out the files that are not modules, such as migrations.
        manifest = Entry(b"global-include *\n" + source.get("MANIFEST.in", Entry(b"")).content)
        for name, entry in {**source, "MANIFEST.in": manifest}.items():
            file = copy / name
            file.parent.mkdir(parents=True, exist_ok=True)
            if entry.is_link:
                file.symlink_to(os.fsdecode(entry.content))
            else:
                file.write_bytes(entry.content)
                file.chmod(entry.mode)
        version = _version(source, tag)
        variables = children.environment(PBR_VERSION=version, SETUPTOOLS_SCM_PRETEND_VERSION=version)
        pip = ("-m", "pip", "wheel", "--no-deps", "--use-pep517", "--ignore-requires-python")
        build = children.ask(["timeout", str(_BUILD_TIMEOUT), sys.executable, *pip, "-w", out, copy], env=variables)
        if build.returncode:
            log = f"build-{label}.log"
            bundles.store(log, (build.stdout + build.stderr).encode())
            raise InputError(
                f"pip could not build a wheel of it (exit code {build.returncode}); see {bundles.path(log)}"
            )
        return next(out.glob("*.whl")).read_bytes()
