"""Reads an archive's index of packages, and finds all that some of them depend on. Pure."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass
from itertools import zip_longest

from . import SetupError

_FIELD = re.compile(r"^(Package|Version|Filename|Size|SHA256|Depends|Pre-Depends|Provides): (.*)", re.MULTILINE)
_NAME = re.compile(r"(?:^|[,|])\s*([a-z0-9+.-]+)")


@dataclass(frozen=True)
class Package:
    name: str
    version: str
    url: str
    size: int
    sha256: str
    #: As the index has them, with those of Pre-Depends.
    depends: str
    provides: str


def read(index: str, archive: str) -> Iterator[Package]:
    """The packages of a file Packages from the archive with that URL."""
    for paragraph in index.split("\n\n"):
        fields = dict(_FIELD.findall(paragraph))
        if not fields:
            continue
        yield Package(
            name=fields["Package"],
            version=fields["Version"],
            url=f"{archive}/{fields['Filename']}",
            size=int(fields["Size"]),
            sha256=fields["SHA256"],
            depends=f"{fields.get('Pre-Depends', '')},{fields.get('Depends', '')}",
            provides=fields.get("Provides", ""),
        )


def newest(packages: Iterable[Package]) -> dict[str, Package]:
    """The newest version of each package, by its name."""
    found: dict[str, Package] = {}
    for package in packages:
        if package.name not in found or is_newer(package.version, found[package.name].version):
            found[package.name] = package
    return found


def closure(available: Mapping[str, Package], wanted: Iterable[str], unwanted: Collection[str] = ()) -> list[Package]:
    """The wanted packages and all that they depend on, except by way of an unwanted one. Raises SetupError.

    Of alternatives it takes one that is already chosen, or else the first. The versions of one suite fit each other,
    so they are not compared.
    """
    providers: dict[str, Package] = {}
    for package in available.values():
        for name in _NAME.findall(package.provides):
            providers.setdefault(name, package)
    providers.update(available)

    chosen = []
    satisfied = set(unwanted)
    waiting = [[name] for name in wanted]
    while waiting:
        alternatives = waiting.pop(0)
        if not alternatives or satisfied.intersection(alternatives):
            continue
        offered = [providers[name] for name in alternatives if name in providers]
        if not offered:
            raise SetupError(f"the mirror has no package {' or '.join(alternatives)}; name another in HALAB_MIRROR")
        package = offered[0]
        chosen.append(package)
        satisfied.update([package.name, *_NAME.findall(package.provides)])
        waiting += [_NAME.findall(dependency) for dependency in package.depends.split(",")]
    return chosen


def is_newer(version: str, other: str) -> bool:
    """Whether the first comes after the second in the order of deb-version(7)."""
    for part, other_part in zip(_parts(version), _parts(other)):
        runs = zip_longest(_runs(part), _runs(other_part), fillvalue=((0,), 0))
        for run, other_run in runs:
            if run != other_run:
                return run > other_run
    return False


def _parts(version: str) -> tuple[str, str, str]:
    """The epoch, the upstream version and the revision."""
    epoch, rest = version.split(":", 1) if ":" in version else ("0", version)
    upstream, revision = rest.rsplit("-", 1) if "-" in rest else (rest, "0")
    return epoch, upstream, revision


def _runs(part: str) -> Iterator[tuple[tuple[int, ...], int]]:
    """Each run of other characters than digits, as their ranks and a final 0, with the number that follows it."""
    for text, digits in re.findall(r"(\D*)(\d*)", part):
        yield (*map(_rank, text), 0), int(digits or 0)


def _rank(character: str) -> int:
    if character == "~":
        return -1
    return ord(character) if character.isalpha() else ord(character) + 256
