"""Finds the fewest changes to a Python's libraries that meet further requirements. uv does the resolving."""

from __future__ import annotations

import re
import subprocess
import sys
import tempfile
import textwrap
import zipfile
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from packaging.requirements import Requirement
from packaging.utils import canonicalize_name
from packaging.version import Version

from halab import children
from halab.components.variant.code import PYTHON
from halab.debug import ignoring
from halab.image import index, locks
from halab.overlay.bundles import InputError

#: The values for requirements' markers on a node, where they can differ from the host's.
_NODE = {
    "python_version": PYTHON,
    "python_full_version": f"{PYTHON}.0",
    "implementation_version": f"{PYTHON}.0",
    "platform_machine": "x86_64",
}
#: The best tag for the nodes. uv takes a wheel with it rather than the index's wheel of the same version.
_BEST_TAG = "cp{0}-cp{0}-manylinux_2_{1}_x86_64".format(PYTHON.replace(".", ""), locks.GLIBC)
_UNSATISFIABLE = 1
_LONGEST_REASON = 600


@dataclass(frozen=True, slots=True)
class Installed:
    """The packages of one Python on the nodes. All names are normalized."""

    versions: Mapping[str, str]
    #: The packages whose requirements have to hold afterwards too, because they will run with the new libraries.
    guarded: frozenset[str]
    #: Those that must keep their versions: the services.
    fixed: frozenset[str]
    #: The requirements of each package, where they are not those that the index lists for its version.
    requirements: Mapping[str, Sequence[str]] = field(default_factory=dict)

    def meets(self, requirement: Requirement) -> bool:
        """Whether it has a fitting version. Extras are not looked at."""
        version = self.versions.get(canonicalize_name(requirement.name))
        return version is not None and requirement.specifier.contains(version, prereleases=True)


def applies(requirement: Requirement) -> bool:
    """Whether the requirement holds on a node when no extra is asked for."""
    return requirement.marker is None or requirement.marker.evaluate({**_NODE, "extra": ""})


def moves(installed: Installed, wanted: Sequence[Requirement], provided: frozenset[str]) -> dict[str, str]:
    """The version of each library that has to be added or replaced. Raises InputError.

    `provided` names the packages that come from elsewhere, in whatever version.
    """
    if all(installed.meets(requirement) and not requirement.extras for requirement in wanted):
        return {}
    unmet = [requirement for requirement in wanted if not installed.meets(requirement)]
    with tempfile.TemporaryDirectory() as scratch:
        uv = _Uv(installed, wanted, provided, Path(scratch))
        held = set(installed.fixed)
        try:
            moved = uv.newest(held)
        except InputError as error:
            asked = unmet or [requirement for requirement in wanted if requirement.extras]
            raise InputError(f"{', '.join(map(str, asked))}: {error}") from None
        # The newest version of one library may move others, where an older version would leave them alone.
        tried: set[str] = {canonicalize_name(requirement.name) for requirement in unmet}
        while followers := sorted(moved.keys() & installed.versions.keys() - tried):
            tried.add(followers[0])
            with ignoring(_ConflictError):
                moved = uv.newest({*held, followers[0]})
                held.add(followers[0])
        return uv.nearest(held, moved)


class _ConflictError(InputError):
    """No choice of versions meets all requirements."""


