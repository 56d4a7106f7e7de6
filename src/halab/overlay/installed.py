"""The Python packages that nodes have without the user's code: those of a release's lock, or those of Debian."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from importlib.metadata import distributions
from pathlib import Path

from packaging.requirements import Requirement
from packaging.utils import canonicalize_name
from packaging.version import Version

from halab import image
from halab.components.own.programs import PROJECTS
from halab.components.variant.releases import Build
from halab.debug import ignoring
from halab.image import cache, locks, spec
from halab.overlay.resolver import Installed, applies


def project_of(name: str) -> str:
    """The service that a package of this normalized name is, such as placement for openstack-placement; else `name`."""
    service = name.removeprefix("openstack-")
    return service if service in PROJECTS else name


def of_lock(build: Build) -> Installed:
    """Raises OSError for a lock that this host lacks."""
    locked = locks.versions(locks.path(build).read_text())
    versions: dict[str, str] = {canonicalize_name(name): version for name, version in locked.items()}
    return Installed(versions, guarded=frozenset(versions), fixed=_services(versions))


def debian_library(image_name: str, say: Callable[[str], None]) -> Path:
    """The folder with the image's Python packages. Raises HalabError if they have to be installed, and that fails."""
    layer = spec.installed(image_name)
    folder = cache.built(layer)
    if folder is None:
        say(f"code: installing the packages of the image {image_name} to learn its libraries, once for this host")
        (folder,) = image.build([layer])
    return folder / "root/usr/lib/python3/dist-packages"


def of_debian(library: Path) -> Installed:
    """Debian's packages run without some of their requirements. Those are left out, or uv would add them."""
    versions: dict[str, str] = {}
    declared: dict[str, list[Requirement]] = {}
    for distribution in distributions(path=[str(library)]):
        with ignoring(ValueError, KeyError, TypeError, OSError):
            name: str = canonicalize_name(distribution.name, validate=True)
            versions[name] = str(Version(distribution.version))
            declared[name] = [Requirement(line) for line in distribution.requires or ()]
    present = Installed(versions, guarded=frozenset(), fixed=frozenset())
    requirements = {}
    guarded = set()
    for name in versions:
        kept = [needed for needed in declared.get(name, ()) if present.meets(needed) or not applies(needed)]
        requirements[name] = [str(needed) for needed in kept if not needed.url]
        # Only an upper bound can forbid a newer library. Guarding all the others would only take longer.
        if project_of(name) in PROJECTS or any(applies(needed) and _has_upper_bound(needed) for needed in kept):
            guarded.add(name)
    return Installed(versions, frozenset(guarded), _services(versions), requirements)


def _services(names: Iterable[str]) -> frozenset[str]:
    return frozenset(name for name in names if project_of(name) in PROJECTS)


def _has_upper_bound(requirement: Requirement) -> bool:
    return any(clause.operator not in (">=", ">", "!=") for clause in requirement.specifier)
