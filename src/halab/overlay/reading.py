"""Reads and checks the user's code, files, scripts and packages that a stack file names, and packs them as bundles."""

from __future__ import annotations

import os
import re
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path

from halab.components.model.topology import Topology
from halab.components.own import review
from halab.components.own.paths import Written
from halab.components.own.programs import PROJECTS
from halab.components.own.steps import RECIPE
from halab.components.plan import plan
from halab.components.variant import RoleSpec
from halab.components.variant.extension import base_of as base_of
from halab.components.variant.own import Bundle, Contents
from halab.components.variant.problems import shown
from halab.errors import RefusedError
from halab.image import locks
from halab.overlay import bundles, wheels
from halab.overlay.bundles import Entry, InputError

#: In a bundle of packages: the file with the names to download.
NAMES = "names"
#: A node names the copy of a file after its whole path.
_LONGEST_PATH = 250


def read(topology: Topology, project: Path, roles: tuple[str, ...]) -> Contents:
    """Pack everything, and return the bundles' digests. Raises RefusedError.

    `roles` are those that have had changes before. They keep their steps, which undo what is no longer wanted.
    """
    if refusals := review.refusals(topology):
        raise RefusedError("\n".join(refusals))
    base = base_of(project)
    role_bundles = [bundle for spec in topology.stack.roles for bundle in _of_role(topology, spec, base)]
    contents = Contents(tuple(sorted([*role_bundles, *_code(topology, base)])), roles)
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


def _code(topology: Topology, base: Path) -> Iterator[Bundle]:
    running = {service.partition("-")[0] for spec in topology.stack.roles for service in spec.services}
    for value in topology.stack.code:
        with _named("code", value, base) as path:
            wheels.check(path)
    given: dict[str, str] = {}
    for value in topology.stack.code:
        with _named("code", value, base) as path:
            bundle = wheels.bundle(path)
            name = bundle.key.removeprefix("code.")
            if name in PROJECTS - running:
                raise InputError(f"no role runs {name}")
            if given.setdefault(name, value) != value:
                raise InputError(f"{shown(given[name], 200)} is {name} too; only one version can run")
        yield bundle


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