class _Uv:
    """uv, with the files that describe one problem in the folder `scratch`."""

    def __init__(
        self, installed: Installed, wanted: Sequence[Requirement], provided: frozenset[str], scratch: Path
    ) -> None:
        self._installed = installed
        self._scratch = scratch
        self._wanted = [*map(str, wanted), *sorted(installed.guarded - provided)]
        (scratch / "provided").write_text("\n".join(sorted(provided)))
        (scratch / "installed").mkdir()
        for name, requirements in installed.requirements.items():
            _write_empty_wheel(scratch / "installed", name, installed.versions[name], requirements)
        # The runs share a cache, so only the first waits for the index.
        cache = {"UV_NO_CACHE": "0", "UV_CACHE_DIR": str(scratch / "cache")}
        self._variables = children.environment(**index.environment() | cache)

    def newest(self, held: Iterable[str]) -> dict[str, str]:
        """The moves with the `held` packages at their installed versions, each to the newest version that fits."""
        return self._compile(self._held(held), self._installed.versions, "highest")

    def nearest(self, held: Iterable[str], moved: Mapping[str, str]) -> dict[str, str]:
        """The same moves, but an installed library goes no further up than it has to.

        OpenStack's libraries understate what they need of each other. The further one of them gets ahead of the
        others, the less likely it is to work with them.
        """
        versions = self._installed.versions
        raised = [name for name in moved if name in versions and Version(moved[name]) > Version(versions[name])]
        if not raised:
            return dict(moved)
        preferred = {**versions, **{name: version for name, version in moved.items() if name not in raised}}
        not_lowered = [name for name in versions if name in raised or name not in moved]
        floors = [f"{name}>={Version(versions[name]).public}" for name in not_lowered]
        return self._compile([*self._held(held), *floors], preferred, "lowest-direct", raised)

    def _held(self, names: Iterable[str]) -> list[str]:
        return [f"{name}=={self._installed.versions[name]}" for name in sorted(names)]

    def _compile(
        self, constraints: Iterable[str], preferred: Mapping[str, str], strategy: str, direct: Iterable[str] = ()
    ) -> dict[str, str]:
        """The versions of the solution that are not the installed ones. Raises InputError."""
        (self._scratch / "constraints").write_text("\n".join(constraints))
        (self._scratch / "wanted").write_text("\n".join([*self._wanted, *direct]))
        # uv keeps each version that its output file has, as long as it fits.
        (self._scratch / "lock").write_text("".join(f"{name}=={version}\n" for name, version in preferred.items()))
        command = [locks.uv(), "pip", "compile", "--no-header", "--no-annotate", "--no-progress", *locks.FOR_NODES]
        # Otherwise uv would try to download the nodes' version of Python, which it needs only for builds.
        command += ["--python", sys.executable, "--no-python-downloads"]
        command += ["--find-links", "installed", "--excludes", "provided", "--constraints", "constraints"]
        command += ["--color", "never", "--resolution", strategy, "--output-file", "lock", "wanted"]
        reply = children.ask(command, env=self._variables, cwd=self._scratch)
        if reply.returncode == _UNSATISFIABLE:
            raise _ConflictError(_reason(reply))
        if reply.returncode:
            raise InputError(_reason(reply))
        return _moved(self._installed, reply.stdout)


def _write_empty_wheel(folder: Path, name: str, version: str, requirements: Sequence[str]) -> None:
    """A wheel with nothing but metadata tells uv about an installed package that the index may not have."""
    stem = f"{name.replace('-', '_')}-{version}"
    lines = ["Metadata-Version: 2.1", f"Name: {name}", f"Version: {version}"]
    lines += [f"Requires-Dist: {requirement}" for requirement in requirements]
    with zipfile.ZipFile(folder / f"{stem}-{_BEST_TAG}.whl", "w") as wheel:
        wheel.writestr(f"{stem}.dist-info/METADATA", "\n".join(lines) + "\n")


def _moved(installed: Installed, lock: str) -> dict[str, str]:
    """The lock's versions that are not the installed ones."""
    moved = {}
    for name, version in locks.versions(lock).items():
        if name not in installed.versions or Version(installed.versions[name]) != Version(version):
            moved[name] = version
    return moved


def _reason(reply: subprocess.CompletedProcess[str]) -> str:
    """The last step of uv's explanation, which names both sides of a conflict. The whole can fill pages."""
    words = re.sub(r"[^ -~]|\b(error|cause):", " ", reply.stderr.partition("hint:")[0]).split()
    reason = re.sub(r".*No solution found when resolving dependencies:? ", "", " ".join(words))
    reason = re.sub(r",? we can conclude that your requirements are unsatisfiable\.?", "", reason)
    reason = reason.rpartition("we can conclude that ")[2].removeprefix("Because ")
    reason = re.sub(r"your requirements and (\S+) are incompatible.*", r"that conflicts with \1", reason)
    reason = re.sub(r"\.? And because ", ", and ", reason).replace("you require", "the cloud needs")
    return textwrap.shorten(reason, _LONGEST_REASON, placeholder=" …")
