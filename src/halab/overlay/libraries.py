"""Chooses and downloads the libraries that the user's code requires beyond those of the nodes.

They go into the code's bundle, where components/own/halab_libraries.py finds them. Choices and downloads are cached,
so only the first time needs the index.
"""

from __future__ import annotations

import hashlib
import json
import re
import sys
import tempfile
from collections.abc import Callable, Iterable, Sequence
from dataclasses import asdict, astuple, dataclass, replace
from pathlib import Path

from packaging.requirements import InvalidRequirement, Requirement
from packaging.utils import canonicalize_name
from packaging.version import Version

from halab import children
from halab.components.model.topology import Topology
from halab.components.own.programs import programs, projects_of
from halab.components.plan import plan
from halab.components.variant.code import PYTHON, Code, Library
from halab.components.variant.own import Bundle
from halab.components.variant.problems import shown
from halab.components.variant.releases import CORE, NOT_LOCKED, Build, split_image
from halab.errors import RefusedError
from halab.image import locks
from halab.overlay import bundles, installed, resolver, wheels
from halab.overlay.bundles import Entry, InputError

#: A release's environment has Debian's builds of these, which must match the node's own libraries.
_BINDINGS = ("libvirt-python", "mysqlclient", "rados", "rbd")
#: pip, unlike uv, does not derive the older platforms from the newest.
_PLATFORMS = (*(f"manylinux_2_{minor}_x86_64" for minor in range(locks.GLIBC, 4, -1)), "manylinux2014_x86_64")


@dataclass(frozen=True, slots=True)
class _Problem:
    """What one bundle of code requires of the Python that runs it."""

    #: The release whose environment runs the code. Without a lock, Debian's Python does.
    build: Build
    #: For Debian's Python: the images of the nodes that run the code.
    images: tuple[str, ...]
    wanted: tuple[Requirement, ...]
    #: The packages that are never taken from the index: the user's own, and what Debian has to bring.
    provided: frozenset[str]
    #: Whether the code is a library, so that every service gets what it requires.
    is_shared: bool

    @property
    def digest(self) -> str:
        wanted = map(str, self.wanted)
        return _digest(self.build.name, *self.images, *wanted, "", *sorted(self.provided), str(self.is_shared))


def added(
    topology: Topology, code: Sequence[Bundle], deployed: Sequence[Bundle], say: Callable[[str], None]
) -> list[Bundle]:
    """The bundles of `code`, each with the libraries that it requires. Raises RefusedError.

    The `deployed` libraries stay as long as the requirements and the release do, whatever the index has by now.
    """
    chosen = {bundle.chosen_for: bundle.libraries for bundle in deployed if isinstance(bundle, Code)}
    completed = []
    for bundle in code:
        try:
            problem = _problem(topology, bundle, code)
            libraries = chosen.get(problem.digest) or _resolved(problem, say)
            completed.append(_with_libraries(bundle, problem, libraries, say))
        except InputError as error:
            subject = f"the requirements of {_name(bundle)} cannot be met on release {topology.stack.release}"
            raise RefusedError(f"code: {subject}: {error}") from None
    return completed


def _name(code: Bundle) -> str:
    return code.key.removeprefix("code.")


def _problem(topology: Topology, bundle: Bundle, code: Sequence[Bundle]) -> _Problem:
    """The requirements of the user's libraries count for all `code`, since any of it may import them."""
    stack = topology.stack
    name = _name(bundle)
    projects = projects_of(stack)
    is_shared = name not in projects
    own_names = [wheels.metadata(other).get("name", "") for other in code]
    together = [other for other in code if other == bundle or _name(other) not in projects]
    if stack.build.lock and (is_shared or name in CORE):
        provided = _normalized([*own_names, *NOT_LOCKED, *_BINDINGS])
        return _Problem(stack.build, (), _requirements(together, provided), provided, is_shared)
    packages = [package for spec in stack.roles for package in spec.packages]
    from_debian = [match[1] for package in packages if (match := re.fullmatch(r"python3-([\w.-]+)(?<!\.deb)", package))]
    provided = _normalized([*own_names, *from_debian])
    wanted = _requirements(together, provided)
    images = _images(topology, projects if is_shared else frozenset({name})) if wanted else ()
    return _Problem(Build(), images, wanted, provided, is_shared)


def _normalized(names: Iterable[str]) -> frozenset[str]:
    return frozenset(canonicalize_name(name) for name in names if name)


def _images(topology: Topology, projects: frozenset[str]) -> tuple[str, ...]:
    """The images of the nodes that run any of these projects."""
    steps = plan(topology).by_name
    images = set()
    for node in topology.nodes:
        if node.ordinal == 1 and any(program.project in projects for program in programs(topology, steps, node)):
            images.add(split_image(node.image)[0])
    return tuple(sorted(images))


