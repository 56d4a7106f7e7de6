"""Reads and checks the user's code, files, scripts and packages that a stack file names, and packs them as bundles."""

from __future__ import annotations

import os
import re
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import asdict, replace
from pathlib import Path

from halab.components.model.topology import Topology
from halab.components.own import review
from halab.components.own.paths import Written
from halab.components.own.programs import PROJECTS
from halab.components.own.steps import RECIPE
from halab.components.plan import plan
from halab.components.variant import RoleSpec
from halab.components.variant.code import IMPORTED, Code, git_source
from halab.components.variant.extension import base_of
from halab.components.variant.own import Bundle, Contents
from halab.components.variant.problems import shown
from halab.errors import RefusedError
from halab.image import locks
from halab.overlay import bundles, installed, libraries, wheels
from halab.overlay.bundles import Entry, InputError
from halab.overlay.repositories import Repository

#: In a bundle of packages: the file with the names to download.
NAMES = "names"
#: A node names the copy of a file after its whole path.
_LONGEST_PATH = 250


def read(
    topology: Topology,
    project: Path,
    roles: tuple[str, ...],
    deployed: tuple[Bundle, ...] = (),
    fetching: Callable[[str], None] | None = None,
) -> Contents:
    """Pack everything, and return the bundles' digests. Raises RefusedError.

    `roles` are those that have had changes before. They keep their steps, which undo what is no longer wanted.
    `deployed` are the cloud's bundles, whose commits and libraries it keeps. With `fetching`, each git ref is fetched
    anew, and that function gets the lines for the user.
    """
    if refusals := review.refusals(topology):
        raise RefusedError("\n".join(refusals))
    base = base_of(project)
    role_bundles = [bundle for spec in topology.stack.roles for bundle in _of_role(topology, spec, base)]
    bare_code = list(_code(topology, base, deployed, fetching))
    code = libraries.added(topology, bare_code, deployed, fetching or _say_nothing)
    contents = Contents(tuple(sorted([*role_bundles, *code], key=lambda bundle: bundle.key)), roles)
    steps = plan(replace(topology, stack=replace(topology.stack, contents=contents))).steps
    changed = {str(topology.node(step.node).role) for step in steps if step.recipe is RECIPE}
    return replace(contents, roles=tuple(sorted(changed)))


def lock_digest(value: str, project: Path) -> str:
    """That of the lock which the key `release_lock` names. Raises RefusedError."""
    with _named("release_lock", value, base_of(project)) as path:
        try:
            return locks.take(path)
        except ValueError as error:
            raise InputError(str(error)) from None


@contextmanager
def _named(key: str, value: str, base: Path) -> Iterator[Path]:
    """Yields the path that the stack file's `key` names. An error in the block becomes a refusal that quotes both."""
    try:
        yield Path(os.path.normpath(base / os.path.expanduser(value)))
    except InputError as error:
        raise RefusedError(f"{key}: {shown(value, 200)}: {error}") from None
    except OSError as error:
        seen = f"{error.filename}: {error.strerror}"
        raise RefusedError(f"{key}: {shown(value, 200)}: {seen}; a relative path starts at {base}") from None


def _say_nothing(line: str) -> None:
    pass


def _code(
    topology: Topology, base: Path, deployed: tuple[Bundle, ...], fetching: Callable[[str], None] | None
) -> Iterator[Bundle]:
    running = {service.partition("-")[0] for spec in topology.stack.roles for service in spec.services}
    for value in topology.stack.code:
        with _named("code", value, base) as path:
            if value.startswith(IMPORTED):
                raise InputError(f"halab builds no code from an import; if you trust it, delete {IMPORTED!r} before it")
            if git_source(value) is None:
                wheels.check(path)
    commits = {bundle.source: bundle.commit for bundle in deployed if isinstance(bundle, Code)}
    given: dict[str, str] = {}
    for value in topology.stack.code:
        with _named("code", value, base) as path:
            if source := git_source(value):
                repository = Repository(source)
                commit = _commit(value, repository, commits.get(value) or repository.last_commit(), fetching)
                bundle: Bundle = Code(**asdict(wheels.of_commit(repository, commit)), source=value, commit=commit)
            else:
                bundle = wheels.bundle(path)
            name = installed.project_of(bundle.key.removeprefix("code."))
            if name in PROJECTS - running:
                raise InputError(f"no role runs {name}")
            if given.setdefault(name, value) != value:
                raise InputError(f"{shown(given[name], 200)} is {name} too; only one version can run")
        yield replace(bundle, key=f"code.{name}")


def _commit(value: str, repository: Repository, known: str, fetching: Callable[[str], None] | None) -> str:
    """The commit to run for that value of `code`. `known` is the one that it stood for until now, or ""."""
    if fetching is None:
        return known or repository.fetch()
    if not known:
        fetching(f"code: fetching {value}")
    try:
        commit = repository.fetch()
    except InputError as error:
        if not known:
            raise
        fetching(f"code: {value} stays at {known[:12]}, because it cannot be fetched: {error}")
        return known
    if known and commit != known:
        fetching(f"code: {value} has moved from {known[:12]} to {commit[:12]}")
    return commit


def _of_role(topology: Topology, spec: RoleSpec, base: Path) -> Iterator[Bundle]:
    of_extensions = [name for service in spec.services if not service.is_built_in for name in service.facts.packages]
    if spec.packages or of_extensions:
        key = f"roles.{spec.role}.packages"
        files = [value for value in spec.packages if value.endswith(".deb")]
        names = [value for value in (*of_extensions, *spec.packages) if value not in files]
        entries = {NAMES: Entry(" ".join(names).encode())}
        for index, value in enumerate(files):
            with _named(key, value, base) as path:
                content = bundles.content(path)
                if not content.startswith(b"!<arch>\ndebian-binary"):
                    raise InputError("a Debian package is needed")
            entries[f"{index}.deb"] = Entry(content)
        yield Bundle(key, bundles.pack(entries))
    if spec.files:
        key = f"roles.{spec.role}.files"
        with _named(key, spec.files, base) as path:
            entries = bundles.read(path, bundles.walk(path, (".git", ".DS_Store")))
            _check_tree(topology, spec, [f"/{name}" for name in entries])
        yield Bundle(key, bundles.pack(entries))
    if spec.script:
        key = f"roles.{spec.role}.script"
        with _named(key, spec.script, base) as path:
            script = _script(bundles.content(path))
        yield Bundle(key, bundles.pack({"script": Entry(script, 0o755)}))


def _check_tree(topology: Topology, spec: RoleSpec, paths: list[str]) -> None:
    written = Written.on(topology, spec.role)
    for path in paths:
        if path in written:
            raise InputError(f"halab writes {path} itself; {written.advice(path)}")
        if re.match("/(dev|proc|run|sys|tmp)/", path):
            raise InputError(f"{shown(path, 200)} would not outlast a reboot; write it in the role's script")
        if not path.isprintable() or len(os.fsencode(path)) > _LONGEST_PATH:
            raise InputError(f"{shown(path)}: a path of at most {_LONGEST_PATH} printable characters is needed")


def _script(content: bytes) -> bytes:
    """The script without the BOM and line ends of Windows. If it has no #! line, it gets one for `bash -e`."""
    if b"\0" in content:
        raise InputError("a text in UTF-8 is needed")
    text = content.removeprefix(b"\xef\xbb\xbf").replace(b"\r\n", b"\n")
    return text if text.startswith(b"#!") else b"#!/bin/bash -e\n" + text