def _requirements(code: Iterable[Bundle], provided: frozenset[str]) -> tuple[Requirement, ...]:
    """What the code requires on a node, apart from the `provided` packages. Raises InputError."""
    lines = {line for bundle in code for line in wheels.metadata(bundle).get("requires_dist", ())}
    requirements = []
    for line in sorted(lines):
        try:
            requirement = Requirement(line)
        except InvalidRequirement:
            raise InputError(f"{shown(line)} is no valid requirement") from None
        if not resolver.applies(requirement) or canonicalize_name(requirement.name) in provided:
            continue
        if requirement.url:
            raise InputError(f"{requirement.name} is required by a URL; list that library in code too")
        requirements.append(requirement)
    return tuple(requirements)


def _resolved(problem: _Problem, say: Callable[[str], None]) -> tuple[Library, ...]:
    """The libraries that solve the problem on all of its nodes. Raises InputError."""
    if not problem.wanted:
        return ()
    folders = [installed.debian_library(image, say) for image in problem.images]
    name = f"libraries-{_digest(problem.digest, *map(str, folders))}"
    if not bundles.cached(name):
        pythons = [installed.of_lock(problem.build)] if problem.build.lock else map(installed.of_debian, folders)
        libraries = []
        for python in pythons:
            affected = python if problem.is_shared else replace(python, guarded=frozenset())
            for library, version in resolver.moves(affected, problem.wanted, problem.provided).items():
                libraries.append(Library(library, version, python.versions.get(library, "")))
        # Where two images need different versions of a library, both get the newer.
        libraries.sort(key=lambda library: (library.name, Version(library.version)))
        newest = {library.name: astuple(library) for library in libraries}
        bundles.store(name, json.dumps(list(newest.values())).encode())
    return tuple(Library(*row) for row in json.loads(bundles.path(name).read_text()))


def _with_libraries(
    bundle: Bundle, problem: _Problem, libraries: tuple[Library, ...], say: Callable[[str], None]
) -> Bundle:
    if not libraries:
        return bundle
    folder = "all.libraries" if problem.is_shared else f"{_name(bundle)}.libraries"
    digest = _digest(bundle.digest, folder, *(f"{library.name}=={library.version}" for library in libraries))
    if not bundles.cached(digest):
        entries = bundles.regular_files(bundle.digest)
        metadata = next(filter(wheels.METADATA.fullmatch, entries))
        entries[metadata] = Entry(_without(entries[metadata].content, {library.name for library in libraries}))
        for library in libraries:
            files = bundles.regular_files(_downloaded(library, say))
            entries |= {f"{folder}/{path}": entry for path, entry in files.items()}
        bundles.pack(entries, digest)
    return replace(Code(**asdict(bundle)), digest=digest, libraries=libraries, chosen_for=problem.digest)


def _without(metadata: bytes, names: set[str]) -> bytes:
    """The metadata without the requirements of these libraries, which a node would check against its own versions."""
    kept = []
    for line in metadata.splitlines(keepends=True):
        match = re.match(rb"Requires-Dist: *([\w.-]+)", line)
        if match is None or canonicalize_name(match[1].decode()) not in names:
            kept.append(line)
    return b"".join(kept)


def _downloaded(library: Library, say: Callable[[str], None]) -> str:
    """The digest of the bundle with the library's wheel for the nodes. Raises InputError."""
    pin = f"{library.name}=={library.version}"
    name = f"library-{_digest(pin, PYTHON)}"
    if bundles.cached(name) and (known := wheels.stored(bundles.path(name).read_text())):
        return known.digest
    say(f"code: downloading {library.name} {library.version}")
    with tempfile.TemporaryDirectory() as scratch:
        command = [sys.executable, "-m", "pip", "download", "--no-deps", "--only-binary=:all:", "--dest", scratch]
        command += [f"--python-version={PYTHON}", *(f"--platform={platform}" for platform in _PLATFORMS)]
        reply = children.ask([*command, pin])
        if reply.returncode:
            log = f"download-{library.name}.log"
            bundles.store(log, (reply.stdout + reply.stderr).encode())
            raise InputError(f"pip could not download {pin} (exit code {reply.returncode}); see {bundles.path(log)}")
        digest = wheels.bundle(next(Path(scratch).glob("*.whl"))).digest
    bundles.store(name, digest.encode())
    return digest


def _digest(*texts: str) -> str:
    return hashlib.sha256("\n".join(texts).encode()).hexdigest()[:24]
